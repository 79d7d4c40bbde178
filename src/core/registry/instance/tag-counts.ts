// Counts the tags of a service's instances, for lists of services.
import { tagsOf } from './body-scan.ts';
import type { InstanceRecord } from './types.ts';

export interface TagCounts {
  /** How many instances carry each tag. */
  readonly counts: Map<string, number>;
  /** Instances with a higher id are not counted yet. */
  lastId: string;
}

/** Adds a record's tags to the counts, or subtracts them. */
export function addTags(
  counts: Map<string, number>,
  record: InstanceRecord,
  difference: 1 | -1,
): void {
  for (const label of tagsOf(record)) {
    const count = (counts.get(label) ?? 0) + difference;
    if (count === 0) counts.delete(label);
    else counts.set(label, count);
  }
}
