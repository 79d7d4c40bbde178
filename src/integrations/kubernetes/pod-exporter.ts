// Export to Rollcall: merges the EndpointSlices of each Service into one record for each pod.
import type { ClientRuntime } from '../../client/index.ts';
import { DATACENTER_KEY, SUBSET_KEY } from '../../shared/model/mirror/mirror-status.ts';
import { isSelected, type ServicePattern } from '../mirror/service-pattern.ts';
import type { SkippedItems } from '../mirror/skipped-items.ts';
import type { SourceRecord, SourceSink } from '../mirror/source.ts';
import { recordLimitSpecs } from '../../shared/model/instance/record-limits.ts';
import { ObjectCache } from './object-cache.ts';
import {
  type Endpoint,
  EXPORT_LABEL,
  keyOf,
  type KubernetesObject,
  MANAGED_BY_LABEL,
  PORT_LABEL,
  type Service,
  SERVICE_NAME_LABEL,
  type Slice,
  STATE_RANK,
} from './objects.ts';
import type { Store } from './reflector.ts';
import { DEFAULT_WEIGHT } from '../../shared/model/instance/defaults.ts';

export interface PodExporterOptions {
  readonly sink: Pick<SourceSink, 'beginSnapshot' | 'put' | 'remove' | 'endSnapshot'>;
  readonly skipped: SkippedItems;
  readonly only: readonly ServicePattern[];
  readonly runtime: Pick<ClientRuntime, 'now'>;
  /** Adds the labels of each pod to its record. Default: false. */
  readonly podLabels?: boolean;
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
  /** The labels that exceed the limits of metadata, by pod. */
  readonly omitted: Map<string, readonly string[]>;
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
const CONTROLLER = 'endpointslice-controller.k8s.io';
const MAX_KEY_BYTES = recordLimitSpecs.metadataKeyBytes.max;
/** One pair names the mirror. */
const MAX_LABELS = recordLimitSpecs.metadataPairs.max - 1;
const ADDRESS_TYPES = ['IPv4', 'IPv6', 'FQDN'];
const LIFECYCLES = { ready: 'SERVING', notReady: 'STARTING', terminating: 'DRAINING' } as const;
/** The labels that the controller adds to those of the Service, and Rollcall's reserved keys. */
const OMITTED_LABELS = new Set([
  SERVICE_NAME_LABEL,
  MANAGED_BY_LABEL,
  'service.kubernetes.io/headless',
  DATACENTER_KEY,
  SUBSET_KEY,
]);

export class PodExporter implements Store<Slice> {
  /** The labelled Services. Their slices do not keep the order of the ports. */
  readonly labelled = new ObjectCache<Service>(
    () => this.#deliverSnapshot(),
    ({ namespace, name }) => {
      const service = this.#serviceOf(namespace, name);
      if (service !== undefined) this.#deliver(service, podsOf(...service.slices.values()));
    },
  );
  readonly pods = new ObjectCache<KubernetesObject>(
    () => this.#deliverSnapshot(),
    ({ namespace, name }) => {
      for (const service of this.#services.values()) {
        if (service.namespace === namespace && listingsOf(service, name).length > 0) {
          this.#deliver(service, new Set([name]));
        }
      }
    },
  );
  readonly #options: PodExporterOptions;
  readonly #services = new Map<string, ServiceSlices>();
  /** The service of each slice, because the label that names it can change. */
  readonly #owners = new Map<string, ServiceSlices>();
  /** The services whose ports have just changed, with the pods whose removal waits. */
  readonly #redistributing = new Map<ServiceSlices, { untilMs: number; pods: Set<string> }>();
  /** The groups of SkippedItems that have a problem. */
  readonly #problemGroups = new Set<string>();
  #hasSlices = false;

  constructor(options: PodExporterOptions) {
    this.#options = options;
  }

  /** Nothing is delivered until every collection has been listed. */
  get #isLoaded(): boolean {
    const hasPods = this.#options.podLabels !== true || this.pods.isLoaded;
    return this.#hasSlices && this.labelled.isLoaded && hasPods;
  }

  replace(slices: readonly Slice[]): void {
    this.#services.clear();
    this.#owners.clear();
    for (const slice of slices) this.#add(slice);
    this.#hasSlices = true;
    this.#deliverSnapshot();
  }

  #deliverSnapshot(): void {
    if (!this.#isLoaded) return;
    const { sink, skipped } = this.#options;
    const earlierGroups = [...this.#problemGroups];
    this.#redistributing.clear();
    this.#problemGroups.clear();
    for (const { namespace, name } of this.labelled.values()) this.#serviceOf(namespace, name);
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

  #serviceOf(namespace: string, name: string): ServiceSlices | undefined {
    if (name === '' || !isSelected(this.#options.only, namespace, name)) return undefined;
    const key = keyOf(namespace, name);
    const service: ServiceSlices = this.#services.get(key) ?? {
      namespace,
      name,
      slices: new Map(),
      omitted: new Map(),
    };
    this.#services.set(key, service);
    return service;
  }

  #add(slice: Slice): ServiceSlices | undefined {
    const { namespace } = slice;
    const service = this.#serviceOf(namespace, slice.service);
    if (service === undefined) return undefined;
    const endpoints = new Map<string, Endpoint>();
    for (const endpoint of slice.endpoints) {
      const pod = endpoint.pod ?? endpoint.address;
      const other = endpoints.get(pod);
      if (!other || STATE_RANK[endpoint.state] < STATE_RANK[other.state])
        endpoints.set(pod, endpoint);
    }
    service.slices.set(slice.name, { slice, endpoints });
    this.#owners.set(keyOf(namespace, slice.name), service);
    return service;
  }

  #deliver(service: ServiceSlices, changed: ReadonlySet<string>): void {
    if (!this.#isLoaded) return;
    const { sink, podLabels = false } = this.#options;
    const { namespace, name, slices, omitted } = service;
    const spec = this.labelled.get(namespace, name);
    const [before, firstPort] = [service.firstPort, firstPortOf(service, spec)];
    service.firstPort = firstPort;
    const hasNewPort = before !== undefined && firstPort !== undefined && before !== firstPort;
    if (hasNewPort) this.#delayRemovals(service);
    const pods = hasNewPort ? new Set([...changed, ...podsOf(...slices.values())]) : changed;
    const waiting = this.#redistributing.get(service)?.pods;
    for (const pod of pods) {
      const id = `${name}:${pod}`;
      const labels = this.pods.get(namespace, pod)?.labels;
      // A slice can overtake its Service or pod, and the record would get a wrong port or version.
      const isKnown = spec !== undefined && (!podLabels || labels !== undefined);
      const listings = listingsOf(service, pod).filter(
        ({ slice }) => isKnown || slice.labels[MANAGED_BY_LABEL] !== CONTROLLER,
      );
      const record = recordOf(id, listings, firstPort, labels);
      if (typeof record === 'object' && record.omitted.length > 0) omitted.set(pod, record.omitted);
      else omitted.delete(pod);
      if (typeof record === 'object') sink.put(record);
      else if (waiting !== undefined) waiting.add(pod);
      else sink.remove(namespace, id);
      const problem = typeof record === 'string' && waiting === undefined ? record : '';
      this.#report(`export of ${keyOf(namespace, id)}`, problem);
    }
    this.#report(`export of ${keyOf(namespace, name)}`, problemOf(service, spec));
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

function listingsOf({ slices }: ServiceSlices, pod: string): readonly Listing[] {
  const listings: Listing[] = [];
  for (const { slice, endpoints } of slices.values()) {
    const endpoint = endpoints.get(pod);
    if (endpoint !== undefined) listings.push({ slice, endpoint });
  }
  return listings;
}

/**
 * The first TCP port, or else the first port. Without a labelled Service, the slice with the most
 * ports decides, because a pod that lacks a named target port is in a slice without it.
 */
function firstPortOf({ slices }: ServiceSlices, spec: Service | undefined): string | undefined {
  const listed = [...slices.values()]
    .flatMap(({ slice, endpoints }) => (endpoints.size > 0 ? [slice] : []))
    .toSorted((a, b) => b.ports.length - a.ports.length || (a.name < b.name ? -1 : 1))
    .flatMap((slice) => slice.ports);
  // Slices that a user writes need not name their ports as the Service does.
  const applies = spec?.ports.some(({ name }) => listed.some((one) => one.name === name));
  const ports = spec !== undefined && applies ? spec.ports : listed;
  return (ports.find(({ protocol }) => protocol === 'TCP') ?? ports[0])?.name;
}

/** What is left out of a Service as a whole, or ''. */
function problemOf({ slices, omitted }: ServiceSlices, spec: Service | undefined): string {
  if (slices.size === 0 && spec?.type === 'ExternalName') {
    return 'an ExternalName Service has no endpoints: register its host as an instance';
  }
  if (slices.size === 0 && spec?.hasSelector === false) {
    return `it has no selector: label its Endpoints or EndpointSlices ${EXPORT_LABEL}=true too`;
  }
  if (omitted.size === 0) return '';
  const keys = [...new Set([...omitted.values()].flat())].toSorted().join(', ');
  return `omitted labels, limit ${MAX_LABELS} with keys of ${MAX_KEY_BYTES} bytes: ${keys}`;
}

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
  podLabels: KubernetesObject['labels'] = {},
): (SourceRecord & { readonly omitted: readonly string[] }) | string | undefined {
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
  // An unnamed port is the only port of its slice.
  const mainName = slice.labels[PORT_LABEL] || (ports.has('') ? '' : firstPort);
  if (mainName === undefined) return 'it has no port: add one to the Service';
  const port = ports.get(mainName);
  if (port === undefined) return `it has no port named ${mainName}: check the label ${PORT_LABEL}`;
  ports.delete('');
  const labels = Object.entries({ ...slice.labels, ...podLabels }).filter(
    ([key]) => !OMITTED_LABELS.has(key) && !key.startsWith('rollcall/'),
  );
  // The keys of labels are ASCII.
  const metadata = Object.fromEntries(
    labels.filter(([key]) => key.length <= MAX_KEY_BYTES).slice(0, MAX_LABELS),
  );
  const omitted = labels.map(([key]) => key).filter((key) => !Object.hasOwn(metadata, key));
  const fields = {
    service_name: slice.service,
    host: endpoint.address,
    port,
    ports: Object.fromEntries(ports),
    metadata,
    zone: endpoint.zone,
    tags: [],
    version: podLabels['version'] ?? podLabels['app.kubernetes.io/version'] ?? '',
    region: '',
    weight: DEFAULT_WEIGHT,
  };
  return { namespace: slice.namespace, id, lifecycle: LIFECYCLES[endpoint.state], fields, omitted };
}
