// Helpers for the uncompacted logs of a schedule. The ledger checks log matching for every entry,
// so two logs are equal up to an index iff their terms at that index are equal.
import type { LogEntry, PersistBatch } from '../../../../../src/core/raft/index.ts';

/** Tokens of entries that are not proposals. */
export const NOOP = 0;
export const BOOTSTRAP = -1;

export function tokenOf(entry: LogEntry): number {
  if (entry.kind === 'noop') return NOOP;
  if (entry.kind === 'bootstrap') return BOOTSTRAP;
  const { payload } = entry;
  return (payload[0] ?? 0) | ((payload[1] ?? 0) << 8) | ((payload[2] ?? 0) << 16);
}

/** A payload of `size` bytes, at least three, that encodes the proposal's token. */
export function payloadOf(token: number, size: number): Uint8Array {
  const payload = new Uint8Array(Math.max(3, size));
  payload.set([token, token >> 8, token >> 16]);
  return payload;
}

/** 0 before the log, undefined beyond it. */
export function termOf(log: readonly LogEntry[], index: number): number | undefined {
  return index === 0 ? 0 : log[index - 1]?.term;
}

export function applyBatch(log: LogEntry[], { truncateAfter, entries }: PersistBatch): void {
  if (truncateAfter !== undefined) log.length = truncateAfter;
  log.push(...entries);
}
