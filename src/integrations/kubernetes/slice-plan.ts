// Import to Kubernetes: the writes that make a Service's EndpointSlices list its instances. No I/O.
import { createHash } from 'node:crypto';
import type { Backend, Backends } from './backend.ts';
import {
  type Endpoint,
  MANAGED_BY_LABEL,
  MANAGER,
  MIRROR_LABEL,
  type Port,
  PORT_LABEL,
  type Service,
  SERVICE_NAME_LABEL,
  type Slice,
  type SliceContent,
  STATE_RANK,
} from './objects.ts';

export interface SliceWrite {
  readonly action: 'add' | 'update' | 'remove';
  readonly name: string;
  /** Has no endpoints for a removal. */
  readonly content: SliceContent;
  /** The write makes an endpoint ready. */
  readonly adds: boolean;
  /** The write takes a ready endpoint out of rotation. */
  readonly withdraws: boolean;
}

export interface SlicePlan {
  /** Additions come first, so that a replacement never empties a Service. */
  readonly writes: readonly SliceWrite[];
  /** Why instances are left out. */
  readonly problems: readonly string[];
}

/** The endpoints that can share a slice: those with one address family and equal ports. */
interface Group {
  readonly addressType: string;
  readonly ports: readonly Port[];
  /** By address. */
  readonly endpoints: Map<string, Endpoint>;
}

/** The default of Kubernetes' own controller. */
const MAX_ENDPOINTS = 100;
const HASH_DIGITS = 10;

/**
 * `actual` are the slices of the mirror `name`. Without a Service, all of them are removed. The
 * addresses in `held` stay in their slices although no instance has them.
 */
export function planSlices(
  name: string,
  service: Service | undefined,
  backends: Backends,
  actual: ReadonlyMap<string, Slice>,
  held: ReadonlySet<string> = new Set(),
): SlicePlan {
  const problems: string[] = [];
  const desired = new Map<string, SliceContent>();
  if (service?.type === 'ExternalName') problems.push('an ExternalName Service has no endpoints');
  else if (service !== undefined) {
    const groups = [...groupsOf(service, backends, problems)];
    problems.push(...unservedPorts(service, groups));
    for (const group of groups) {
      const { addressType, ports } = group;
      for (const [slice, endpoints] of distribute(
        group,
        prefixOf(name, service, group),
        actual,
        held,
      )) {
        if (endpoints.length > 0) desired.set(slice, { addressType, ports, endpoints });
      }
    }
  }
  for (const slice of held.size > 0 ? actual.values() : []) {
    const endpoints = slice.endpoints.filter(({ address }) => held.has(address));
    if (endpoints.length > 0 && !desired.has(slice.name))
      desired.set(slice.name, { ...slice, endpoints });
  }
  const writes: SliceWrite[] = [];
  for (const slice of new Set([...desired.keys(), ...actual.keys()])) {
    const write = writeOf(slice, actual.get(slice), desired.get(slice));
    if (write !== undefined) writes.push(write);
  }
  return { writes: writes.toSorted((a, b) => Number(b.adds) - Number(a.adds)), problems };
}

/** Ports match by name. The only port, or the one that PORT_LABEL names, gets the main port. */
function portByName({ ports, labels }: Service, name: string, backend: Backend): number {
  if (Object.hasOwn(backend.ports, name)) return backend.ports[name] ?? 0;
  return ports.length === 1 || labels[PORT_LABEL] === name ? backend.port : 0;
}

/** The instance's port for a port of the Service, or 0. */
function targetPort(service: Service, name: string, backend: Backend): number {
  const named = portByName(service, name, backend);
  if (named > 0) return named;
  const target = service.targets.get(name) ?? 0;
  // Ports with one target, such as 53/UDP and 53/TCP, lead to the same port of the instance.
  const twins = service.ports.filter((one) => service.targets.get(one.name) === target);
  const shared = twins.map((one) => portByName(service, one.name, backend)).find(Boolean);
  if (shared !== undefined) return shared;
  if (typeof target === 'string') {
    if (Object.hasOwn(backend.ports, target)) return backend.ports[target] ?? 0;
  } else if (target === backend.port || Object.values(backend.ports).includes(target))
    return target;
  return twins.length === service.ports.length ? backend.port : 0;
}

function unservedPorts(service: Service, groups: readonly Group[]): readonly string[] {
  if (groups.length === 0) return [];
  const served = new Set(groups.flatMap(({ ports }) => ports.map(({ name }) => name)));
  const remedy = `set its targetPort to a port of the instances, or set the label ${PORT_LABEL}`;
  return service.ports
    .filter(({ name }) => !served.has(name))
    .map(({ name }) => `no instance has the port ${name}: ${remedy}`);
}

function groupsOf(service: Service, backends: Backends, problems: string[]): Iterable<Group> {
  const groups = new Map<string, Group>();
  let previous: { readonly backend: Backend; readonly group: Group } | undefined;
  for (const [id, backend] of backends) {
    const { address, problem } = backend;
    // Hot path: every change visits all instances, and most are in one group.
    if (previous !== undefined && problem === '' && isAlike(service, previous.backend, backend)) {
      addEndpoint(previous.group, backend);
      continue;
    }
    const numbers = service.ports.map(({ name }) => targetPort(service, name, backend));
    // A headless Service needs no ports.
    if (problem !== '' || (numbers.length > 0 && numbers.every((port) => port === 0))) {
      const remedy = `name its ports as the Service does, or set the label ${PORT_LABEL}`;
      problems.push(`${id}: ${problem || `it has none of the Service's ports: ${remedy}`}`);
      continue;
    }
    const addressType = address.includes(':') ? 'IPv6' : 'IPv4';
    if (!service.ipFamilies.includes(addressType)) {
      problems.push(`${id}: the Service has no ${addressType} address: check its ipFamilies`);
      continue;
    }
    const key = `${addressType} ${numbers.join(' ')}`;
    let group = groups.get(key);
    if (group === undefined) {
      const ports = service.ports.map((one, at) => ({ ...one, port: numbers[at] ?? 0 }));
      group = { addressType, ports: ports.filter(({ port }) => port > 0), endpoints: new Map() };
      groups.set(key, group);
    }
    addEndpoint(group, backend);
    previous = { backend, group };
  }
  return groups.values();
}

function isAlike(service: Service, a: Backend, b: Backend): boolean {
  for (const { name } of service.ports) {
    if (targetPort(service, name, a) !== targetPort(service, name, b)) return false;
  }
  return a.address.includes(':') === b.address.includes(':');
}

/** Of several instances with one address, the most available one counts. */
function addEndpoint({ endpoints }: Group, backend: Backend): void {
  const { address, state, zone } = backend;
  const other = endpoints.get(address);
  const order = other && (STATE_RANK[state] - STATE_RANK[other.state] || compare(zone, other.zone));
  if (order === undefined || order < 0) endpoints.set(address, backend);
}

const compare = (a: string, b: string): number => (a < b ? -1 : Number(a > b));

/**
 * The start of the names of a group's slices. A retry after a lost response therefore writes the
 * same slice, and a Service that was created again gets new ones. Must not change between versions.
 */
function prefixOf(mirror: string, { name, uid }: Service, { addressType, ports }: Group): string {
  const identity = [mirror, uid, addressType, portsText(ports)].join(' ');
  const hash = createHash('sha256').update(identity).digest('hex').slice(0, HASH_DIGITS);
  return `${name}-${MANAGER}-${hash}-`;
}

const portsText = (ports: readonly Port[]): string =>
  ports
    .map(({ name, protocol, port }) => `${name}/${protocol}/${port}`)
    .toSorted()
    .join(',');

/**
 * Consumes the group's endpoints. An endpoint stays in its slice, because a move takes two writes
 * and could be seen halfway.
 */
function distribute(
  group: Group,
  prefix: string,
  actual: ReadonlyMap<string, Slice>,
  held: ReadonlySet<string>,
): ReadonlyMap<string, readonly Endpoint[]> {
  const unplaced = group.endpoints;
  const slices = new Map<string, Endpoint[]>();
  for (const name of [...actual.keys()].filter((one) => one.startsWith(prefix)).toSorted()) {
    const kept: Endpoint[] = [];
    for (const listed of actual.get(name)?.endpoints ?? []) {
      const { address } = listed;
      const endpoint = held.has(address) ? listed : unplaced.get(address);
      if (endpoint !== undefined) kept.push(endpoint);
      unplaced.delete(address);
    }
    slices.set(name, kept);
  }
  const remaining = [...unplaced.values()];
  for (const kept of slices.values()) {
    kept.push(...remaining.splice(0, MAX_ENDPOINTS - kept.length));
  }
  for (let number = 0; remaining.length > 0; number++) {
    slices.getOrInsertComputed(prefix + number, () => remaining.splice(0, MAX_ENDPOINTS));
  }
  return slices;
}

export const isSameContent = (a: SliceContent, b: SliceContent): boolean =>
  portsText(a.ports) === portsText(b.ports) &&
  a.endpoints.length === b.endpoints.length &&
  a.endpoints.every(({ address, state, zone }, at) => {
    const other = b.endpoints[at];
    return address === other?.address && state === other.state && zone === other.zone;
  });

const readyIn = (slice: SliceContent | undefined): ReadonlySet<string> =>
  new Set(slice?.endpoints.flatMap(({ address, state }) => (state === 'ready' ? [address] : [])));

function writeOf(
  name: string,
  actual: SliceContent | undefined,
  desired: SliceContent | undefined,
): SliceWrite | undefined {
  if (actual !== undefined && desired !== undefined && isSameContent(actual, desired))
    return undefined;
  const [before, after] = [readyIn(actual), readyIn(desired)];
  return {
    action: desired === undefined ? 'remove' : actual === undefined ? 'add' : 'update',
    name,
    content: desired ?? { addressType: '', ports: [], endpoints: [] },
    adds: !after.isSubsetOf(before),
    withdraws: !before.isSubsetOf(after),
  };
}

/** The object for server-side apply. Kubernetes deletes it with the Service, which is its owner. */
export function sliceManifest(mirror: string, service: Service, write: SliceWrite): object {
  const { addressType, ports, endpoints } = write.content;
  return {
    apiVersion: 'discovery.k8s.io/v1',
    kind: 'EndpointSlice',
    metadata: {
      namespace: service.namespace,
      name: write.name,
      labels: {
        [SERVICE_NAME_LABEL]: service.name,
        [MANAGED_BY_LABEL]: MANAGER,
        [MIRROR_LABEL]: mirror,
      },
      ownerReferences: [
        { apiVersion: 'v1', kind: 'Service', name: service.name, uid: service.uid },
      ],
    },
    addressType,
    ports,
    endpoints: endpoints.map(({ address, state, zone }) => ({
      addresses: [address],
      // kube-proxy falls back to terminating endpoints that are serving, even after their drain.
      conditions: {
        ready: state === 'ready',
        serving: state === 'ready',
        terminating: state === 'terminating',
      },
      ...(zone !== '' && { zone }),
    })),
  };
}
