// Fits the connection limit to the open file limit. Descriptors are reserved for the log and the
// state, so that client connections cannot exhaust them. Under a very low limit the reserve shrinks
// to half of the descriptors, so that the node can still accept clients.
import { readFile } from 'node:fs/promises';

/** Reserved for the log, LevelDB, peers, listeners and Node itself. */
const RESERVED_FILES = 200;
const MAX_DNS_CONNECTIONS = 500;
/**
 * How far the open file limit should exceed the connection limit, as recommended in
 * docs/reference/configuration.md.
 */
const FILE_HEADROOM = 1000;

export interface FileBudget {
  /** Maximum concurrent connections across all client listeners. */
  readonly connections: number;
  /**
   * The warning to log. Undefined if the file limit allows the configured number of connections.
   */
  readonly shortage: { readonly fields: object; readonly message: string } | undefined;
}

/** Maximum concurrent DNS-over-TCP connections: no more than a tenth of the file limit. */
export const dnsConnections = (openFiles = Number.POSITIVE_INFINITY): number =>
  Math.min(MAX_DNS_CONNECTIONS, Math.floor(openFiles / 10));

/**
 * `openFiles` is undefined if the limit is unknown or unlimited. `forDns` is the result of
 * dnsConnections.
 */
export function fileBudget(wanted: number, openFiles: number | undefined, forDns = 0): FileBudget {
  const reserved = RESERVED_FILES + forDns;
  if (openFiles === undefined || openFiles >= wanted + reserved) {
    return { connections: wanted, shortage: undefined };
  }
  const connections = Math.max(openFiles - reserved, openFiles >>> 1);
  const message =
    `the open file limit of ${openFiles} allows only ${connections} client connections, not the ${wanted} of ` +
    `--limit-connections: raise the limit to ${wanted + FILE_HEADROOM} (\`ulimit -n\`, systemd: LimitNOFILE), or ` +
    'lower --limit-connections';
  const fields = { event: 'open_file_limit', open_files: openFiles, limit_connections: wanted };
  return { connections, shortage: { fields: { ...fields, connections }, message } };
}

/**
 * Returns the soft limit, which Node has already raised to the hard limit. Undefined if `path` does
 * not exist or there is no limit.
 */
export async function openFileLimit(path = '/proc/self/limits'): Promise<number | undefined> {
  const text = await readFile(path, 'utf8').catch(() => '');
  const [, soft] = /^Max open files +(\d+) /m.exec(text) ?? [];
  return soft === undefined ? undefined : Number(soft);
}
