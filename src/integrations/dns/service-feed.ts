// Runs on the main thread: serves the DNS thread's lookups and sends it the changes of the services
// that it has looked up. The work is time-sliced.
import type { ConsulDnsSettings } from '../../shared/config/consul-settings.ts';
import { ipv4Number, isWithin } from '../../shared/net/address/ipv4.ts';
import type { Clock } from '../../core/ports/ports.ts';
import type { RegistryNode } from '../../core/ports/registry-node.ts';
import type { DrainHold, Subscription } from '../../core/ports/watch-hub.ts';
import { selectAll, type InstanceRecord, type ListPosition } from '../../core/registry/index.ts';
import { ConsulNodes } from './consul-nodes.ts';
import { ContainerFilter } from './container-filter.ts';
import { Recursors } from './recursors.ts';
import type { Lookup, LookupResult, Release, ToThread, Update } from './thread-messages.ts';
import { VIRTUAL_LABEL } from './zone.ts';

interface Context {
  readonly node: Pick<RegistryNode, 'registry' | 'watches' | 'containers' | 'slicer' | 'status'>;
  readonly clock: Clock;
  readonly consulDns?: ConsulDnsSettings | undefined;
  readonly send: (message: ToThread) => void;
}

/** The state of the updates for one service that the DNS thread has cached. */
interface Feed {
  readonly key: string;
  readonly namespace: string;
  readonly service: string;
  /** The service is cached for the `consul.` zone, separately from the native zone. */
  readonly isConsul: boolean;
  readonly subscription: Subscription;
  /** Progress of the initial load; undefined once it is complete. */
  load: { readonly after: ListPosition | undefined } | undefined;
  readonly changedIds: Set<string>;
  /**
   * The number of versions sent that the thread has not released. More than one means that the
   * thread has not applied the latest version yet.
   */
  unreleasedVersions: number;
  /** Set once the service has had a container that this node can look up. */
  filter?: ContainerFilter;
}

/** The remaining capacity of a message. */
interface Budget {
  count: number;
  bytes: number;
}

/** Changes are collected for this long and sent together. */
const BATCH_MS = 10;
/** Limits of one message, which takes about a millisecond to build. */
const BUDGET: Readonly<Budget> = { count: 2000, bytes: 2 << 20 };
const LOOKUPS_PER_MESSAGE = 100;
/** The overhead of a delta, charged to the budget as this many instances. */
const DELTA_COST = 40;
/** Limit on the services that the DNS thread caches. Beyond it, the oldest is dropped. */
const MAX_FEEDS = 20_000;
/** A service that changes and has not been queried for this long is dropped. */
const IDLE_MS = 60_000;
const LENGTH_BYTES = 4;
const OCTETS = 4;

export class ServiceFeed {
  readonly #context: Context;
  readonly #nodes: ConsulNodes;
  readonly #recursors: Recursors | undefined;
  /** By lookup key. */
  readonly #feeds = new Map<string, Feed>();
  /** Feeds with changes that wait for the next batch. */
  readonly #changed = new Set<Feed>();
  /** Feeds being sent, in round-robin order. */
  readonly #sending = new Set<Feed>();
  /**
   * One hold per version sent. It makes drains wait until the thread stops serving that version.
   */
  readonly #holds = new Map<number, { hold: DrainHold; feed: Feed }>();
  #lookups: Lookup[] = [];
  #updates: Update[] = [];
  #lastVersion = 0;
  #cancelBatch: (() => void) | undefined;

  constructor(context: Context) {
    this.#context = context;
    const onResult = (result: LookupResult): void => {
      this.#updates.push(result);
      this.#schedule();
    };
    this.#nodes = new ConsulNodes({ node: context.node, clock: context.clock, onResult });
    const servers = context.consulDns?.recursors ?? [];
    if (servers.length > 0) this.#recursors = new Recursors(servers, onResult);
  }

  lookUp(lookups: readonly Lookup[]): void {
    for (const lookup of lookups) this.#lookups.push(lookup);
    this.#schedule();
  }

  release(releases: readonly Release[]): void {
    for (const { version, usedForMs, idleMs } of releases) {
      const entry = this.#holds.get(version);
      if (entry === undefined) continue;
      this.#holds.delete(version);
      entry.hold.release(usedForMs);
      entry.feed.unreleasedVersions -= 1;
      if (idleMs >= IDLE_MS) this.#drop(entry.feed);
    }
  }

  /** Called after the thread exits. Clients may still use its answers for `usedForMs`. */
  stop(usedForMs: number): void {
    this.#cancelBatch?.();
    for (const { subscription } of this.#feeds.values()) subscription.close();
    this.#nodes.stop();
    this.#recursors?.stop();
    for (const { hold, feed } of this.#holds.values()) hold.release(feed.isConsul ? 0 : usedForMs);
    for (const all of [this.#holds, this.#feeds, this.#changed, this.#sending]) all.clear();
    this.#lookups = [];
    this.#updates = [];
  }

  #schedule(): void {
    this.#context.node.slicer.schedule(this.#flush);
  }

  #scheduleBatch(): void {
    this.#cancelBatch ??= this.#context.clock.after(BATCH_MS, () => {
      this.#cancelBatch = undefined;
      // Backpressure: while the thread is behind, changes are merged here.
      for (const feed of this.#changed) if (feed.unreleasedVersions <= 1) this.#sending.add(feed);
      if (this.#flush()) this.#schedule();
      if (this.#changed.size > 0) this.#scheduleBatch();
    });
  }

  /** Removes a service from the DNS thread's cache. The next query for the service reloads it. */
  #drop(feed: Feed): void {
    const { key } = feed;
    if (this.#feeds.get(key) !== feed) return;
    this.#feeds.delete(key);
    feed.subscription.close();
    this.#changed.delete(feed);
    this.#sending.delete(feed);
    this.#updates.push({ kind: 'drop', key });
    this.#schedule();
  }

  /**
   * Sends one message and returns whether more is pending. The message is limited by size, not by
   * time: with a time limit, a node that is starved of CPU would send only one service per loop
   * iteration.
   */
  readonly #flush = (): boolean => {
    const { node, send } = this.#context;
    for (const lookup of this.#lookups.splice(0, LOOKUPS_PER_MESSAGE)) this.#resolve(lookup);
    const budget = { ...BUDGET };
    for (const feed of this.#sending) {
      this.#sending.delete(feed);
      this.#sendDelta(feed, budget);
      if (isSpent(budget)) break;
    }
    const updates = this.#updates;
    this.#updates = [];
    if (updates.length > 0) send({ kind: 'updates', revision: node.registry.revision, updates });
    return this.#lookups.length > 0 || this.#sending.size > 0;
  };

  #resolve(lookup: Lookup): void {
    const { registry } = this.#context.node;
    if (lookup.kind === 'node') return this.#nodes.find(lookup);
    if (lookup.kind === 'external') return void this.#recursors?.find(lookup);
    if (lookup.kind === 'members') {
      const hosts = this.#nodes.members();
      this.#updates.push({ kind: 'result', key: lookup.key, exists: true, hosts });
      return;
    }
    const expired = this.#feeds.get(lookup.key);
    if (expired?.filter !== undefined) return void this.#refresh(expired, expired.filter);
    const isService = lookup.kind === 'service' || lookup.kind === 'consulService';
    if ('service' in lookup && this.#isUnknown(lookup)) {
      this.#updates.push({ kind: 'result', key: lookup.key, exists: false, isUnknown: true });
      return;
    }
    if (!isService || registry.countOf(lookup.namespace, lookup.service) === 0) {
      this.#updates.push({ kind: 'result', key: lookup.key, ...lookupResult(registry, lookup) });
      return;
    }
    const { key, namespace, service } = lookup;
    for (const oldest of this.#feeds.values()) {
      if (this.#feeds.size < MAX_FEEDS) break;
      this.#drop(oldest);
    }
    const subscription = this.#context.node.watches.subscribe(
      { namespace, services: [service] },
      {
        holdsFor: 'DNS clients may have cached it',
        changed: ({ instanceId }) => this.#markChanged(feed, instanceId),
        reset: () => this.#drop(feed),
      },
    );
    const load = { after: undefined };
    const changedIds = new Set<string>();
    const feed: Feed = {
      key,
      namespace,
      service,
      isConsul: lookup.kind === 'consulService',
      subscription,
      load,
      changedIds,
      unreleasedVersions: 0,
    };
    this.#feeds.get(key)?.subscription.close();
    this.#feeds.set(key, feed);
    this.#sending.add(feed);
  }

  #isUnknown({ namespace, service }: Pick<Feed, 'namespace' | 'service'>): boolean {
    const { registry, containers } = this.#context.node;
    return (
      registry.protection.isUnknown(namespace, service) || containers.withholds(namespace, service)
    );
  }

  async #refresh(feed: Feed, filter: ContainerFilter): Promise<void> {
    const changedIds = await filter.refresh(this.#context.node.containers, feed.namespace);
    if (this.#feeds.get(feed.key) !== feed) return;
    for (const id of changedIds) feed.changedIds.add(id);
    this.#sending.add(feed);
    this.#schedule();
  }

  /** Notes whether the instance is a container in rotation, and returns false if that is gone. */
  #isPresent(feed: Feed, record: InstanceRecord): boolean {
    const { instanceId: id, status } = record;
    if (status !== 'healthy' || !this.#context.node.containers.canLookUp(record)) {
      feed.filter?.isGone.delete(id);
      return true;
    }
    const { isGone } = (feed.filter ??= new ContainerFilter());
    return !isGone.getOrInsert(id, false);
  }

  #markChanged(feed: Feed, instanceId: string): void {
    feed.changedIds.add(instanceId);
    this.#changed.add(feed);
    this.#scheduleBatch();
  }

  /**
   * Sends the next page of the initial load together with the changed instances. Both carry current
   * records, so their order does not matter.
   */
  #sendDelta(feed: Feed, budget: Budget): void {
    const { registry } = this.#context.node;
    const { key, namespace, service, changedIds } = feed;
    if (registry.countOf(namespace, service) === 0) return this.#drop(feed);
    const records = this.#nextPage(feed, budget).filter((one) => this.#isPresent(feed, one));
    const removedIds: string[] = [];
    for (const id of changedIds) {
      if (isSpent(budget)) break;
      changedIds.delete(id);
      const record = registry.get(namespace, id);
      const isListed = record?.serviceName === service;
      if (!isListed) feed.filter?.isGone.delete(id);
      if (isListed && this.#isPresent(feed, record)) records.push(record);
      else removedIds.push(id);
      spend(budget, record);
    }
    budget.count -= DELTA_COST;
    const isComplete = feed.load === undefined && changedIds.size === 0;
    if (isComplete) this.#changed.delete(feed);
    else this.#sending.add(feed);
    const version = isComplete ? this.#holdNewVersion(feed) : undefined;
    const instances = concatRecords(records);
    const { onlyPassing = false } = this.#context.consulDns ?? {};
    const consul = feed.isConsul ? { warningIds: warningIdsOf(records), onlyPassing } : undefined;
    const validMs = isComplete ? feed.filter?.takeValidMs() : undefined;
    const delta = { key, namespace, service, instances, removedIds, version, validMs, consul };
    this.#updates.push({ kind: 'delta', ...delta });
  }

  #nextPage(feed: Feed, budget: Budget): InstanceRecord[] {
    const { namespace, service, load } = feed;
    if (load === undefined) return [];
    const selector = { ...selectAll(namespace), services: [service] };
    const { records, more } = this.#context.node.registry.list(selector, load.after, budget);
    feed.load = more ? { after: records.at(-1) } : undefined;
    for (const record of records) spend(budget, record);
    return [...records];
  }

  /** Allocates a version number, and makes drains wait until the thread releases it. */
  #holdNewVersion(feed: Feed): number {
    feed.unreleasedVersions += 1;
    this.#holds.set(++this.#lastVersion, { hold: feed.subscription.hold(), feed });
    return this.#lastVersion;
  }
}

/** Check results are not part of an encoded instance. */
function warningIdsOf(records: readonly InstanceRecord[]): ReadonlySet<string> {
  const warning = records.filter(({ health }) =>
    health?.checks.some(({ result }) => result?.status === 'warning'),
  );
  return new Set(warning.map(({ instanceId }) => instanceId));
}

const isSpent = ({ count, bytes }: Budget): boolean => count <= 0 || bytes <= 0;

function spend(budget: Budget, record: InstanceRecord | undefined): void {
  budget.count -= 1;
  budget.bytes -= record?.encoded.length ?? 0;
}

type Registry = RegistryNode['registry'];
type Result = Omit<LookupResult, 'kind' | 'key'>;

function lookupResult(
  registry: Registry,
  lookup: Exclude<Lookup, { readonly kind: 'node' | 'members' | 'external' }>,
): Result {
  switch (lookup.kind) {
    case 'consulService':
      return { exists: false };
    case 'namespace':
      return { exists: hasNames(registry, lookup.namespace) };
    case 'service':
      // virtual.NAMESPACE exists even without instances, as the parent of virtual address names.
      return { exists: lookup.service === VIRTUAL_LABEL && hasNames(registry, lookup.namespace) };
    case 'virtual': {
      const { namespace, service } = lookup;
      const virtual = registry.virtualIps.of(namespace, service);
      return { exists: virtual !== undefined || registry.countOf(namespace, service) > 0, virtual };
    }
    case 'address':
      return addressResult(registry, lookup.octets);
  }
}

/**
 * Whether any name exists below the namespace. A virtual address outlives the service's last
 * instance, so it keeps its ancestor names in existence (RFC 8020).
 */
function hasNames(registry: Registry, namespace: string): boolean {
  if (registry.virtualIps.hasAnyIn(namespace)) return true;
  return registry.names(undefined).services(namespace)[Symbol.iterator]().next().done !== true;
}

/**
 * Reverse zones are aligned to octets: 127.64.0.0/12 spans the 16 zones from 64.127.in-addr.arpa to
 * 79.127.in-addr.arpa.
 */
function addressResult({ virtualIps: table }: Registry, octets: readonly number[]): Result {
  const address = Array.from({ length: OCTETS }, (_, index) => octets[index] ?? 0).join('.');
  const virtual = octets.length === OCTETS ? table.at(address) : undefined;
  const { range } = table;
  const zoneOctets = Math.ceil((range?.bits ?? 0) / 8);
  const exists =
    range !== undefined && octets.length >= zoneOctets && isWithin(range, ipv4Number(address) ?? 0);
  // An address assigned from a previously configured range gets a single-address reverse zone.
  return { exists, virtual, zoneOctets: exists ? zoneOctets : OCTETS };
}

function concatRecords(records: readonly InstanceRecord[]): Uint8Array<ArrayBuffer> {
  const length = records.reduce((sum, { encoded }) => sum + LENGTH_BYTES + encoded.length, 0);
  // Not from the Buffer pool, so that it can be transferred.
  const bytes = new Uint8Array(length);
  const view = new DataView(bytes.buffer);
  let offset = 0;
  for (const { encoded } of records) {
    view.setUint32(offset, encoded.length);
    bytes.set(encoded, offset + LENGTH_BYTES);
    offset += LENGTH_BYTES + encoded.length;
  }
  return bytes;
}
