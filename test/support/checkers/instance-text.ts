// Encodes an instance as the strings that the checkers compare: its value (what clients can change)
// and its content (all that a watcher receives). Shared by all harnesses.
import type { ChangeRecord } from './history.ts';

/** The parts of a value, as defined by WriteEffect. */
export interface InstanceValue {
  readonly mark: string;
  readonly lifecycle: string;
  readonly maintenance: boolean;
}

export interface InstanceFields {
  readonly serviceName: string;
  readonly status: string;
  readonly generation: number | string;
  readonly revision: number | string;
}

/** The value that the linearizability search tracks. */
export const valueText = ({ mark, lifecycle, maintenance }: InstanceValue): string =>
  `${mark} ${lifecycle}${maintenance ? ' maintenance' : ''}`;

/** Follows the value in the content of an instance that is healthy only as a last resort. */
export const LAST_RESORT = ' last-resort';

export function contentText(fields: InstanceFields, value: string): string {
  const { serviceName, status, generation, revision } = fields;
  return [serviceName, status, generation, revision, value].join(' ');
}

/**
 * Parses the generation and last-changed revision; undefined if `contentText` was not the source.
 */
export function versionOf(
  content: string,
): { readonly generation: number; readonly revision: number } | undefined {
  const [, , generation, revision] = content.split(' ', 4).map(Number);
  if (generation === undefined || revision === undefined) return undefined;
  if (!Number.isSafeInteger(generation) || !Number.isSafeInteger(revision)) return undefined;
  return { generation, revision };
}

/**
 * Whether the registry retains the instance despite missed heartbeats. The status of a draining or
 * maintenance instance does not show this, so `before` applies unless the change gives a reason.
 */
export function isSilentAfter({ mark, content }: ChangeRecord, before: boolean): boolean {
  if (mark === 'silent' || mark === 'crashed' || mark === 'heard') return mark !== 'heard';
  const [, status = ''] = content.toLowerCase().split(' ', 2);
  if (status === 'draining' || content.includes(' maintenance')) return before;
  return status === 'unhealthy' || content.includes(LAST_RESORT);
}

/** The TTL in milliseconds, if the content includes it. */
export function ttlOf(content: string): number | undefined {
  const digits = / ttl (\d+) /.exec(content)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

/** The instance's address, if the content includes it. */
export function addressOf(
  content: string,
): { readonly host: string; readonly port: string } | undefined {
  const [, host, port] = / (\S+):(\d+) ttl /.exec(content) ?? [];
  return host === undefined || port === undefined ? undefined : { host, port };
}

/** A removal whose mark is the reason given by the registry or a client. */
export function removeRecord(instanceId: string, reason: string): ChangeRecord {
  const expired = reason === 'ttl_expired' || reason === 'crashed';
  return { kind: 'remove', instanceId, mark: expired ? '' : reason, content: '', expired };
}
