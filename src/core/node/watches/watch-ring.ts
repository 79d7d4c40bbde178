// A ring buffer of recent change groups, shared by all watchers of a node. It holds the values
// before and after each change, so any state in its range can be rebuilt. The oldest groups are
// evicted by change count and by bytes.
import { assert } from '../../../shared/lib/assert.ts';
import { parseCopyId } from '../../../shared/model/routing/copy-id.ts';
import { type Revision, nextRevision, revision } from '../../../shared/lib/ids.ts';
import { SetMap } from '../../../shared/lib/set-map.ts';
import type { RecentChanges } from '../../ports/watch-hub.ts';
import type { Change, RevisionChanges, InstanceRecord } from '../../registry/index.ts';

export interface WatchRingOptions {
  /** The registry's revision when the ring is created: the oldest state that it can rebuild. */
  readonly evictedRevision: Revision;
  /** Maximum changes kept, summed over all groups. The newest group is always kept. */
  readonly maxChanges: number;
  /** Maximum bytes of records that the ring keeps alive. */
  readonly maxBytes: number;
}

/** Approximate memory cost of a change, excluding its records. */
const CHANGE_OVERHEAD_BYTES = 200;
/**
 * Evicted groups leave a gap at the front of the array. The array is compacted once the gap has
 * this length and takes up at least half of it.
 */
const COMPACT_AT = 1024;

/** Most groups have one change. It is kept alone, because the group would take more memory. */
type StoredGroup = RevisionChanges | Change;

function storedForm(group: RevisionChanges): StoredGroup {
  const [first] = group.changes;
  return first === undefined || group.changes.length > 1 || group.isDerived ? group : first;
}

const groupOf = (stored: StoredGroup, at: Revision): RevisionChanges =>
  'changes' in stored ? stored : { revision: at, changes: [stored] };

/** The instances of a namespace that were removed within the ring. */
interface Removals {
  /** The revision of each instance's last removal. */
  readonly revisions: Map<string, Revision>;
  /** The ids of the copies among them, by the id of the instance that they were copied from. */
  readonly copies: SetMap<string, string>;
}

/** Holds one change group (the changes of one revision) for every revision in (evicted, last]. */
export class WatchRing implements RecentChanges {
  readonly #options: WatchRingOptions;
  #groups: (StoredGroup | undefined)[] = [];
  /** Position of the oldest group in the array. */
  #head = 0;
  #evictedRevision: Revision;
  #changes = 0;
  #bytes = 0;
  /** By namespace, so that the maps share their keys with the records. */
  readonly #removals = new Map<string, Removals>();

  constructor(options: WatchRingOptions) {
    this.#options = options;
    this.#evictedRevision = options.evictedRevision;
  }

  /** The oldest revision whose state can be rebuilt. */
  get evictedRevision(): Revision {
    return this.#evictedRevision;
  }

  get last(): Revision {
    return revision(this.#evictedRevision + this.#groups.length - this.#head);
  }

  push(group: RevisionChanges): void {
    assert(
      group.revision === this.last + 1,
      'change groups are published in the order of their revisions',
    );
    this.#groups.push(storedForm(group));
    for (const { before, after } of group.changes) {
      if (before !== undefined && after === undefined) this.#addRemoval(before, group.revision);
    }
    this.#changes += group.changes.length;
    this.#bytes += sizeOf(group);
    const { maxChanges, maxBytes } = this.#options;
    while (this.#changes > maxChanges || this.#bytes > maxBytes) {
      if (this.#groups.length - this.#head === 1) break;
      this.#dropOldest();
    }
  }

  /** Drops all groups, after the registry has jumped to `evictedRevision` without a change history. */
  restart(evictedRevision: Revision): void {
    assert(evictedRevision >= this.last, 'the revision never decreases');
    this.#evictedRevision = evictedRevision;
    this.#groups = [];
    this.#head = 0;
    this.#changes = 0;
    this.#bytes = 0;
    this.#removals.clear();
  }

  removedAt(namespace: string, instanceId: string): Revision | undefined {
    return this.#removals.get(namespace)?.revisions.get(instanceId);
  }

  removedCopies(namespace: string, instanceId: string): Iterable<string> {
    return this.#removals.get(namespace)?.copies.get(instanceId) ?? [];
  }

  /**
   * Returns the change group of a revision, or undefined if it is outside (evictedRevision, last].
   */
  at(target: Revision): RevisionChanges | undefined {
    if (target <= this.#evictedRevision) return undefined;
    const stored = this.#groups[this.#head + target - this.#evictedRevision - 1];
    return stored && groupOf(stored, target);
  }

  /**
   * All groups above `target`, oldest first. undefined if that revision is too old or not yet
   * reached.
   */
  above(target: Revision): Iterable<RevisionChanges> | undefined {
    if (target < this.#evictedRevision || target > this.last) return undefined;
    return groupsOf(this.#groups.slice(this.#head + target - this.#evictedRevision), target);
  }

  #dropOldest(): void {
    const oldest = this.at(nextRevision(this.#evictedRevision));
    assert(oldest !== undefined, 'the ring has a group at its head');
    this.#groups[this.#head] = undefined;
    this.#head++;
    this.#evictedRevision = nextRevision(this.#evictedRevision);
    this.#changes -= oldest.changes.length;
    this.#bytes -= sizeOf(oldest);
    for (const { before, after } of oldest.changes) {
      if (before !== undefined && after === undefined) this.#dropRemoval(before, oldest.revision);
    }
    if (this.#head >= COMPACT_AT && this.#head * 2 >= this.#groups.length) {
      this.#groups = this.#groups.slice(this.#head);
      this.#head = 0;
    }
  }

  #addRemoval({ namespace, instanceId }: InstanceRecord, at: Revision): void {
    const removals = this.#removals.getOrInsertComputed(namespace, () => ({
      revisions: new Map<string, Revision>(),
      copies: new SetMap<string, string>(),
    }));
    removals.revisions.set(instanceId, at);
    const copy = parseCopyId(instanceId);
    if (copy !== undefined) removals.copies.add(copy.originalId, instanceId);
  }

  /** Does nothing if the instance was removed again after `at`. */
  #dropRemoval({ namespace, instanceId }: InstanceRecord, at: Revision): void {
    const removals = this.#removals.get(namespace);
    if (removals?.revisions.get(instanceId) !== at) return;
    removals.revisions.delete(instanceId);
    const copy = parseCopyId(instanceId);
    if (copy !== undefined) removals.copies.delete(copy.originalId, instanceId);
    if (removals.revisions.size === 0) this.#removals.delete(namespace);
  }
}

/** Builds the groups on demand, so that the reader can divide the work. */
function* groupsOf(
  all: readonly (StoredGroup | undefined)[],
  above: Revision,
): Generator<RevisionChanges> {
  let at = above;
  for (const stored of all) {
    at = nextRevision(at);
    if (stored !== undefined) yield groupOf(stored, at);
  }
}

/**
 * Estimates the memory that a group keeps alive. Only `before` records count, because the registry
 * holds the current records anyway.
 */
function sizeOf(group: RevisionChanges): number {
  let bytes = 0;
  for (const { before, reason, actor } of group.changes) {
    bytes += (before?.encoded.length ?? 0) + reason.length + actor.length + CHANGE_OVERHEAD_BYTES;
  }
  return bytes;
}
