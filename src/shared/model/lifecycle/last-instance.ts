// What a command reports when it drains the last instance of a protected service.
import { restartTimeoutOf } from './restart-timeout.ts';

interface LastInstance {
  readonly metadata?: Readonly<Record<string, string>>;
  readonly condition?: string;
}

/** Warns only if callers fail at once. Otherwise this may be an ordinary restart. */
export function lastInstanceNotice(
  id: string,
  services: string,
  { metadata = {}, condition }: LastInstance,
): { readonly level: 'info' | 'warn'; readonly text: string } {
  const fact = lastInstanceText(id, services);
  const heldMs = condition === 'last_resort' ? 0 : restartTimeoutOf(metadata);
  return heldMs > 0
    ? { level: 'info', text: `${fact}; callers hold requests for up to ${heldMs} ms` }
    : { level: 'warn', text: `${fact}, so callers will have none: start another one first` };
}

/** `services` is '' if they are unknown. */
export const lastInstanceText = (id: string, services: string): string =>
  `${id} is the last instance of ${services || 'a protected service'}`;
