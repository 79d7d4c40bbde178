// Finds the instances that a selector matches. A node searches the namespace in time slices before
// it proposes a command, so that `apply` examines only the result and the records written since.
import { roundRobin } from '../state/round-robin.ts';
import { runSteps, type Steps } from '../../../shared/scheduling/time-slicing.ts';
import { copyId } from '../../../shared/model/routing/copy-id.ts';
import {
  type Catalog,
  findInstance,
  findService,
  type InstanceEntry,
  type ServiceEntry,
} from '../catalog/catalog.ts';
import { buildIndex, candidatesOf, lookupsOf } from '../catalog/field-index.ts';
import type { RegistryState } from '../state/registry-state.ts';
import { STATUSES } from '../model/selector.ts';
import { cursorFrom, type SortedList } from '../catalog/sorted-list.ts';
import { compareListed } from '../catalog/traversal.ts';
import { ownStatus } from '../instance/status.ts';
import { type Scan, type Definition, selects, subsetOf } from '../model/definition.ts';
import { MAX_SMALL_SERVICE } from './cohorts.ts';

/** Changing this requires a new command level. */
export const MAX_SCAN_IDS = 1000;
export const INSTANCES_PER_STEP = 256;

export const lacksCopy = (
  catalog: Catalog,
  { namespace, name }: Definition,
  { record }: InstanceEntry,
): boolean => findInstance(catalog, namespace, copyId(record.instanceId, name)) === undefined;

/**
 * The catalogue may change between steps. A record that the scan misses for that reason has a later
 * revision, so `apply` examines it. Healthy instances come first, from each subset in turn.
 */
export function* scanNamespace(
  { catalog, revision }: RegistryState,
  definition: Definition,
  {
    onlyMissing = false,
    limit = MAX_SCAN_IDS + 1,
  }: { readonly onlyMissing?: boolean; readonly limit?: number | undefined },
): Steps<Scan> {
  const healthy = Array.from({ length: definition.split.length + 1 }, (): string[] => []);
  const others: string[] = [];
  for (const page of yield* candidatePages(catalog, definition)) {
    for (const entry of page) {
      const { record } = entry;
      if (!selects(definition, record) || (onlyMissing && !lacksCopy(catalog, definition, entry)))
        continue;
      const ids = ownStatus(record) === 'healthy' ? healthy[subsetOf(definition, record)] : others;
      if (ids !== undefined && ids.length < limit) ids.push(record.instanceId);
    }
    yield page.length;
  }
  return { revision, instanceIds: [...roundRobin<string>(healthy), ...others].slice(0, limit) };
}

/** A superset of the matches: from an index if a condition is rare, and else whole services. */
function* candidatePages(
  catalog: Catalog,
  { namespace: name, selector }: Definition,
): Steps<Iterable<readonly InstanceEntry[]>> {
  const namespace = catalog.namespaces.get(name);
  if (selector === undefined || namespace === undefined) return [];
  // The author of a selector with services may not be allowed to read the others.
  for (const lookup of selector.services.length === 0 ? lookupsOf(selector) : []) {
    yield* buildIndex(namespace, lookup.dimension);
    const entries = candidatesOf(namespace, lookup);
    if (entries !== undefined)
      return [entries.toSorted((one, other) => compareListed(one.record, other.record))];
  }
  return pagesOf(
    servicesOf(catalog, name, selector.services).flatMap(({ byStatus }) => [...byStatus.values()]),
  );
}

/** The lists of a service, in the same order on all nodes. */
export const listsOf = (service: ServiceEntry | undefined): readonly SortedList<InstanceEntry>[] =>
  STATUSES.flatMap((status) => service?.byStatus.get(status) ?? []);

/** The lists may change between pages. */
export function* pagesOf(
  lists: readonly SortedList<InstanceEntry>[],
): Generator<readonly InstanceEntry[]> {
  let page: InstanceEntry[] = [];
  for (const list of lists) {
    let next = cursorFrom(list, undefined, false);
    for (let entry = next(); entry !== undefined; entry = next()) {
      if (page.push(entry) < INSTANCES_PER_STEP) continue;
      yield page;
      page = [];
      next = cursorFrom(list, entry.record.instanceId, true);
    }
  }
  yield page;
}

/** The named services, or all without names, except those that have only copies. */
function servicesOf(
  catalog: Catalog,
  namespace: string,
  names: readonly string[],
): readonly ServiceEntry[] {
  const services =
    names.length > 0
      ? names.flatMap((name) => findService(catalog, namespace, name) ?? [])
      : [...(catalog.namespaces.get(namespace)?.registeredServices ?? [])];
  return services.filter(({ total, copies }) => total > copies);
}

/** The services that have changed after the revision, in the same order on all nodes. */
export function changedServices(
  catalog: Catalog,
  namespace: string,
  names: readonly string[],
  after: number,
): readonly ServiceEntry[] {
  return servicesOf(catalog, namespace, names)
    .filter(({ revision }) => revision > after)
    .toSorted((one, other) => (one.name < other.name ? -1 : 1));
}

/** The instances that the selector matches now, among those scanned and those written since. */
export function selectedEntries(
  catalog: Catalog,
  definition: Definition,
  scan: Scan,
): readonly InstanceEntry[] {
  const { namespace, selector } = definition;
  if (selector === undefined) return [];
  const found = new Set<InstanceEntry>();
  const examine = (entry: InstanceEntry | undefined): void => {
    if (entry !== undefined && selects(definition, entry.record)) found.add(entry);
  };
  for (const id of scan.instanceIds) examine(findInstance(catalog, namespace, id));
  for (const service of changedServices(catalog, namespace, selector.services, scan.revision)) {
    const { written, revision } = service;
    const isPrepared = written?.after === scan.revision && written.until === revision;
    for (const entry of isPrepared ? written.entries : runSteps(writtenAfter(service, scan)))
      examine(entry);
  }
  return [...found];
}

/** By status and id. The service must not change between steps. */
function* writtenAfter(service: ServiceEntry, scan: Scan): Steps<readonly InstanceEntry[]> {
  const entries: InstanceEntry[] = [];
  for (const page of pagesOf(listsOf(service))) {
    for (const entry of page) if (entry.record.revision > scan.revision) entries.push(entry);
    yield page.length;
  }
  return entries;
}

/**
 * Searches the large services that have changed since the scan in time slices, so that
 * `selectedEntries` need not do it in one. The catalogue must not change between steps.
 */
export function* prepareSelection(
  catalog: Catalog,
  { namespace, selector }: Definition,
  scan: Scan,
): Steps<void> {
  if (selector === undefined) return;
  for (const service of changedServices(catalog, namespace, selector.services, scan.revision)) {
    if (service.total <= MAX_SMALL_SERVICE) continue;
    const entries = yield* writtenAfter(service, scan);
    service.written = { after: scan.revision, until: service.revision, entries };
  }
}
