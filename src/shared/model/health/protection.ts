// The limits and messages of protected services (docs/guides/protection.md), shared by nodes and
// the CLI.
import { durationText } from '../../text/time-text.ts';

/** How long a last resort lasts. Changing the default requires a new command level. */
export const DEFAULT_LAST_RESORT_MS = 900_000;
export const LAST_RESORT_LIMITS = { minMs: 1000, maxMs: 86_400_000 } as const;

/** Names a service and the instances that get its traffic: `shop/pay, now served by a, b`. */
export function emptiedText(service: {
  readonly namespace: string;
  readonly name: string;
  readonly instanceIds: readonly string[];
  readonly count: number;
}): string {
  const { namespace, name, instanceIds, count } = service;
  const more = count > instanceIds.length ? ` and ${count - instanceIds.length} more` : '';
  return `${namespace}/${name}, now served by ${instanceIds.join(', ')}${more}`;
}

/** A service's own setting, as in `on, last resort 5 min`. */
export function protectionText(protection: {
  readonly isOn: boolean | undefined;
  readonly lastResortMs: number;
}): string {
  const { isOn, lastResortMs } = protection;
  const state = isOn === undefined ? 'by default' : isOn ? 'on' : 'off';
  return lastResortMs === 0 ? state : `${state}, last resort ${durationText(lastResortMs)}`;
}
