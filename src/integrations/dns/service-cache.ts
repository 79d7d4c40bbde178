// The DNS thread's cache of the services that were queried. Updates are applied in small slices,
// round robin, so that a large service does not delay the queries for other names.
import type { Clock } from '../../core/ports/ports.ts';
import { decodeEndpoint, type VirtualAddress } from '../../core/registry/index.ts';
import { consulEndpoint, hostEndpoint } from './consul-records.ts';
import { endpointOf, virtualEndpoint } from './endpoint.ts';
import { EndpointSet } from './endpoint-set.ts';
import { TTL_SECONDS } from './records.ts';
import type {
  FromThread,
  Lookup,
  LookupResult,
  Release,
  ServiceDelta,
  Update,
} from './thread-messages.ts';
import type { Zone } from './zone.ts';
import { QueriedServices } from './queried-services.ts';

/** The cached state of one lookup. */
export interface CacheEntry extends Pick<LookupResult, 'exists' | 'isUnknown' | 'zoneOctets'> {
  readonly endpoints: EndpointSet;
  readonly virtual?: VirtualAddress | undefined;
  /**
   * Changes with every update, so that replies built from older data can be discarded. Unique
   * across entries. Undefined while an update is partly applied.
   */
  updateId: number | undefined;
  /**
   * The version number that the main thread gave this data. Drains wait while a version is served,
   * so the DNS thread releases the version when it replaces the data.
   */
  version?: number;
  /** See `ServiceDelta.validMs`. */
  validUntilMs?: number | undefined;
  /** When a DNS response last included instances from this version. */
  lastServedMs: number;
  lastQueriedMs: number;
  /** The names whose cached replies were built from this data. */
  names?: Set<string> | undefined;
}

interface Context {
  readonly clock: Clock;
  readonly zone: Zone;
  readonly send: (message: FromThread) => void;
}

/** Updates not applied yet, in order for each key. The keys are in round-robin order. */
type JobQueue = Map<string, Iterator<void>[]>;

/** How long a LookupResult is cached. It is short because the main thread sends no updates. */
const RESULT_TTL_MS = 50;
/**
 * Limit on queries that wait for data from the main thread. Further queries are dropped, and their
 * clients retry.
 */
const MAX_WAITING = 10_000;
const MAX_WAITING_PER_KEY = 2000;
/**
 * A step updates one instance or answers one waiting query. A key runs this many steps before the
 * next key in the round-robin order.
 */
const STEPS_PER_ROUND = 16;
/**
 * A time slice ends after SLICE_MS or ROUNDS_PER_SLICE passes over the queues. It is far shorter
 * than the time slices of the node's main thread.
 */
const SLICE_MS = 0.25;
const ROUNDS_PER_SLICE = 16;
/** Added to the TTL: an answer may be in flight, or in a cache that counts whole seconds. */
const TTL_MARGIN_MS = 1000;
export const ANSWER_LIFETIME_MS = TTL_SECONDS * 1000 + TTL_MARGIN_MS;
const NEVER = Number.NEGATIVE_INFINITY;
const LENGTH_BYTES = 4;
const NO_ENDPOINTS = new EndpointSet();

export class ServiceCache {
  /** Called for each of an entry's `names` when the entry changes or is dropped. */
  onInvalidated: (name: string) => void = () => {};
  readonly queried: QueriedServices;
  readonly #context: Context;
  readonly #entries = new Map<string, CacheEntry>();
  /** When each LookupResult expires, the soonest first. */
  readonly #expiries = new Map<string, number>();
  /** Lookups for which nothing has arrived yet. */
  readonly #requested = new Set<string>();
  readonly #waiting = new Map<string, (() => void)[]>();
  /**
   * Three queues: changes to cached services, initial loads and one-off lookup results. They are
   * served round-robin, so that a flood of new names does not delay changes.
   */
  readonly #changes: JobQueue = new Map();
  readonly #loads: JobQueue = new Map();
  readonly #results: JobQueue = new Map();
  readonly #queues = [this.#changes, this.#loads, this.#results];
  #lookups: Lookup[] = [];
  #releases: Release[] = [];
  #waitingCount = 0;
  #lastUpdateId = 0;
  #isScheduled = false;

  constructor(context: Context) {
    this.#context = context;
    this.queried = new QueriedServices(context.clock, context.send);
  }

  /** Returns undefined if the query has to wait; see `whenReady`. */
  find(key: string, nowMs: number): CacheEntry | undefined {
    const expiresMs = this.#expiries.get(key);
    if (expiresMs !== undefined && nowMs >= expiresMs) this.#delete(key);
    const entry = this.#entries.get(key);
    if (entry === undefined) return undefined;
    entry.lastQueriedMs = nowMs;
    return entry.updateId === undefined || isExpired(entry, nowMs) ? undefined : entry;
  }

  /**
   * Calls back when `find` should be retried. Drops the callback if too many queries are waiting.
   */
  whenReady(lookup: Lookup, callback: () => void): void {
    const { key } = lookup;
    const waiting = this.#waiting.get(key) ?? [];
    if (this.#waitingCount >= MAX_WAITING || waiting.length >= MAX_WAITING_PER_KEY) return;
    this.#waitingCount += 1;
    waiting.push(callback);
    this.#waiting.set(key, waiting);
    const entry = this.#entries.get(key);
    if (this.#requested.has(key) || (entry && !isExpired(entry, this.#context.clock.now()))) return;
    this.#requested.add(key);
    this.#lookups.push(lookup);
    this.#schedule();
  }

  update(updates: readonly Update[]): void {
    for (const update of updates) {
      const queue = this.#queueOf(update);
      const jobs = queue.get(update.key) ?? [];
      jobs.push(this.#apply(update));
      queue.set(update.key, jobs);
    }
    this.#schedule();
  }

  #queueOf({ key, kind }: Update): JobQueue {
    const current = this.#queues.find((queue) => queue.has(key));
    if (current !== undefined) return current;
    if (kind === 'result') return this.#results;
    return this.#entries.get(key)?.version === undefined ? this.#loads : this.#changes;
  }

  get #hasJobs(): boolean {
    return this.#queues.some(({ size }) => size > 0);
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#context.clock.defer(() => {
      this.#runSlice();
      this.#isScheduled = false;
      const { send } = this.#context;
      const [lookups, releases] = [this.#lookups, this.#releases];
      this.#lookups = [];
      this.#releases = [];
      if (releases.length > 0) send({ kind: 'release', releases });
      if (lookups.length > 0) send({ kind: 'lookup', lookups });
      if (this.#hasJobs) this.#schedule();
    });
  }

  #runSlice(): void {
    const { clock } = this.#context;
    const endMs = clock.now() + SLICE_MS;
    for (let round = 0; round < ROUNDS_PER_SLICE && this.#hasJobs; round++) {
      for (const queue of this.#queues) runNextKey(queue);
      if (clock.now() >= endMs) return;
    }
  }

  *#apply(update: Update): Generator<void> {
    const { key } = update;
    this.#requested.delete(key);
    if (update.kind === 'delta') {
      yield* this.#applyDelta(update);
      if (update.version === undefined) return;
    } else if (update.kind === 'result') {
      this.#applyResult(update);
    } else {
      this.#release(this.#entries.get(key));
      this.#delete(key);
    }
    const waiting = this.#waiting.get(key) ?? [];
    this.#waiting.delete(key);
    for (const callback of waiting) {
      this.#waitingCount -= 1;
      yield callback();
    }
  }

  *#applyDelta(delta: ServiceDelta): Generator<void> {
    const { key, namespace, service, instances, removedIds, version, validMs, consul } = delta;
    const entry = this.#entries.get(key) ?? this.#add(key, { exists: true }, new EndpointSet());
    entry.updateId = undefined;
    this.#invalidate(key);
    for (const id of removedIds) yield entry.endpoints.remove(id);
    const domain = this.#context.zone.instanceDomain(namespace, service);
    const bytes = Buffer.from(instances.buffer, instances.byteOffset, instances.byteLength);
    for (let offset = 0; offset < bytes.length;) {
      const start = offset + LENGTH_BYTES;
      offset = start + bytes.readUInt32BE(offset);
      const encoded = bytes.subarray(start, offset);
      yield entry.endpoints.put(
        consul === undefined
          ? endpointOf(decodeEndpoint(encoded), domain)
          : consulEndpoint(encoded, consul),
      );
    }
    if (version === undefined) return;
    this.#release(entry);
    entry.version = version;
    entry.validUntilMs = validMs === undefined ? undefined : this.#context.clock.now() + validMs;
    entry.lastServedMs = NEVER;
    entry.updateId = ++this.#lastUpdateId;
  }

  #applyResult(result: LookupResult): void {
    const { clock, zone } = this.#context;
    const nowMs = clock.now();
    for (const [key, expiresMs] of this.#expiries) {
      if (nowMs < expiresMs) break;
      this.#delete(key);
    }
    const { virtual, hosts = [] } = result;
    const found =
      virtual === undefined ? hosts.map(hostEndpoint) : [virtualEndpoint(virtual, zone)];
    const endpoints = found.length === 0 ? NO_ENDPOINTS : new EndpointSet();
    for (const endpoint of found) endpoints.put(endpoint);
    this.#add(result.key, result, endpoints).updateId = ++this.#lastUpdateId;
    this.#expiries.set(result.key, nowMs + RESULT_TTL_MS);
  }

  #add(
    key: string,
    fields: Omit<LookupResult, 'kind' | 'key'>,
    endpoints: EndpointSet,
  ): CacheEntry {
    const lastQueriedMs = this.#context.clock.now();
    const entry = { ...fields, endpoints, updateId: undefined, lastServedMs: NEVER, lastQueriedMs };
    this.#invalidate(key);
    this.#entries.set(key, entry);
    return entry;
  }

  #delete(key: string): void {
    this.#invalidate(key);
    this.#expiries.delete(key);
    this.#entries.delete(key);
  }

  #invalidate(key: string): void {
    const entry = this.#entries.get(key);
    if (entry?.names === undefined) return;
    for (const name of entry.names) this.onInvalidated(name);
    entry.names = undefined;
  }

  #release(entry: CacheEntry | undefined): void {
    if (entry?.version === undefined) return;
    const nowMs = this.#context.clock.now();
    const usedForMs = Math.max(0, entry.lastServedMs + ANSWER_LIFETIME_MS - nowMs);
    this.#releases.push({ version: entry.version, usedForMs, idleMs: nowMs - entry.lastQueriedMs });
  }
}

const isExpired = ({ validUntilMs }: CacheEntry, nowMs: number): boolean =>
  validUntilMs !== undefined && nowMs >= validUntilMs;

/** Advances the jobs of the first key, and moves it to the end if any remain. */
function runNextKey(queue: JobQueue): void {
  const [first] = queue;
  if (first === undefined) return;
  const [key, jobs] = first;
  for (let step = 0; step < STEPS_PER_ROUND && jobs.length > 0; step++) {
    if (jobs[0]?.next().done) jobs.shift();
  }
  queue.delete(key);
  if (jobs.length > 0) queue.set(key, jobs);
}
