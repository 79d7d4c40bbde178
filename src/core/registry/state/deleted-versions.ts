// The last versions of deleted definitions whose deletion has left the audit log, so that a name
// never has the same version twice, and a new name starts at 1. Since command level 20.
import {
  type DeletedVersion,
  deletedVersionKey,
  loadDeletedVersion,
  storeDeletedVersion,
} from '../codec/definition-codec.ts';
import {
  addRecord,
  hashLoadedRecord,
  type RecordHash,
  type RecordTracker,
  replaceRecord,
} from '../catalog/record-tracker.ts';
import { thresholdOf } from '../../../shared/scheduling/dynamic-threshold.ts';

/** All nodes must apply the same limit, so changing it requires a new command level. */
const MAX_NAMES = 10_000;

interface Entry extends RecordHash {
  stored: DeletedVersion;
}

/** Beyond the limit, the name '' stands for all of a namespace, and the namespace '' for all. */
export class DeletedVersions {
  readonly #entries = new Map<string, Entry>();
  /** The number of entries by namespace. */
  readonly #counts = new Map<string, number>();

  highest(namespace: string, name: string): number {
    const versionOf = (space: string, one: string): number =>
      this.#entries.get(deletedVersionKey(space, one))?.stored.version ?? 0;
    return Math.max(versionOf(namespace, name), versionOf(namespace, ''), versionOf('', ''));
  }

  add(tracker: RecordTracker, deleted: DeletedVersion): void {
    if (deleted.version <= this.highest(deleted.namespace, deleted.name)) return;
    const stored = { ...deleted, ...this.#slotOf(deleted) };
    const key = deletedVersionKey(stored.namespace, stored.name);
    const value = storeDeletedVersion(stored);
    const entry = this.#entries.get(key);
    if (entry === undefined) return this.#insert(key, stored, addRecord(tracker, key, value));
    replaceRecord(tracker, key, entry, storeDeletedVersion(entry.stored), value);
    entry.stored = stored;
  }

  #slotOf({ namespace, name }: DeletedVersion): Omit<DeletedVersion, 'version'> {
    const own = this.#counts.get(namespace) ?? 0;
    const hasRoom = own < thresholdOf(MAX_NAMES, own, this.#entries.size);
    if (hasRoom || this.#entries.has(deletedVersionKey(namespace, name)))
      return { namespace, name };
    return { namespace: own > 0 ? namespace : '', name: '' };
  }

  /** Loads a record from a state store or snapshot. */
  load(tracker: RecordTracker, key: string, value: Uint8Array): void {
    this.#insert(key, loadDeletedVersion(value), hashLoadedRecord(tracker, key, value));
  }

  #insert(key: string, stored: DeletedVersion, hash: RecordHash): void {
    this.#entries.set(key, { stored, ...hash });
    this.#counts.set(stored.namespace, (this.#counts.get(stored.namespace) ?? 0) + 1);
  }

  *records(): Generator<{ key: string; hash: RecordHash; stored: Uint8Array }> {
    for (const [key, entry] of this.#entries)
      yield { key, hash: entry, stored: storeDeletedVersion(entry.stored) };
  }
}
