// Export to Rollcall: merges the EndpointSlices of each Service into one record for each pod.
import type { ClientRuntime } from '../../client/index.ts';
import { DATACENTER_KEY } from '../../model/mirror-status.ts';
import { isSelected, type ServicePattern } from '../service-pattern.ts';
import type { SkippedItems } from '../skipped-items.ts';
import type { SourceRecord, SourceSink } from '../source.ts';
import {
  type Endpoint,
  keyOf,
  MANAGED_BY_LABEL,
  PORT_LABEL,
  SERVICE_NAME_LABEL,
  type Slice,
  STATE_RANK,
} from './objects.ts';
import type { Store } from './reflector.ts';
import { DEFAULT_WEIGHT } from '../../model/instance/defaults.ts';

export interface PodExporterOptions {
  readonly sink: Pick<SourceSink, 'beginSnapshot' | 'put' | 'remove' | 'endSnapshot'>;
  readonly skipped: SkippedItems;
  readonly only: readonly ServicePattern[];
  readonly runtime: Pick<ClientRuntime, 'now'>;
}

interface IndexedSlice {
  readonly slice: Slice;
  /** By the name of the pod, or else by address. */
  readonly endpoints: ReadonlyMap<string, Endpoint>;
}

interface ServiceSlices {
  readonly namespace: string;
  readonly name: string;
  readonly slices: Map<string, IndexedSlice>;
  /** The default main port of the delivered records. */
  firstPort?: string | undefined;
}

interface Listing {
  readonly slice: Slice;
  readonly endpoint: Endpoint;
}

/**
 * When the ports of a Service change, the controller redistributes its pods with one write for each
 * slice. A pod that is in no slice in between, or lacks the main port, keeps its record this long.
 */
const REDISTRIBUTION_MS = 2000;
const ADDRESS_TYPES = ['IPv4', 'IPv6', 'FQDN'];
const LIFECYCLES = { ready: 'SERVING', notReady: 'STARTING', terminating: 'DRAINING' } as const;
/** The labels that the controller adds to those of the Service, and Rollcall's reserved key. */
const OMITTED_LABELS = new Set([
  SERVICE_NAME_LABEL,
  MANAGED_BY_LABEL,
  'service.kubernetes.io/headless',
  DATACENTER_KEY,
]);

export class PodExporter implements Store<Slice> {
  readonly #options: PodExporterOptions;
  readonly #services = new Map<string, ServiceSlices>();
  /** The service of each slice, because the label that names it can change. */
  readonly #owners = new Map<string, ServiceSlices>();
  /** The services whose ports have just changed, with the pods whose removal waits. */
  readonly #redistributing = new Map<ServiceSlices, { untilMs: number; pods: Set<string> }>();
  /** The groups of SkippedItems that have a problem. */
  readonly #problemGroups = new Set<string>();

  constructor(options: PodExporterOptions) {
    this.#options = options;
  }

  replace(slices: readonly Slice[]): void {
    const { sink, skipped } = this.#options;
    const earlierGroups = [...this.#problemGroups];
    for (const one of [this.#services, this.#owners, this.#redistributing, this.#problemGroups]) {
      one.clear();
    }
    for (const slice of slices) this.#add(slice);
    sink.beginSnapshot();
    for (const service of this.#services.values()) {
      this.#deliver(service, podsOf(...service.slices.values()));
    }
    for (const group of earlierGroups)
      if (!this.#problemGroups.has(group)) skipped.replace(group, []);
    sink.endSnapshot();
  }

  put(slice: Slice): void {
    this.#change(slice, true);
  }

  remove(slice: Slice): void {
    this.#change(slice, false);
  }

  /** Delivers the removals that have waited long enough. Call it regularly. */
  flush(): void {
    for (const [service, { untilMs, pods }] of this.#redistributing) {
      if (untilMs > this.#options.runtime.now()) continue;
      this.#redistributing.delete(service);
      this.#deliver(service, pods);
    }
  }

  #change(slice: Slice, exists: boolean): void {
    const key = keyOf(slice.namespace, slice.name);
    const earlier = this.#owners.get(key);
    const before = earlier?.slices.get(slice.name);
    earlier?.slices.delete(slice.name);
    this.#owners.delete(key);
    const service = exists ? this.#add(slice) : undefined;
    if (service !== undefined) {
      if (
        before !== undefined &&
        JSON.stringify(before.slice.ports) !== JSON.stringify(slice.ports)
      ) {
        this.#delayRemovals(service);
      }
      this.#deliver(service, podsOf(service.slices.get(slice.name), before));
    }
    if (earlier !== undefined && earlier !== service) this.#deliver(earlier, podsOf(before));
  }

  #delayRemovals(service: ServiceSlices): void {
    const pods = this.#redistributing.get(service)?.pods ?? new Set();
    const untilMs = this.#options.runtime.now() + REDISTRIBUTION_MS;
    this.#redistributing.set(service, { untilMs, pods });
  }

  #add(slice: Slice): ServiceSlices | undefined {
    const { namespace, service: name } = slice;
    if (name === '' || !isSelected(this.#options.only, namespace, name)) return undefined;
    const key = keyOf(namespace, name);
    const service: ServiceSlices = this.#services.get(key) ?? {
      namespace,
      name,
      slices: new Map(),
    };
    const endpoints = new Map<string, Endpoint>();
    for (const endpoint of slice.endpoints) {
      const pod = endpoint.pod ?? endpoint.address;
      const other = endpoints.get(pod);
      if (!other || STATE_RANK[endpoint.state] < STATE_RANK[other.state])
        endpoints.set(pod, endpoint);
    }
    service.slices.set(slice.name, { slice, endpoints });
    this.#services.set(key, service);
    this.#owners.set(keyOf(namespace, slice.name), service);
    return service;
  }

  #deliver(service: ServiceSlices, changed: ReadonlySet<string>): void {
    const { sink } = this.#options;
    const { namespace, name, slices } = service;
    const [before, firstPort] = [service.firstPort, firstPortOf(service)];
    service.firstPort = firstPort;
    const hasNewPort = before !== undefined && firstPort !== undefined && before !== firstPort;
    if (hasNewPort) this.#delayRemovals(service);
    const pods = hasNewPort ? new Set([...changed, ...podsOf(...slices.values())]) : changed;
    const waiting = this.#redistributing.get(service)?.pods;
    for (const pod of pods) {
      const id = `${name}:${pod}`;
      const listings: Listing[] = [];
      for (const { slice, endpoints } of slices.values()) {
        const endpoint = endpoints.get(pod);
        if (endpoint !== undefined) listings.push({ slice, endpoint });
      }
      const record = recordOf(id, listings, firstPort);
      if (typeof record === 'object') sink.put(record);
      else if (waiting !== undefined) waiting.add(pod);
      else sink.remove(namespace, id);
      const problem = typeof record === 'string' && waiting === undefined ? record : '';
      this.#report(`export of ${keyOf(namespace, id)}`, problem);
    }
    if (slices.size === 0 && waiting === undefined) this.#services.delete(keyOf(namespace, name));
  }

  #report(group: string, problem: string): void {
    if (problem !== '') this.#problemGroups.add(group);
    else if (!this.#problemGroups.delete(group)) return;
    this.#options.skipped.replace(group, problem === '' ? [] : [`${group}: ${problem}`]);
  }
}

const podsOf = (...slices: readonly (IndexedSlice | undefined)[]): ReadonlySet<string> =>
  new Set(slices.flatMap((one) => [...(one?.endpoints.keys() ?? [])]));

/** Over all slices, because a pod that lacks a named target port is in a slice without it. */
const firstPortOf = ({ slices }: ServiceSlices): string | undefined =>
  [...slices.values()]
    .flatMap(({ slice, endpoints }) => (endpoints.size > 0 ? slice.ports : []))
    .map(({ name }) => name)
    .toSorted()[0];

/** The name of the slice comes last, so that the order of events has no effect. */
const byPreference = (a: Listing, b: Listing): number =>
  ADDRESS_TYPES.indexOf(a.slice.addressType) - ADDRESS_TYPES.indexOf(b.slice.addressType) ||
  STATE_RANK[a.endpoint.state] - STATE_RANK[b.endpoint.state] ||
  (a.slice.name < b.slice.name ? -1 : 1);

/** The record of one pod, or why it can have none. Undefined if no slice lists the pod. */
function recordOf(
  id: string,
  listings: readonly Listing[],
  firstPort: string | undefined,
): SourceRecord | string | undefined {
  const sorted = listings.toSorted(byPreference);
  if (sorted[0] === undefined) return undefined;
  const { slice, endpoint } = sorted[0];
  // Slices may list different ports of one address. The preferred slice comes last and wins.
  const ports = new Map(
    sorted
      .filter((one) => one.endpoint.address === endpoint.address)
      .toReversed()
      .flatMap((one) => one.slice.ports.map(({ name, port }) => [name, port] as const)),
  );
  const mainName = slice.labels[PORT_LABEL] || firstPort;
  if (mainName === undefined) return 'it has no port: add one to the Service';
  const port = ports.get(mainName);
  if (port === undefined) return `it has no port named ${mainName}: check the label ${PORT_LABEL}`;
  ports.delete('');
  const labels = Object.entries(slice.labels).filter(
    ([key]) => !OMITTED_LABELS.has(key) && !key.startsWith('rollcall/'),
  );
  const fields = {
    service_name: slice.service,
    host: endpoint.address,
    port,
    ports: Object.fromEntries(ports),
    metadata: Object.fromEntries(labels),
    zone: endpoint.zone,
    tags: [],
    version: '',
    region: '',
    weight: DEFAULT_WEIGHT,
  };
  return { namespace: slice.namespace, id, lifecycle: LIFECYCLES[endpoint.state], fields };
}
