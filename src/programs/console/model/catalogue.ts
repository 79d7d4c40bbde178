// The console's copy of the registry, updated from the watch stream. A removed instance stays for a
// while, marked as gone with its reason, so that rows do not vanish while being read.
import type { LastInstance } from '../../../shared/model/health/outage.ts';
import { instanceAddress } from '../../../shared/net/address/address.ts';
import { WatchReducer } from '../../../shared/model/protocol/watch-reducer.ts';
import { displayStatus } from './display-status.ts';
import { type Counts, type Entry, type Group, isExpiry, totalOf, zeroCounts } from './group.ts';
import { HostIndex } from './hosts.ts';
import type { HistoryEntry, Instance, WatchMessage } from './messages.ts';
import { sortByText } from './natural-order.ts';

export interface Service extends Group {
  readonly namespace: string;
}

export type ServiceName = Pick<Instance, 'namespace' | 'service_name'> & {
  readonly last_instance?: LastInstance;
};

/** A change received from the stream. */
export interface CatalogueEvent {
  readonly id: number;
  readonly atMs: number;
  readonly instance: Instance;
  /** Undefined if the instance was not registered before. */
  readonly before: Instance | undefined;
  readonly isGone: boolean;
  readonly reason: string;
  readonly actor: string;
}

const KEEP_REMOVED_MS = 60_000;
/** An expiry is a loss that nothing else shows, so it stays until an operator has had time to look. */
export const KEEP_EXPIRED_MS = 900_000;
const MAX_EXPIRED = 10_000;
const MAX_EVENTS = 200;

export const keyOf = (namespace: string, name: string): string => `${namespace}/${name}`;

export function sumCounts(groups: readonly Group[]): Counts {
  const sums = zeroCounts();
  for (const { counts } of groups) {
    sums.healthy += counts.healthy;
    sums.standby += counts.standby;
    sums.zero_share += counts.zero_share;
    sums.starting += counts.starting;
    sums.draining += counts.draining;
    sums.maintenance += counts.maintenance;
    sums.unhealthy += counts.unhealthy;
  }
  return sums;
}

export class Catalogue {
  readonly counts = zeroCounts();
  /** The number of complete snapshots. None of them says which instances expired before it. */
  snapshots = 0;
  /** Newest first. */
  readonly events: CatalogueEvent[] = [];
  readonly hosts = new HostIndex((host) => this.#invalidate(host));
  #services = new Map<string, Service>();
  /**
   * Each instance's service, by instance key. An instance ID is unique in its namespace, and the
   * instance can move to another service.
   */
  readonly #serviceByKey = new Map<string, Service>();
  #sortedServices: readonly Service[] | undefined;
  readonly #sortedEntries = new WeakMap<Group, readonly Entry[]>();
  /** While a snapshot is arriving, the known instances that it has not listed yet. */
  #unlisted: Set<string> | undefined;
  /** Revision of the first snapshot. */
  #firstRevision: number | undefined;
  /** The keys of the services that stay listed without instances. */
  #empty = new Set<string>();
  #eventCount = 0;
  readonly #watch = new WatchReducer();

  /** True once the first snapshot is complete. */
  get isLoaded(): boolean {
    return this.#firstRevision !== undefined;
  }

  /** Revision of the first snapshot. Later changes are in `events`. */
  get firstRevision(): number {
    return this.#firstRevision ?? 0;
  }

  apply(message: WatchMessage, nowMs: number): void {
    this.#watch.apply(message, {
      onSnapshotStart: () => (this.#unlisted = new Set(this.#serviceByKey.keys())),
      onChange: (instance, { kind, reason, actor }) => {
        const key = keyOf(instance.namespace, instance.instance_id);
        this.#unlisted?.delete(key);
        if (kind === 'put') this.#put(key, instance, { reason, actor }, nowMs);
        else this.#remove(key, instance.service_name, { reason, actor }, nowMs);
      },
      onSnapshotEnd: () => {
        for (const key of this.#unlisted ?? []) this.#remove(key, undefined, UNKNOWN_CAUSE, nowMs);
        this.#unlisted = undefined;
        this.snapshots++;
        this.#firstRevision ??= Number(message.revision);
      },
    });
  }

  /** Sets the services that are down because they have no instance. */
  setEmpty(services: readonly ServiceName[]): void {
    this.#empty = new Set(services.map((one) => this.#serviceOf(one).key));
    for (const one of services) this.#serviceOf(one).lastInstance = one.last_instance;
    for (const service of this.#services.values()) this.#dropIfUnused(service);
  }

  /** Adds the expiries that the stream has not delivered. The history is newest first. */
  addExpired(history: readonly HistoryEntry[]): void {
    const seen = new Set<string>();
    for (const { change, reason, at_ms: atMs } of history) {
      const { instance, kind } = change;
      const key = keyOf(instance.namespace, instance.instance_id);
      const isLatest = !seen.has(key);
      seen.add(key);
      // A service that is not listed has been retired.
      const service = this.service(instance.namespace, instance.service_name);
      if (!isLatest || kind !== 'remove' || !isExpiry(reason) || service === undefined) continue;
      const isUnexplained = service.entries.get(key)?.gone?.reason === UNKNOWN_CAUSE.reason;
      if (this.#serviceByKey.has(key) && !isUnexplained) continue;
      this.#store(service, { ...entryOf(key, instance, Number(atMs)), gone: { reason } });
      this.#serviceByKey.set(key, service);
    }
  }

  /** Drops a retired service at once, with its removed instances. */
  retire(service: Service): void {
    if (totalOf(service.counts) > 0) return;
    this.#empty.delete(service.key);
    for (const key of service.entries.keys()) this.#drop(service, key);
    this.#dropIfUnused(service);
  }

  /** Sorted by name. */
  services(): readonly Service[] {
    this.#sortedServices ??= sortByText(
      this.#services.values(),
      ({ name, namespace }) => `${name} ${namespace}`,
    );
    return this.#sortedServices;
  }

  /** The services of one namespace, or of all if it is ''. Sorted by name. */
  servicesIn(namespace: string): readonly Service[] {
    return this.services().filter((service) => namespace === '' || service.namespace === namespace);
  }

  /** The namespaces that have a service, sorted. */
  namespaces(): readonly string[] {
    return [...new Set(this.services().map(({ namespace }) => namespace))].toSorted();
  }

  service(namespace: string, name: string): Service | undefined {
    return this.#services.get(keyOf(namespace, name));
  }

  /** Sorted by ID. Includes recently removed instances. */
  entries(service: Group): readonly Entry[] {
    let sorted = this.#sortedEntries.get(service);
    if (sorted === undefined) {
      sorted = sortByText(service.entries.values(), ({ instance }) => instance.instance_id);
      this.#sortedEntries.set(service, sorted);
    }
    return sorted;
  }

  instance(namespace: string, id: string): Entry | undefined {
    const key = keyOf(namespace, id);
    return this.#serviceByKey.get(key)?.entries.get(key);
  }

  /** Drops the removed instances that have been shown for long enough. True if there were any. */
  purgeRemoved(nowMs: number): boolean {
    let found = false;
    let expired = 0;
    for (const service of this.#services.values()) {
      if (service.entries.size === totalOf(service.counts)) continue;
      const isListed = totalOf(service.counts) > 0 || this.#empty.has(service.key);
      for (const { key, gone, changedAtMs } of service.entries.values()) {
        if (gone === undefined) continue;
        const isKept = isListed && isExpiry(gone.reason) && ++expired <= MAX_EXPIRED;
        if (nowMs - changedAtMs < (isKept ? KEEP_EXPIRED_MS : KEEP_REMOVED_MS)) continue;
        this.#drop(service, key);
        found = true;
      }
    }
    return found;
  }

  #put(key: string, instance: Instance, cause: Cause, nowMs: number): void {
    const previous = this.#serviceByKey.get(key);
    const before = previous?.entries.get(key);
    const service = this.#serviceOf(instance);
    if (before !== undefined && previous !== undefined) {
      if (before.instance.revision === instance.revision && before.gone === undefined) return;
      if (before.gone === undefined) this.#count(previous, before.instance, -1);
      if (previous !== service) this.#drop(previous, key);
    }
    const isLive = this.#unlisted === undefined || this.isLoaded;
    this.#store(service, entryOf(key, instance, isLive ? nowMs : 0));
    this.#serviceByKey.set(key, service);
    this.#count(service, instance, 1);
    const last = before?.gone === undefined ? before?.instance : undefined;
    if (isLive) this.#addEvent({ atMs: nowMs, instance, before: last, isGone: false, ...cause });
  }

  #remove(key: string, serviceName: string | undefined, cause: Cause, nowMs: number): void {
    const service = this.#serviceByKey.get(key);
    const before = service?.entries.get(key);
    if (service === undefined || before === undefined || before.gone !== undefined) return;
    // The instance moved to another service, and that change arrived first.
    if (serviceName !== undefined && serviceName !== service.name) return;
    const { instance } = before;
    this.#count(service, instance, -1);
    service.lastInstance = {
      instance_id: instance.instance_id,
      removed_at_ms: String(nowMs),
      reason: cause.reason,
    };
    this.#store(service, { ...before, changedAtMs: nowMs, gone: { reason: cause.reason } });
    this.#addEvent({ atMs: nowMs, instance, before: instance, isGone: true, ...cause });
  }

  #store(service: Service, entry: Entry): void {
    this.hosts.remove(service.entries.get(entry.key));
    this.hosts.add(entry);
    service.entries.set(entry.key, entry);
    service.changedAtMs = entry.changedAtMs;
    this.#invalidate(service);
  }

  #drop(service: Service, key: string): void {
    this.hosts.remove(service.entries.get(key));
    service.entries.delete(key);
    this.#serviceByKey.delete(key);
    this.#invalidate(service);
    this.#dropIfUnused(service);
  }

  #invalidate(group: Group): void {
    this.#sortedEntries.delete(group);
    group.found = undefined;
  }

  #dropIfUnused(service: Service): void {
    if (service.entries.size > 0 || this.#empty.has(service.key)) return;
    this.#services.delete(service.key);
    this.#sortedServices = undefined;
  }

  #serviceOf({ namespace, service_name: name }: ServiceName): Service {
    const key = keyOf(namespace, name);
    let service = this.#services.get(key);
    if (service === undefined) {
      service = { key, namespace, name, entries: new Map(), counts: zeroCounts(), changedAtMs: 0 };
      this.#services.set(key, service);
      this.#sortedServices = undefined;
    }
    return service;
  }

  #count({ counts }: Service, instance: Instance, delta: number): void {
    const status = displayStatus(instance);
    counts[status] += delta;
    this.counts[status] += delta;
  }

  #addEvent(event: Omit<CatalogueEvent, 'id'>): void {
    this.#eventCount++;
    this.events.unshift({ id: this.#eventCount, ...event });
    this.events.length = Math.min(this.events.length, MAX_EVENTS);
  }
}

type Cause = Pick<CatalogueEvent, 'reason' | 'actor'>;
/**
 * For removals inferred from a snapshot after a disconnect. Their cause is available only from the
 * change history API.
 */
const UNKNOWN_CAUSE: Cause = { reason: '', actor: '' };

const entryOf = (key: string, instance: Instance, changedAtMs: number): Entry => ({
  key,
  instance,
  address: instanceAddress(instance),
  searchText: searchTextOf(instance),
  changedAtMs,
  gone: undefined,
});

const searchTextOf = (instance: Instance): string =>
  [
    instance.service_name,
    instance.instance_id,
    instanceAddress(instance),
    instance.namespace,
    instance.version,
    instance.zone,
    instance.region,
    ...instance.tags,
    ...Object.entries(instance.metadata).map(([name, value]) => `${name}=${value}`),
  ]
    .join('\n')
    .toLowerCase();
