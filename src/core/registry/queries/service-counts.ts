// Instance counts by service and status, for monitoring. The number of services is limited, so the
// ones without a healthy instance are selected first.
import type { Steps } from '../../../shared/scheduling/time-slicing.ts';
import { vacantAllocations } from '../state/virtual-addresses.ts';
import { countByStatus, findService, type ServiceEntry } from '../catalog/catalog.ts';
import { addressKey, type LastInstance, parseKey } from '../codec/record-codec.ts';
import type { ServicePosition } from '../catalog/contract.ts';
import { definedServices } from '../state/defined-services.ts';
import type { RegistryState } from '../state/registry-state.ts';
import { cursorFrom, insert, sortedList } from '../catalog/sorted-list.ts';
import type { Status } from '../instance/types.ts';

type State = Pick<RegistryState, 'catalog' | 'addresses' | 'definitions'>;

export type ServiceCount = ServicePosition & Readonly<Record<Status, number>>;

export type EmptyServiceCount = ServiceCount & Pick<EmptyService, 'lastInstance'>;

export interface ServiceCounts<Service = ServiceCount> {
  /** Each service at most once. */
  readonly services: readonly Service[];
  /** The number of services beyond the limit. */
  readonly omitted: number;
}

/** The number of services that one step visits. */
const STEP = 256;
const NO_INSTANCES = { starting: 0, healthy: 0, unhealthy: 0, draining: 0 };

/**
 * Selects up to `limit` services, in this order: those whose instances are all out of rotation, by
 * name; those without instances, most recently emptied first; the others, by name. The catalogue
 * may change between steps, so the result is not of a single revision. `isWanted` filters the services
 * that have instances.
 */
export function* countServices(
  state: State,
  limit: number,
  isWanted: (service: ServiceEntry) => boolean = () => true,
): Steps<ServiceCounts> {
  const down: ServiceCount[] = [];
  const up: ServiceCount[] = [];
  const selected = new Set<string>();
  let total = 0;
  for (
    let page = pageAfter(state, undefined);
    page.length > 0;
    page = pageAfter(state, page.at(-1))
  ) {
    for (const entry of page) {
      if (!isWanted(entry)) continue;
      total++;
      const group = inRotation(entry) === 0 ? down : up;
      if (group.length >= limit) continue;
      const service = countsByStatus(entry);
      group.push(service);
      selected.add(keyOf(service));
    }
    yield STEP;
  }
  // A service that lost its last instance after it was counted must not appear twice.
  const empty = yield* listEmptyServices(
    state,
    limit - down.length,
    (one) => !selected.has(keyOf(one)),
  );
  const services = down.concat(empty.services, up).slice(0, limit);
  return { services, omitted: total + empty.services.length + empty.omitted - services.length };
}

/** Selects up to `limit` of the wanted services without instances, most recently emptied first. */
export function* listEmptyServices(
  state: State,
  limit: number,
  isWanted: (service: ServicePosition) => boolean,
): Steps<ServiceCounts<EmptyServiceCount>> {
  const empty = sortedList<EmptyService>(({ order }) => order);
  const seen = new Set<string>();
  let visited = 0;
  for (const service of emptyServices(state)) {
    if (service !== undefined && !seen.has(service.key) && isWanted(countsOf(service))) {
      seen.add(service.key);
      insert(empty, service);
    }
    if (++visited % STEP === 0) yield STEP;
  }
  const services: EmptyServiceCount[] = [];
  const next = cursorFrom(empty, undefined, false);
  for (let service = next(); service !== undefined && services.length < limit; service = next()) {
    if (services.push(countsOf(service)) % STEP === 0) yield STEP;
  }
  return { services, omitted: empty.size - services.length };
}

function countsOf({ key, lastInstance }: EmptyService): EmptyServiceCount {
  const { scope: namespace, name: serviceName } = parseKey(key);
  return { namespace, serviceName, lastInstance, ...NO_INSTANCES };
}

const keyOf = ({ namespace, serviceName }: ServicePosition): string =>
  addressKey(namespace, serviceName);

/** A last resort is listed as healthy only so that callers use it. */
const inRotation = (entry: ServiceEntry): number =>
  countByStatus(entry, 'healthy') - entry.lastResorts;

export const isImpaired = (entry: ServiceEntry): boolean => inRotation(entry) < entry.total;

const countsByStatus = (entry: ServiceEntry): ServiceCount => ({
  namespace: entry.namespace,
  serviceName: entry.name,
  starting: countByStatus(entry, 'starting'),
  healthy: inRotation(entry),
  unhealthy: countByStatus(entry, 'unhealthy') + entry.lastResorts,
  draining: countByStatus(entry, 'draining'),
});

/** The next STEP services that have instances. */
function pageAfter({ catalog }: State, after: ServiceEntry | undefined): readonly ServiceEntry[] {
  const page: ServiceEntry[] = [];
  const nextNamespace = cursorFrom(catalog.sortedNamespaces, after?.namespace, false);
  for (let namespace = nextNamespace(); namespace !== undefined; namespace = nextNamespace()) {
    const afterName = namespace.name === after?.namespace ? after.name : undefined;
    const next = cursorFrom(namespace.sortedServices, afterName, true);
    for (let entry = next(); entry !== undefined; entry = next())
      if (page.push(entry) === STEP) return page;
  }
  return page;
}

interface EmptyService {
  readonly key: string;
  readonly lastInstance: LastInstance | undefined;
  /** Sorts by the revision at which the service became empty, descending, and then by name. */
  readonly order: string;
}

/**
 * Yields the services without instances that the replicated state still knows: by their virtual
 * address, which is retained for a day, or by their definition. Yields undefined for a definition
 * with instances and for a retired service, so that the caller can count the work.
 */
function* emptyServices(state: State): Generator<EmptyService | undefined> {
  for (const { key, emptyAt, lastInstance, isRetired } of vacantAllocations(state.addresses))
    yield isRetired ? undefined : emptyService(key, emptyAt, lastInstance);
  for (const { stored } of definedServices(state.definitions)) {
    const { namespace, name } = stored.definition;
    const isEmpty = findService(state.catalog, namespace, name) === undefined;
    yield isEmpty ? emptyService(addressKey(namespace, name), 0) : undefined;
  }
}

const emptyService = (key: string, emptyAt: number, lastInstance?: LastInstance): EmptyService => ({
  key,
  lastInstance,
  order: `${String(Number.MAX_SAFE_INTEGER - emptyAt).padStart(16, '0')}${key}`,
});
