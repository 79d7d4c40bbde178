// Projects a change onto a selector, using the states before and after it and never the event type
// (docs/design/watches-and-drains.md).
import type { Revision } from '../../../shared/lib/ids.ts';
import {
  type Change,
  type RevisionChanges,
  type InstanceRecord,
  matches,
  type Selector,
} from '../../registry/index.ts';
import type { ProjectedChange } from '../../ports/watch-hub.ts';

/**
 * Returns zero, one or two changes. A move between two selected services yields a removal followed
 * by a put.
 */
export function projectChange(selector: Selector, change: Change): readonly ProjectedChange[] {
  const { before, after, reason, actor } = change;
  const matched = before !== undefined && matches(selector, before);
  const isMatch = after !== undefined && matches(selector, after);
  const put: readonly ProjectedChange[] = isMatch
    ? [{ kind: 'put', record: after, reason, actor }]
    : [];
  if (!matched) return put;
  const hasMoved = after !== undefined && after.serviceName !== before.serviceName;
  if (isMatch && !hasMoved) return put;
  const cause = after === undefined ? reason : hasMoved ? 'moved' : 'no_longer_matches';
  const { namespace, serviceName, instanceId } = before;
  return [{ kind: 'remove', namespace, serviceName, instanceId, reason: cause, actor }, ...put];
}

/** A put of an existing record, for a full state. */
export function asPut(record: InstanceRecord): ProjectedChange {
  return { kind: 'put', record, reason: '', actor: '' };
}

/**
 * Several change groups merged: for each instance, the difference between its first and last state.
 */
export interface MergedGroups {
  /** The revision of the last group included. */
  readonly upTo: Revision;
  /** The revision of the last included group that matches the selector, if any. */
  readonly revision: Revision | undefined;
  readonly changes: readonly Change[];
}

/**
 * Merges whole groups, oldest first, while the estimated encoded size stays within `maxBytes`;
 * always at least one. Omits changes that match the selector neither before nor after.
 */
export function mergeGroups(
  selector: Selector,
  groups: Iterable<RevisionChanges>,
  maxBytes: number,
): MergedGroups | undefined {
  const merged = new Map<string, Change>();
  let upTo: Revision | undefined;
  let revision: Revision | undefined;
  let bytes = 0;
  for (const group of groups) {
    const matching = group.changes.filter((change) => affects(selector, change));
    let newBytes = bytes;
    for (const change of matching) {
      const earlier = merged.get(keyOf(change));
      newBytes += estimateBytes(change) - (earlier === undefined ? 0 : estimateBytes(earlier));
    }
    if (upTo !== undefined && newBytes > maxBytes) break;
    for (const change of matching) {
      const key = keyOf(change);
      const earlier = merged.get(key);
      // Re-insert, so that instances are ordered by their latest change.
      merged.delete(key);
      merged.set(key, earlier === undefined ? change : { ...change, before: earlier.before });
    }
    bytes = newBytes;
    upTo = group.revision;
    if (matching.length > 0) revision = group.revision;
  }
  return upTo === undefined ? undefined : { upTo, revision, changes: [...merged.values()] };
}

function affects(selector: Selector, { before, after }: Change): boolean {
  return (
    (before !== undefined && matches(selector, before)) ||
    (after !== undefined && matches(selector, after))
  );
}

function keyOf({ before, after }: Change): string {
  const record = after ?? before;
  return `${record?.namespace}/${record?.instanceId}`;
}

/**
 * Fixed overhead per change: names and framing, for both the removal and the put of a move.
 * `estimateBytes` adds three bytes per UTF-16 unit of text, the maximum in UTF-8.
 */
const CHANGE_BYTES = 640;

function estimateBytes({ after, reason, actor }: Change): number {
  return CHANGE_BYTES + (after?.encoded.length ?? 0) + 3 * (reason.length + actor.length);
}
