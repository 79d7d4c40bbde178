// When any client first observed each revision or a later one, through a write, read or watch.
import { partitionPoint } from '../partition-point.ts';
import type { History } from './history.ts';

export interface FirstReported {
  /** Observed revisions, ascending. */
  readonly revisions: Float64Array;
  /** For each revision, when it or a later one was first observed. Non-decreasing. */
  readonly atMs: Float64Array;
}

export function firstReported({ writes, reads = [], watches }: History): FirstReported {
  const earliest = new Map<number, number>();
  const record = (revision: number, atMs: number): void => {
    const known = earliest.get(revision);
    if (known === undefined || atMs < known) earliest.set(revision, atMs);
  };
  for (const { outcome, revision, returnedAtMs } of writes) {
    if (outcome === 'acknowledged') record(revision, returnedAtMs);
  }
  for (const { revision, returnedAtMs } of reads) record(revision, returnedAtMs);
  for (const { messages } of watches) {
    for (const { revision, atMs } of messages) record(revision, atMs);
  }
  const revisions = Float64Array.from(earliest.keys()).toSorted();
  const atMs = new Float64Array(revisions.length);
  let soonest = Number.POSITIVE_INFINITY;
  for (let at = revisions.length - 1; at >= 0; at--) {
    soonest = Math.min(soonest, earliest.get(revisions[at] ?? 0) ?? soonest);
    atMs[at] = soonest;
  }
  return { revisions, atMs };
}

/** The highest revision observed strictly before `timeMs`, or 0. */
export function highestReportedBefore({ revisions, atMs }: FirstReported, timeMs: number): number {
  const position = partitionPoint(atMs.length, (at) => (atMs[at] ?? 0) < timeMs);
  return revisions[position - 1] ?? 0;
}
