// When each client last looked each service up on this node. Kept in memory only.
import { addCount } from '../../../shared/scheduling/owner-counts.ts';
import { type Claim, FairLimit, type Owner } from '../../../shared/scheduling/fair-limit.ts';
import type { Steps } from '../../../shared/scheduling/time-slicing.ts';
import { MAX_LABEL_BYTES } from '../../../shared/model/values/label.ts';
import type { KeyedClient, LookupRecorder } from '../../ports/callers.ts';
import { isKnownService, mayLookUp, type RuleScope, type View } from '../../registry/index.ts';
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';

type Context = Pick<Environment, 'clock' | 'registry' | 'slicer'>;

/** What the entries of one client share. */
interface EntryOwner extends Owner {
  readonly client: KeyedClient;
  readonly onEvicted: (entry: Entry) => void;
  entries: number;
}

class Entry implements Claim, RuleScope {
  readonly namespace: string;
  readonly service: string;
  readonly owner: EntryOwner;
  pool: Pool;
  seenMs: number;

  constructor({ namespace, service }: RuleScope, owner: EntryOwner, pool: Pool, seenMs: number) {
    this.namespace = namespace;
    this.service = service;
    this.owner = owner;
    this.pool = pool;
    this.seenMs = seenMs;
  }

  get client(): KeyedClient {
    return this.owner.client;
  }

  evict(): void {
    this.owner.onEvicted(this);
  }
}

const RETENTION_MS = 24 * 3_600_000;
/** Missing services have their own limit, so that random names cannot evict the others. */
const MAX_EXISTING = 45_000;
const MAX_MISSING = 5000;
const SWEEP_MS = 60_000;
/** Choosing an entry to evict visits every owner, so a full pool does that only this often. */
const EVICTIONS_PER_SECOND = 100;

class Pool {
  readonly limit: FairLimit;
  evictedMs = Number.NEGATIVE_INFINITY;
  /** The owners that were found to have their fair share in this second. */
  readonly #saturated = new Set<string>();
  /** The grants of one issuer get half of the attempts, however many they are. */
  readonly #attemptsByIssuer = new Map<string, number>();
  #attempts = 0;
  #resetAtMs = 0;

  constructor(max: number) {
    this.limit = new FairLimit(max);
  }

  admit(claim: Claim, nowMs: number): boolean {
    if (this.limit.fits(1)) return this.limit.acquire(claim);
    this.evictedMs = nowMs;
    if (nowMs >= this.#resetAtMs) {
      this.#resetAtMs = nowMs + 1000;
      this.#attempts = 0;
      this.#saturated.clear();
      this.#attemptsByIssuer.clear();
    }
    const { name, issuer } = claim.owner;
    if (this.#saturated.has(name)) return false;
    if (
      issuer !== undefined &&
      addCount(this.#attemptsByIssuer, issuer, 1) > EVICTIONS_PER_SECOND / 2
    )
      return false;
    if (++this.#attempts > EVICTIONS_PER_SECOND) return false;
    if (this.limit.acquire(claim)) return true;
    this.#saturated.add(name);
    return false;
  }
}

export class LookupTable implements LookupRecorder, Component {
  readonly #node: Context;
  /** By namespace, service and client. Nested, so that a lookup builds no key. */
  readonly #entries = new Map<string, Map<string, Map<string, Entry>>>();
  readonly #clients = new Map<string, EntryOwner>();
  readonly #pools = { existing: new Pool(MAX_EXISTING), missing: new Pool(MAX_MISSING) };
  readonly #startedMs: number;
  /** The time of the last tick, which saves each lookup a clock read. */
  #nowMs: number;
  #sweptMs: number;

  constructor(node: Context) {
    this.#node = node;
    this.#startedMs = this.#nowMs = this.#sweptMs = node.clock.now();
  }

  record(client: KeyedClient, namespace: string, service: string, view?: View): void {
    const entry = this.#entries.get(namespace)?.get(service)?.get(client.key);
    if (entry !== undefined) entry.seenMs = this.#nowMs;
    else if (isName(namespace) && isName(service) && mayLookUp(view, { namespace, service }))
      this.#add(client, namespace, service);
  }

  markEvicted(kind: 'existing' | 'missing'): void {
    this.#pools[kind].evictedMs = this.#nowMs;
  }

  get observedMs(): number {
    return Math.min(RETENTION_MS, this.#node.clock.now() - this.#startedMs);
  }

  /** Whether lookups in the scope may have been lost to a limit. */
  hasEvicted(scope: RuleScope): boolean {
    const { existing, missing } = this.#pools;
    const isExisting = scope.service !== '*' && this.#poolOf(scope) === existing;
    const pools = isExisting ? [existing] : [existing, missing];
    return pools.some(({ evictedMs }) => this.#nowMs - evictedMs < RETENTION_MS);
  }

  *all(): Generator<Entry> {
    for (const services of this.#entries.values())
      for (const clients of services.values()) yield* clients.values();
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    if (nowMs < this.#sweptMs + SWEEP_MS) return;
    this.#sweptMs = nowMs;
    if (this.#entries.size > 0) void this.#node.slicer.run(this.#sweep());
  }

  #poolOf(scope: RuleScope): Pool {
    return this.#pools[isKnownService(this.#node.registry, scope) ? 'existing' : 'missing'];
  }

  #add(client: KeyedClient, namespace: string, service: string): void {
    const services = this.#entries.get(namespace) ?? new Map<string, Map<string, Entry>>();
    const clients = services.get(service) ?? new Map<string, Entry>();
    const [scope = { namespace: detached(namespace), service: detached(service) }] =
      clients.values();
    const owner = this.#clients.get(client.key) ?? {
      name: client.principal || client.address,
      issuer: this.#node.registry.grants.byName(client.principal)?.issuer,
      // DNS clients are always anonymous, and must not lose their share for it.
      isAnonymous: false,
      client,
      entries: 0,
      onEvicted: this.#onEvicted,
    };
    const entry = new Entry(scope, owner, this.#poolOf(scope), this.#nowMs);
    if (!entry.pool.admit(entry, this.#nowMs)) return;
    const { key } = owner.client;
    if (owner.entries++ === 0) this.#clients.set(key, owner);
    this.#entries.set(scope.namespace, services.set(scope.service, clients.set(key, entry)));
  }

  readonly #onEvicted = (entry: Entry): void => {
    if (!this.#promote(entry)) this.#remove(entry);
  };

  /** Moves the entry to the other pool if its service has appeared. */
  #promote(entry: Entry): boolean {
    const { existing, missing } = this.#pools;
    if (entry.pool === existing || this.#poolOf(entry) === missing) return false;
    if (!existing.admit(entry, this.#nowMs)) return false;
    missing.limit.release(entry);
    entry.pool = existing;
    return true;
  }

  #remove(entry: Entry): void {
    const services = this.#entries.get(entry.namespace);
    const clients = services?.get(entry.service);
    entry.pool.limit.release(entry);
    clients?.delete(entry.client.key);
    if (--entry.owner.entries === 0) this.#clients.delete(entry.client.key);
    if (clients?.size === 0) services?.delete(entry.service);
    if (services?.size === 0) this.#entries.delete(entry.namespace);
  }

  *#sweep(): Steps<void> {
    let visited = 0;
    for (const entry of this.all()) {
      if (this.#nowMs - entry.seenMs >= RETENTION_MS) this.#remove(entry);
      else this.#promote(entry);
      if (++visited % ENTRIES_PER_STEP === 0) yield ENTRIES_PER_STEP;
    }
  }
}

export const ENTRIES_PER_STEP = 128;

/** DNS and Consul clients can ask for names that no service can have. */
const isName = (text: string): boolean =>
  text.length <= MAX_LABEL_BYTES && /^(?:[\w.-]+|\*)$/.test(text);

/** A slice of a string would keep the whole request in memory. */
const detached = (text: string): string => Buffer.from(text).toString();
