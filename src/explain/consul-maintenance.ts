// Recognizes Consul's service maintenance mode: a draining instance with a reason in
// `origin.details`. consul/details.ts defines that stored format, but this folder may not import it.
import { printable } from '../lib/printable.ts';
import { decodeInstance, type InstanceRecord } from '../registry/index.ts';

export interface ConsulMaintenance {
  /** Printable, and '' if none was given. */
  readonly reason: string;
  /** The command that ends the maintenance. */
  readonly command: string;
}

/** `record` must be draining. */
export function consulMaintenanceOf(record: InstanceRecord): ConsulMaintenance | undefined {
  const { origin } = decodeInstance(record.encoded);
  if (origin?.source !== 'consul') return undefined;
  const { maintenance, id } = parseDetails(origin.details);
  if (typeof maintenance !== 'string') return undefined;
  const { instanceId } = record;
  const suffix = `:${origin.agent}`;
  const plainId = instanceId.endsWith(suffix) ? instanceId.slice(0, -suffix.length) : instanceId;
  const argument = shellWord(printable(typeof id === 'string' ? id : plainId));
  return { reason: printable(maintenance), command: `consul maint -disable -service ${argument}` };
}

/** Any client can write an origin, so the details may be malformed. */
function parseDetails(text: string): { readonly maintenance?: unknown; readonly id?: unknown } {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === 'object' && value !== null ? value : {};
  } catch {
    return {};
  }
}

/** A Consul ID is arbitrary text, and the user may copy the command into a shell. */
const shellWord = (text: string): string =>
  /^[\w.:-]+$/.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`;
