// A leader's deadlines as parallel arrays, with one slot per instance and one per running TTL of a
// reported check. Slots are reused. A handle combines the slot with its reuse count, so that a stale
// handle cannot reach the slot's next lease.
import { assert } from '../../../shared/lib/assert.ts';
import type { NodeId } from '../../../shared/lib/ids.ts';
import { type CheckState, type InstanceRecord, hasMissedTtl } from '../../registry/index.ts';
import type { LeaseWheel } from './lease-wheel.ts';

/** slot + reuses * 2^24: exact in a double for 16 million slots and 500 million reuses of each. */
export type LeaseHandle = number;

/** A member that receives renewals. It is clear until it is overloaded, disconnects or fails one. */
export interface Route {
  readonly member: NodeId;
  isClear: boolean;
}

/** A client that has changed its route, as behind a load balancer, needs this many to settle. */
const SETTLING_RENEWALS = 8;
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
  #unsettled: Uint8Array;
  readonly #routes: (Route | undefined)[] = [];
  readonly #checks: (CheckState | undefined)[] = [];
  readonly #records: (InstanceRecord | undefined)[] = [];
  readonly #free: number[] = [];
  // Slots by namespace, then by id. Nested maps avoid building a key string for each heartbeat.
  readonly #slots = new Map<string, Map<string, number>>();
  readonly #checkSlots = new Map<string, number>();

  constructor(capacity: number, wheel: Pick<LeaseWheel, 'grow'>) {
    this.#wheel = wheel;
    this.#capacity = capacity;
    this.#deadlines = new Float64Array(capacity);
    this.#heartbeats = new Float64Array(capacity);
    this.#grants = new Float64Array(capacity);
    this.#reuses = new Uint32Array(capacity);
    this.#pendingProposals = new Uint8Array(capacity);
    this.#awaited = new Uint8Array(capacity);
    this.#unsettled = new Uint8Array(capacity);
  }

  get size(): number {
    return this.#records.length - this.#free.length - this.#checkSlots.size;
  }

  /** Returns undefined if the instance has no lease. */
  find(namespace: string, instanceId: string): number | undefined {
    return this.#slots.get(namespace)?.get(instanceId);
  }

  findCheck(record: InstanceRecord, name: string): number | undefined {
    return this.#checkSlots.get(keyOf(record, name));
  }

  /** Adds the slot of an instance or of its check, or replaces its record. Returns the slot. */
  put(record: InstanceRecord, check?: CheckState): number {
    const [index, key] = this.#indexOf(record, check);
    const slot = index.get(key) ?? this.#free.pop() ?? this.#records.length;
    if (slot >= this.#capacity) this.#grow();
    if (slot === this.#routes.length) this.#routes.push(undefined);
    this.#records[slot] = record;
    this.#checks[slot] = check;
    index.set(key, slot);
    return slot;
  }

  remove(slot: number): void {
    const record = this.record(slot);
    const [index, key] = this.#indexOf(record, this.#checks[slot]);
    index.delete(key);
    if (this.#slots.get(record.namespace)?.size === 0) this.#slots.delete(record.namespace);
    this.#records[slot] = undefined;
    this.#reuses[slot] = ((this.#reuses[slot] ?? 0) + 1) % REUSE_SPAN;
    this.#pendingProposals[slot] = 0;
    this.#grants[slot] = 0;
    this.#free.push(slot);
  }

  record(slot: number): InstanceRecord {
    const found = this.#records[slot];
    assert(found !== undefined, 'a lease slot is read only while it is in use');
    return found;
  }

  /** The name of the slot's check; undefined for the lease of an instance. */
  check(slot: number): string | undefined {
    return this.#checks[slot]?.name;
  }

  ttl(slot: number): number {
    return this.#checks[slot]?.ttlMs ?? this.record(slot).ttlMs;
  }

  /** Whether the deadline is the removal time of an instance that has missed its TTL. */
  awaitsRemoval(slot: number): boolean {
    return this.#checks[slot] === undefined && hasMissedTtl(this.record(slot));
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

  /** True while the slot's expiry, or the recovery of its instance, is being proposed. */
  hasPendingProposal(slot: number): boolean {
    return this.#pendingProposals[slot] === 1;
  }

  setPendingProposal(slot: number, isPending: boolean): void {
    this.#pendingProposals[slot] = isPending ? 1 : 0;
  }

  /** True if the TTL was running at the election, and has not been renewed since. */
  isAwaited(slot: number): boolean {
    return this.#awaited[slot] === 1;
  }

  setAwaited(slot: number, isAwaited: boolean): void {
    this.#awaited[slot] = isAwaited ? 1 : 0;
  }

  /** Whether the slot's renewals are known to arrive at a member that reads them in time. */
  hasClearRoute(slot: number): boolean {
    return this.#routes[slot]?.isClear === true && this.#unsettled[slot] === 0;
  }

  /** The member that received the slot's latest renewal, if that is known. */
  via(slot: number): NodeId | undefined {
    return this.#routes[slot]?.member;
  }

  setRoute(slot: number, route: Route | undefined): void {
    const last = this.#routes[slot];
    const left = last === route ? (this.#unsettled[slot] ?? 0) - 1 : SETTLING_RENEWALS;
    this.#unsettled[slot] = last === undefined ? 0 : Math.max(0, left);
    this.#routes[slot] = route;
  }

  setGrant(slot: number, grant = 0): void {
    this.#grants[slot] = grant;
  }

  recordsOfGrants(grants: ReadonlySet<number>): readonly InstanceRecord[] {
    return this.#records.filter((_, slot): _ is InstanceRecord =>
      grants.has(this.#grants[slot] ?? 0),
    );
  }

  #indexOf(record: InstanceRecord, check?: CheckState): [Map<string, number>, string] {
    if (check !== undefined) return [this.#checkSlots, keyOf(record, check.name)];
    const byId = this.#slots.get(record.namespace) ?? new Map<string, number>();
    if (byId.size === 0) this.#slots.set(record.namespace, byId);
    return [byId, record.instanceId];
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
    this.#unsettled = copyInto(new Uint8Array(capacity), this.#unsettled);
    this.#capacity = capacity;
    this.#wheel.grow(capacity);
  }
}

const keyOf = ({ namespace, instanceId }: InstanceRecord, check: string): string =>
  `${namespace}/${instanceId}/${check}`;

function copyInto<T extends { set(from: T): void }>(to: T, from: T): T {
  to.set(from);
  return to;
}
