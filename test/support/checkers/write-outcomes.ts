// Resolves writes with unknown outcome from what watchers observed: the latest time at which each
// took effect, or that it never did. Otherwise the linearizability search would have to keep them
// all open until the end of the history.
import { partitionPoint } from '../partition-point.ts';
import type { FirstReported } from './first-reported.ts';
import type { WriteRecord } from './history.ts';
import { markedRevisions } from './marked-revisions.ts';
import type { RevisionOrder } from './revision-order.ts';

/** If the write took effect, it did so by `byMs`. */
export interface WriteOutcome {
  readonly happened: 'yes' | 'no' | 'perhaps';
  readonly byMs: number;
}

/**
 * An abandoned request may remain in a socket, a queue or the log of an unavailable node. No fault
 * lasts longer than this.
 */
const MAX_DELAY_MS = 60_000;

/** A batch write has one record per instance, all with the same mark. */
const keyOf = ({ mark, instanceId }: WriteRecord): string => `${mark} ${instanceId}`;

/** Resolves writes with unknown outcome. `hidden`: revisions not observed individually. */
export function writeOutcomesOf(
  order: RevisionOrder,
  hidden: readonly number[],
  observed: FirstReported,
  writes: readonly WriteRecord[],
): (write: WriteRecord) => WriteOutcome {
  const byMark = markedRevisions(order);
  const counts = new Map<string, number>();
  for (const write of writes) counts.set(keyOf(write), (counts.get(keyOf(write)) ?? 0) + 1);
  const hiddenAtMs = Float64Array.from(hidden, (revision) => observedAt(observed, revision));
  return (write) => {
    const [revision] = byMark.get(write.mark) ?? [];
    const latestMs = write.returnedAtMs + MAX_DELAY_MS;
    // Writes that share a mark cannot be distinguished.
    if ((counts.get(keyOf(write)) ?? 0) > 1) return { happened: 'perhaps', byMs: latestMs };
    if (revision !== undefined) return { happened: 'yes', byMs: observedAt(observed, revision) };
    const byMs = lastWithin(hiddenAtMs, write.invokedAtMs, latestMs);
    return byMs === undefined ? { happened: 'no', byMs: 0 } : { happened: 'perhaps', byMs };
  };
}

/** When the revision, or a later one, was first observed. */
function observedAt({ revisions, atMs }: FirstReported, revision: number): number {
  const position = partitionPoint(revisions.length, (at) => (revisions[at] ?? 0) < revision);
  return atMs[position] ?? Number.POSITIVE_INFINITY;
}

/** The last of the sorted times within the interval. */
function lastWithin(times: Float64Array, fromMs: number, toMs: number): number | undefined {
  const position = partitionPoint(times.length, (at) => (times[at] ?? 0) <= toMs);
  const last = times[position - 1];
  return last !== undefined && last >= fromMs ? last : undefined;
}
