// A copy of Consul's catalog. Three blocking queries show which services may have changed, and each
// of those is then read with a consistent read.
import { ClientError, type ClientRuntime, runBounded } from '../../../client/index.ts';
import { serviceLabel } from '../../../shared/model/consul/names.ts';
import {
  CONCURRENT_REQUESTS,
  type ConsulClient,
  type Indexed,
  REQUEST_TIMEOUT_MS,
} from './http-client.ts';
import {
  type CatalogCheck,
  type CatalogInstance,
  type CatalogNode,
  parseChecks,
  parseInstances,
  parseNodes,
  parseServices,
} from './responses.ts';

const WAIT_S = 60;
/** Consul adds up to a sixteenth of the wait as jitter. */
const WAIT_TIMEOUT_MS = (WAIT_S * 1000 * 17) / 16 + REQUEST_TIMEOUT_MS;
/** The pause after a blocking query, plus a millisecond for every ITEMS_PER_MS items. */
const WATCH_PAUSE_MS = 25;
const ITEMS_PER_MS = 20;
/** The shortest interval of queries that return the same index, as they do if they do not block. */
const UNCHANGED_INTERVAL_MS = 1000;
/** Limits a sweep to 160 reads a second. */
const SWEEP = { services: 32, intervalMs: 200 };

export const FILTERED =
  'Consul hides a part of its catalog (X-Consul-Results-Filtered-By-ACLs): give the token read on ' +
  'node_prefix "" and service_prefix ""';

/** One item of a watched list: its content, and the service or else the node that it affects. */
interface Item {
  readonly content: string;
  readonly service?: string;
  readonly node?: string;
}
type Listing = ReadonlyMap<string, Item>;

interface WatchedList {
  readonly path: string;
  readonly parse: (json: unknown) => Listing;
}

/** Consul always lists its servers, but returns 200 and an empty list if ACLs hide every node. */
export function requireNodes(json: unknown): readonly CatalogNode[] {
  const nodes = parseNodes(json);
  if (nodes.length > 0) return nodes;
  const remedy =
    'set CONSUL_HTTP_TOKEN or --from-token-file to a token with read on node_prefix "" and ' +
    'service_prefix ""';
  throw new ClientError(`Consul returned no nodes: ${remedy}`, {
    fate: 'final',
    status: 'PERMISSION_DENIED',
  });
}

export class Catalog {
  /** By name in lower case, because Consul's lookups ignore case. Omits the service `consul`. */
  readonly services = new Map<string, readonly CatalogInstance[]>();
  /** The services that Consul rejects a read of, with the error. They keep their instances. */
  readonly unreadable = new Map<string, string>();
  /** By name in lower case. */
  nodes: ReadonlyMap<string, CatalogNode> = new Map();
  nodeChecks: readonly CatalogCheck[] = [];
  /** The paths of the lists, and the labels of the services, whose last read ACLs have shortened. */
  readonly filtered = new Set<string>();
  /**
   * The blocking queries, for the caller to run after `load`. One ends if its index goes backwards,
   * as after a restore, and a new catalog must then be loaded.
   */
  readonly watches: ((signal: AbortSignal) => Promise<void>)[] = [];
  readonly #consul: ConsulClient;
  readonly #runtime: ClientRuntime;
  readonly #onChange: () => void;
  /** The services that are known to have changed. */
  readonly #changed = new Set<string>();
  readonly #changedNodes = new Set<string>();
  /**
   * The services that may have changed. catalog/services shows only names and tags, so a new port,
   * or a new instance without checks, changes nothing but its index.
   */
  readonly #sweep = new Set<string>();
  #sweptMs = Number.NEGATIVE_INFINITY;

  /** `onChange` is called when `refresh` has new work. */
  constructor(consul: ConsulClient, runtime: ClientRuntime, onChange: () => void) {
    this.#consul = consul;
    this.#runtime = runtime;
    this.#onChange = onChange;
  }

  get hasWork(): boolean {
    return this.#changed.size + this.#changedNodes.size + this.#sweep.size > 0;
  }

  /** Reads the whole catalog. Like the other methods, it rejects with a ClientError. */
  async load(signal: AbortSignal): Promise<void> {
    const nodes = (json: unknown): Listing => nodeListing(this.#setNodes(json));
    const lists: readonly WatchedList[] = [
      { path: 'catalog/services', parse: serviceListing },
      { path: 'catalog/nodes', parse: nodes },
      { path: 'health/state/any', parse: (json) => checkListing(this.#setChecks(json)) },
    ];
    for (const list of lists) {
      const { items, index } = await this.#get(
        list.path,
        `${list.path}?consistent`,
        list.parse,
        signal,
      );
      this.#markDifferences(new Map(), items);
      this.watches.push((stop) => this.#watch(list, items, index, stop));
    }
    await this.refresh(signal);
  }

  markChanged(service: string): void {
    this.#changed.add(service.toLowerCase());
  }

  /** Reads the changed services and a part of the sweep. Returns the names that it read. */
  async refresh(signal: AbortSignal): Promise<readonly string[]> {
    const results = new Map<string, readonly CatalogInstance[]>();
    await this.#read(this.#takeDue(), results, signal);
    const hasRemoval = [...results].some(
      ([name, { length }]) => length < (this.services.get(name)?.length ?? 0),
    );
    if (hasRemoval) await this.#read(await this.#unlisted(signal), results, signal);
    for (const [name, instances] of results) {
      if (instances.length === 0) this.services.delete(name);
      else this.services.set(name, instances);
    }
    return [...results.keys()];
  }

  #takeDue(): readonly string[] {
    const due = new Set(this.#changed);
    if (this.#changedNodes.size > 0) {
      for (const name of this.#servicesOn((node) => this.#changedNodes.has(node))) due.add(name);
    }
    this.#changed.clear();
    this.#changedNodes.clear();
    const nowMs = this.#runtime.now();
    if (this.#sweep.size > 0 && nowMs - this.#sweptMs >= SWEEP.intervalMs) {
      this.#sweptMs = nowMs;
      for (const name of [...this.#sweep].slice(0, SWEEP.services)) due.add(name);
    }
    for (const name of due) this.#sweep.delete(name);
    due.delete('consul');
    return [...due];
  }

  #servicesOn(isAffected: (node: string) => boolean): readonly string[] {
    return [...this.services]
      .filter(([, instances]) => instances.some(({ node }) => isAffected(node.name.toLowerCase())))
      .map(([name]) => name);
  }

  /**
   * The services that Consul no longer lists, or that are on such a node. A loss of permissions wakes
   * no blocking query, and would pass the removal guard if it were noticed one service at a time.
   */
  async #unlisted(signal: AbortSignal): Promise<readonly string[]> {
    const { items } = await this.#get(
      'catalog/services',
      'catalog/services?consistent',
      parseServices,
      signal,
    );
    await this.#get(
      'catalog/nodes',
      'catalog/nodes?consistent',
      (json) => this.#setNodes(json),
      signal,
    );
    const listed = new Set([...items.keys()].map((name) => name.toLowerCase()));
    const unlisted = [...this.services.keys()].filter((name) => !listed.has(name));
    return [...new Set([...unlisted, ...this.#servicesOn((node) => !this.nodes.has(node))])];
  }

  async #read(
    names: readonly string[],
    results: Map<string, readonly CatalogInstance[]>,
    signal: AbortSignal,
  ): Promise<void> {
    const unread = names.filter((name) => !results.has(name));
    const failure = await runBounded(unread, CONCURRENT_REQUESTS, async (name) => {
      const path = `health/service/${encodeURIComponent(name)}?consistent`;
      try {
        results.set(
          name,
          (await this.#get(serviceLabel(name), path, parseInstances, signal)).items,
        );
        this.unreadable.delete(name);
      } catch (error) {
        // Consul accepts names such as `a//b`, and then redirects a read of them.
        if (!(error instanceof ClientError) || error.status !== 'INVALID_ARGUMENT') throw error;
        this.unreadable.set(name, error.message);
        results.set(name, this.services.get(name) ?? []);
      }
    });
    if (failure !== undefined) throw failure;
  }

  async #watch(list: WatchedList, first: Listing, firstIndex: number, signal: AbortSignal) {
    let [listing, index] = [first, firstIndex];
    while (!signal.aborted) {
      const sentMs = this.#runtime.now();
      // The index 0 would not block.
      const path = `${list.path}?index=${Math.max(1, index)}&wait=${WAIT_S}s`;
      const next = await this.#get(list.path, path, list.parse, signal, WAIT_TIMEOUT_MS);
      if (next.index < index) return;
      this.#markDifferences(listing, next.items);
      const isUnchanged = next.index === index;
      if (list.parse === serviceListing && (!isUnchanged || index === 0)) {
        for (const name of next.items.keys()) this.#sweep.add(name.toLowerCase());
      }
      [listing, index] = [next.items, next.index];
      if (this.hasWork) this.#onChange();
      const remainingMs = isUnchanged ? sentMs + UNCHANGED_INTERVAL_MS - this.#runtime.now() : 0;
      const pauseMs = WATCH_PAUSE_MS + Math.floor(listing.size / ITEMS_PER_MS);
      await this.#runtime.sleep(Math.max(pauseMs, remainingMs), signal);
    }
  }

  #markDifferences(before: Listing, after: Listing): void {
    const mark = ({ service, node = '' }: Item): void => {
      if (service === undefined) this.#changedNodes.add(node.toLowerCase());
      else this.markChanged(service);
    };
    for (const [key, item] of after) if (before.get(key)?.content !== item.content) mark(item);
    for (const [key, item] of before) {
      if (after.get(key)?.content === item.content) continue;
      mark(item);
      this.unreadable.delete(item.service?.toLowerCase() ?? '');
    }
  }

  async #get<T>(
    subject: string,
    path: string,
    parse: (json: unknown) => T,
    signal: AbortSignal,
    timeoutMs?: number,
  ): Promise<Indexed<T>> {
    const response = await this.#consul.get(path, parse, signal, timeoutMs);
    if (response.isFiltered) this.filtered.add(subject);
    else if (this.filtered.delete(subject) && subject.includes('/')) {
      // A service that was deleted while it was hidden is in no list, so nothing else rereads it.
      for (const label of this.filtered) if (!label.includes('/')) this.markChanged(label);
    }
    return response;
  }

  #setChecks(json: unknown): readonly CatalogCheck[] {
    const checks = parseChecks(json);
    this.nodeChecks = checks.filter(({ serviceId }) => serviceId === '');
    return checks;
  }

  #setNodes(json: unknown): readonly CatalogNode[] {
    const nodes = requireNodes(json);
    this.nodes = new Map(nodes.map((node) => [node.name.toLowerCase(), node]));
    return nodes;
  }
}

const serviceListing = (json: unknown): Listing =>
  new Map(
    Array.from(parseServices(json), ([service, tags]) => [
      service,
      { content: JSON.stringify(tags.toSorted()), service },
    ]),
  );

const nodeListing = (nodes: readonly CatalogNode[]): Listing =>
  new Map(nodes.map((node) => [node.name, { content: JSON.stringify(node), node: node.name }]));

const checkListing = (checks: readonly CatalogCheck[]): Listing =>
  new Map(
    checks.map((check) => {
      const { node, id, serviceName } = check;
      const affected = serviceName === '' ? { node } : { service: serviceName };
      return [`${node}\n${id}`, { content: JSON.stringify(check), ...affected }];
    }),
  );
