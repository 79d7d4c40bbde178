// The desired and the actual state of each mirrored record, and the write that removes their
// difference. No I/O.
import { WatchReducer } from '../../shared/model/protocol/watch-reducer.ts';
import type { WatchResponse__Output } from '../../shared/schema/gen/rollcall/v1/WatchResponse.ts';
import { isLocalId, isOwnedBy, localId } from './record.ts';
import { encodeBody, registeredBody, serviceOf } from './record-body.ts';
import type { Lifecycle, MirrorSource, SourceRecord } from './source.ts';

const MAX_RECORDS = 100_000;
const MAX_SERVICE_LENGTH = 63;

interface Desired {
  readonly body: string;
  readonly lifecycle: Lifecycle;
  readonly isReplaced: boolean;
  /** The number of the snapshot during or after which the source last sent the record. */
  snapshot: number;
}

export interface Actual {
  readonly body: string;
  readonly lifecycle: Lifecycle;
  readonly generation: number;
}

export interface Entry {
  readonly namespace: string;
  /** The local id. */
  readonly id: string;
  /** Set only if the local id is hashed. */
  sourceId: string | undefined;
  /** The record in the source. */
  desired: Desired | undefined;
  /** The record is known to be removed from the source, not merely absent from a snapshot. */
  isRemoved: boolean;
  /** The local record, or `foreign` if the mirror does not own the one with this id. */
  actual: Actual | 'foreign' | undefined;
  /** The local revision as of which `actual` is known. */
  revision: number;
}

export type Write = { readonly entry: Entry } & (
  | { readonly kind: 'register'; readonly desired: Desired; readonly actual: Actual | undefined }
  | { readonly kind: 'status'; readonly lifecycle: Lifecycle; readonly actual: Actual }
  | { readonly kind: 'remove'; readonly actual: Actual }
);

/** True if the write removes an instance or takes it out of rotation. */
export const isWithdrawal = (write: Write): boolean =>
  write.kind === 'remove' || (write.kind === 'status' && write.lifecycle !== 'SERVING');

export interface TableOptions {
  readonly name: string;
  /** The TTL of the records in milliseconds, unless they are permanent. */
  readonly staleAfterMs: number;
  /**
   * Makes the records permanent, with this `origin.source` and the ids that the source chose. Local
   * clients may register the same ids, so every write is conditional. Default: '' for none of this.
   */
  readonly origin?: string;
  /** Default: MAX_RECORDS. */
  readonly maxRecords?: number;
  readonly source?: Pick<MirrorSource, 'selects' | 'mayHide'>;
}

export interface TableListener {
  /** An entry was added to `dirty`. */
  onDirty(): void;
  /** The source took the instance out of rotation, or removed it. */
  onWithdrawn(entry: Entry): void;
  onSkipped(problem: string): void;
}

const keyOf = (namespace: string, id: string): string => `${namespace}/${id}`;

export class RecordTable {
  /** The entries that may need a write. */
  readonly dirty = new Set<Entry>();
  readonly #options: Required<TableOptions>;
  readonly #listener: TableListener;
  readonly #entries = new Map<string, Entry>();
  /** Source records that cannot be registered, with the reason. */
  readonly #skipped = new Map<Entry, string>();
  /** Skipped records that are due for another attempt. */
  readonly #retries = new Set<Entry>();
  /** The keys of the source records beyond the limit. Their fields are not kept. */
  readonly #overflow = new Set<string>();
  #desiredCount = 0;
  #actualCount = 0;
  #snapshot = 0;
  #hasSource = false;
  readonly #watch = new WatchReducer();
  #hasLocal = false;

  constructor(options: TableOptions, listener: TableListener) {
    this.#options = { maxRecords: MAX_RECORDS, origin: '', source: {}, ...options };
    this.#listener = listener;
  }

  /** True while the table has a complete snapshot of the local cluster. */
  get hasLocal(): boolean {
    return this.#hasLocal;
  }

  /** True while it has complete snapshots of both sides. */
  get isComplete(): boolean {
    return this.#hasLocal && this.#hasSource;
  }

  /** The number of local records that the mirror owns. */
  get records(): number {
    return this.#actualCount;
  }

  /** The number of records received from the source. */
  get received(): number {
    return this.#desiredCount + this.#overflow.size;
  }

  /** True if the source has stopped listing a record of the mirror, without a known reason. */
  isMissing(entry: Entry): boolean {
    const actual = ownRecord(entry);
    if (entry.desired !== undefined || entry.isRemoved || actual === undefined) return false;
    return this.#options.source.selects?.(entry.namespace, serviceOf(actual.body)) ?? true;
  }

  /** True if a missing record may still exist in the source. */
  mayBeHidden(entry: Entry): boolean {
    const actual = this.isMissing(entry) ? ownRecord(entry) : undefined;
    return actual !== undefined && this.#options.source.mayHide?.(serviceOf(actual.body)) === true;
  }

  /** The arguments of `RemovalGuard.update`. Visits every entry. */
  countMissing(): readonly [missing: number, records: number] {
    let count = 0;
    for (const entry of this.#entries.values()) count += Number(this.isMissing(entry));
    // Replacements count before they are registered, so that a rollout is no mass removal.
    return [count, this.#options.origin === '' ? count + this.#desiredCount : this.records];
  }

  /** Accepts that the missing records were removed. */
  confirmRemovals(): void {
    for (const entry of this.#entries.values()) entry.isRemoved ||= this.isMissing(entry);
    this.markAll();
  }

  get skipped(): number {
    return this.#skipped.size + this.#overflow.size;
  }

  /** True if a new snapshot would add records that were beyond the limit. */
  get hasSpareCapacity(): boolean {
    return this.#overflow.size > 0 && this.#desiredCount < this.#options.maxRecords;
  }

  *problems(): Generator<string, undefined> {
    yield* this.#skipped.values();
    for (const key of this.#overflow) yield this.#overflowProblem(key);
  }

  entries(): Iterable<Entry> {
    return this.#entries.values();
  }

  sourceIdOf({ id, sourceId }: Entry): string {
    return sourceId ?? id.slice(this.#options.name.length + 1);
  }

  beginSnapshot(): void {
    this.#snapshot++;
    this.#hasSource = false;
    this.#overflow.clear();
  }

  put({ namespace, id: sourceId, lifecycle, fields, isReplaced = false }: SourceRecord): void {
    const { name, staleAfterMs, maxRecords, origin } = this.#options;
    const id = this.#localId(sourceId);
    const key = keyOf(namespace, id);
    const before = this.#entries.get(key)?.desired;
    if (before === undefined && this.#desiredCount >= maxRecords) {
      if (this.#overflow.size === 0) this.#listener.onSkipped(this.#overflowProblem(key));
      this.#overflow.add(key);
      return;
    }
    this.#overflow.delete(key);
    const entry = this.#entryOf(namespace, id);
    const body = encodeBody(fields, origin === '' ? staleAfterMs : 0);
    if (
      before?.body === body &&
      before.lifecycle === lifecycle &&
      before.isReplaced === isReplaced
    ) {
      before.snapshot = this.#snapshot;
      return;
    }
    if (id !== `${name}:${sourceId}`) entry.sourceId = sourceId;
    if (before === undefined) this.#desiredCount++;
    const snapshot = this.#snapshot;
    entry.isRemoved = false;
    entry.desired = { body: shared(body, ownRecord(entry)), lifecycle, isReplaced, snapshot };
    if (lifecycle !== 'SERVING' && before?.lifecycle === 'SERVING') {
      this.#listener.onWithdrawn(entry);
    }
    if (isReplaced || isInSync(entry)) this.#unskip(entry);
    else if (this.#skipped.has(entry)) this.#retries.add(entry);
    this.#checkConflicts(entry);
    this.mark(entry);
  }

  remove(namespace: string, sourceId: string): void {
    const key = keyOf(namespace, this.#localId(sourceId));
    this.#overflow.delete(key);
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    // Consul sends no events, so its source infers every removal from a list.
    entry.isRemoved = this.#options.origin === '';
    if (entry.desired !== undefined) this.#withdraw(entry);
  }

  endSnapshot(): void {
    for (const entry of this.#entries.values()) {
      const { desired } = entry;
      if (desired !== undefined && desired.snapshot !== this.#snapshot) this.#withdraw(entry);
    }
    this.#hasSource = true;
    this.markAll();
  }

  /** Applies a message of the watch of all local instances. */
  applyLocal(message: WatchResponse__Output): void {
    const { name } = this.#options;
    const origin = this.#options.origin || undefined;
    const revision = Number(message.revision);
    this.#watch.apply(message, {
      onSnapshotStart: () => (this.#hasLocal = false),
      onChange: (instance, { kind }) => {
        if (origin === undefined && !isLocalId(name, instance.instance_id)) return;
        const entry = this.#entryOf(instance.namespace, instance.instance_id);
        // Skips the mirror's own writes. A move has two changes in one revision, and is applied.
        const isKnown = kind === 'PUT' && entry.actual !== undefined && entry.revision === revision;
        if (isKnown) return;
        if (kind === 'REMOVE') this.observe(entry, revision, undefined);
        else if (!isOwnedBy(name, instance, origin)) this.observe(entry, revision, 'foreign');
        else {
          const body = shared(registeredBody(instance), entry.desired);
          const lifecycle = instance.lifecycle === 'UNSPECIFIED' ? 'SERVING' : instance.lifecycle;
          this.observe(entry, revision, {
            body,
            lifecycle,
            generation: Number(instance.generation),
          });
        }
      },
      onSnapshotEnd: () => {
        for (const entry of this.#entries.values()) {
          if (entry.revision < revision) this.observe(entry, revision, undefined);
        }
        this.#hasLocal = true;
        this.markAll();
      },
    });
  }

  /** Records the local state as of a revision, unless a later one is known. */
  observe({ namespace, id }: Entry, revision: number, actual: Entry['actual']): void {
    // The entry may have been dropped while a write was in flight.
    const entry = this.#entryOf(namespace, id);
    if (revision < entry.revision) return;
    const wasForeign = entry.actual === 'foreign';
    this.#actualCount +=
      Number(typeof actual === 'object') - Number(ownRecord(entry) !== undefined);
    entry.actual = actual;
    entry.revision = revision;
    if (wasForeign || isInSync(entry)) this.#unskip(entry);
    if (wasForeign || actual === 'foreign') this.#checkConflicts(entry);
    this.mark(entry);
  }

  /** Skips a record that the local cluster does not accept. An outdated version is removed. */
  skip(entry: Entry, reason: string): void {
    if (entry.desired === undefined) return;
    const problem = `${keyOf(entry.namespace, entry.id)}: ${reason}`;
    if (this.#skipped.get(entry) !== problem) this.#listener.onSkipped(problem);
    this.#skipped.set(entry, problem);
    this.#retries.delete(entry);
    this.mark(entry);
  }

  /** Attempts the skipped records again, because limits and permissions can change. */
  retrySkipped(): void {
    for (const entry of this.#skipped.keys()) {
      this.#retries.add(entry);
      this.#checkConflicts(entry);
      this.mark(entry);
    }
  }

  mark(entry: Entry): void {
    this.dirty.add(entry);
    this.#listener.onDirty();
  }

  /** Marks every entry that differs, after a condition that held back writes has ended. */
  markAll(): void {
    for (const entry of this.#entries.values()) if (!isInSync(entry)) this.dirty.add(entry);
    this.#listener.onDirty();
  }

  /** Returns the entry's next write, if any. Drops an entry that exists on neither side. */
  plan(entry: Entry): Write | undefined {
    if (entry.actual === 'foreign') return undefined;
    const { actual } = entry;
    const isSkipped = this.#skipped.has(entry) && !this.#retries.has(entry);
    const isUnwanted = isSkipped || entry.desired?.isReplaced === true;
    const desired = isUnwanted ? undefined : entry.desired;
    if (desired === undefined) {
      if (actual !== undefined) return { kind: 'remove', entry, actual };
      const key = keyOf(entry.namespace, entry.id);
      if (!isUnwanted && this.#entries.get(key) === entry) this.#entries.delete(key);
      return undefined;
    }
    const { lifecycle } = desired;
    // Only a status change can be drained, so it comes first. It also keeps the generation.
    if (actual !== undefined && actual.lifecycle !== lifecycle) {
      const isEnough = actual.body === desired.body || lifecycle !== 'SERVING';
      if (isEnough) return { kind: 'status', entry, lifecycle, actual };
    }
    return isInSync(entry) ? undefined : { kind: 'register', entry, desired, actual };
  }

  #localId(sourceId: string): string {
    const { name, origin } = this.#options;
    return origin === '' ? localId(name, sourceId) : sourceId;
  }

  #withdraw(entry: Entry): void {
    entry.desired = undefined;
    this.#desiredCount--;
    this.#unskip(entry);
    this.#listener.onWithdrawn(entry);
    this.mark(entry);
  }

  #unskip(entry: Entry): void {
    this.#skipped.delete(entry);
    this.#retries.delete(entry);
  }

  /** Skips a record for the reasons that are known without a write. */
  #checkConflicts(entry: Entry): void {
    if (entry.desired === undefined || entry.desired.isReplaced) return;
    const service = serviceOf(entry.desired.body);
    if (entry.actual === 'foreign') {
      const rename = this.#options.origin === '' ? ', or rename the mirror' : '';
      this.skip(entry, `the id belongs to a local instance: deregister it${rename}`);
    } else if (service.length > MAX_SERVICE_LENGTH) {
      const size = `${service.length} characters, limit ${MAX_SERVICE_LENGTH}`;
      this.skip(entry, `the service name ${service} has ${size}: use a shorter mirror name`);
    }
  }

  #overflowProblem(key: string): string {
    const { maxRecords, origin } = this.#options;
    const remedy = origin === '' ? 'use --only' : "restrict the source's token to fewer services";
    return `${key}: too many records in one mirror, limit ${maxRecords}: ${remedy}`;
  }

  #entryOf(namespace: string, id: string): Entry {
    const key = keyOf(namespace, id);
    return this.#entries.getOrInsertComputed(key, () => ({
      namespace,
      id,
      sourceId: undefined,
      desired: undefined,
      isRemoved: false,
      actual: undefined,
      revision: 0,
    }));
  }
}

export const ownRecord = ({ actual }: Entry): Actual | undefined =>
  actual === 'foreign' ? undefined : actual;

/** True if the record exists on both sides and is equal. */
export function isInSync(entry: Entry): boolean {
  const { desired } = entry;
  const actual = ownRecord(entry);
  if (desired === undefined || desired.isReplaced || actual === undefined) return false;
  return desired.body === actual.body && desired.lifecycle === actual.lifecycle;
}

/** Reuses the other side's string if it is equal, so that each body is stored once. */
const shared = (body: string, other: { readonly body: string } | undefined): string =>
  other?.body === body ? other.body : body;
