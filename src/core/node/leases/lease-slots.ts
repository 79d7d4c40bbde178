// A leader's leases as parallel arrays, with one slot per instance that is reused after removal. A
// handle combines the slot with its reuse count, so that a stale handle cannot reach the slot's
// next lease.
import { assert } from '../../../shared/lib/assert.ts';
import type { InstanceRecord } from '../../registry/index.ts';
import type { LeaseWheel } from './lease-wheel.ts';

/** slot + reuses * 2^24: exact in a double for 16 million slots and 500 million reuses of each. */
export type LeaseHandle = number;

const SLOT_SPAN = 2 ** 24;
const REUSE_SPAN = 2 ** 29;

/**
 * The leases that this node tracks while it leads in one term. Deadlines are in lease time
 * (monotonic minus pauses), last heartbeats in Unix milliseconds.
 */
export class LeaseSlots {
  readonly #wheel: Pick<LeaseWheel, 'grow'>;
  #capacity: number;
  #deadlines: Float64Array;
  #heartbeats: Float64Array;
  /** The number of the grant that last registered or renewed each lease; 0 if unknown. */
  #grants: Float64Array;
  #reuses: Uint32Array;
  #pendingProposals: Uint8Array;
  #awaited: Uint8Array;
  readonly #records: (InstanceRecord | undefined)[] = [];
  readonly #free: number[] = [];
  // Slots by namespace, then by id. Nested maps avoid building a key string for each heartbeat.
  readonly #slots = new Map<string, Map<string, number>>();
  #size = 0;

  constructor(capacity: number, wheel: Pick<LeaseWheel, 'grow'>) {
    this.#wheel = wheel;
    this.#capacity = capacity;
    this.#deadlines = new Float64Array(capacity);
    this.#heartbeats = new Float64Array(capacity);
    this.#grants = new Float64Array(capacity);
    this.#reuses = new Uint32Array(capacity);
    this.#pendingProposals = new Uint8Array(capacity);
    this.#awaited = new Uint8Array(capacity);
  }

  get size(): number {
    return this.#size;
  }

  /** Returns undefined if the instance has no lease. */
  find(namespace: string, instanceId: string): number | undefined {
    return this.#slots.get(namespace)?.get(instanceId);
  }

  /** Adds a lease, or replaces the record of an existing one. Returns the slot. */
  put(record: InstanceRecord): number {
    let byId = this.#slots.get(record.namespace);
    if (byId === undefined) {
      byId = new Map();
      this.#slots.set(record.namespace, byId);
    }
    const existing = byId.get(record.instanceId);
    if (existing !== undefined) {
      this.#records[existing] = record;
      return existing;
    }
    const slot = this.#free.pop() ?? this.#records.length;
    if (slot >= this.#capacity) this.#grow();
    this.#records[slot] = record;
    byId.set(record.instanceId, slot);
    this.#size++;
    return slot;
  }

  remove(slot: number): void {
    const { namespace, instanceId } = this.record(slot);
    const byId = this.#slots.get(namespace);
    byId?.delete(instanceId);
    if (byId?.size === 0) this.#slots.delete(namespace);
    this.#records[slot] = undefined;
    this.#reuses[slot] = ((this.#reuses[slot] ?? 0) + 1) % REUSE_SPAN;
    this.#pendingProposals[slot] = 0;
    this.#awaited[slot] = 0;
    this.#grants[slot] = 0;
    this.#free.push(slot);
    this.#size--;
  }

  record(slot: number): InstanceRecord {
    const found = this.#records[slot];
    assert(found !== undefined, 'a lease slot is read only while it is in use');
    return found;
  }

  handle(slot: number): LeaseHandle {
    return (this.#reuses[slot] ?? 0) * SLOT_SPAN + slot;
  }

  /** The slot, unless its lease has been removed since. */
  resolve(handle: LeaseHandle): number | undefined {
    const slot = handle % SLOT_SPAN;
    if (this.#reuses[slot] !== Math.floor(handle / SLOT_SPAN)) return undefined;
    return this.#records[slot] === undefined ? undefined : slot;
  }

  deadline(slot: number): number {
    return this.#deadlines[slot] ?? 0;
  }

  setDeadline(slot: number, atMs: number): void {
    this.#deadlines[slot] = atMs;
  }

  lastHeartbeat(slot: number): number {
    return this.#heartbeats[slot] ?? 0;
  }

  setLastHeartbeat(slot: number, unixMs: number): void {
    this.#heartbeats[slot] = unixMs;
  }

  /**
   * True while a proposal is pending that expires this lease, marks its instance as having missed
   * its TTL, or marks the instance as recovered.
   */
  hasPendingProposal(slot: number): boolean {
    return this.#pendingProposals[slot] === 1;
  }

  setPendingProposal(slot: number, isPending: boolean): void {
    this.#pendingProposals[slot] = isPending ? 1 : 0;
  }

  /** True if the registration had a valid lease at the election, and has sent no heartbeat since. */
  isAwaited(slot: number): boolean {
    return this.#awaited[slot] === 1;
  }

  setAwaited(slot: number, isAwaited: boolean): void {
    this.#awaited[slot] = isAwaited ? 1 : 0;
  }

  setGrant(slot: number, grant = 0): void {
    this.#grants[slot] = grant;
  }

  recordsOfGrants(grants: ReadonlySet<number>): readonly InstanceRecord[] {
    return this.#records.filter((_, slot): _ is InstanceRecord =>
      grants.has(this.#grants[slot] ?? 0),
    );
  }

  #grow(): void {
    const capacity = this.#capacity * 2;
    assert(capacity <= SLOT_SPAN, 'a lease handle addresses at most 2^24 slots');
    this.#deadlines = copyInto(new Float64Array(capacity), this.#deadlines);
    this.#heartbeats = copyInto(new Float64Array(capacity), this.#heartbeats);
    this.#grants = copyInto(new Float64Array(capacity), this.#grants);
    this.#reuses = copyInto(new Uint32Array(capacity), this.#reuses);
    this.#pendingProposals = copyInto(new Uint8Array(capacity), this.#pendingProposals);
    this.#awaited = copyInto(new Uint8Array(capacity), this.#awaited);
    this.#capacity = capacity;
    this.#wheel.grow(capacity);
  }
}

function copyInto<T extends { set(from: T): void }>(to: T, from: T): T {
  to.set(from);
  return to;
}
