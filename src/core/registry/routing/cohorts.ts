// A cohort is the members of a service that its definition treats alike and that are listed alike.
// A large service has few, so work on cohorts does not grow with its size (docs/design/routing.md).
// They are computed from replicated state alone, so when their index was built cannot change a
// result.
import { COHORT_LEVEL } from '../../../shared/model/levels/command-levels.ts';
import { defined } from '../../../shared/lib/assert.ts';
import { runSteps, type Steps } from '../../../shared/scheduling/time-slicing.ts';
import { findInstance, findService, recordCost, type ServiceEntry } from '../catalog/catalog.ts';
import { type Grouping, groupRecord } from '../catalog/service-groups.ts';
import { cursorFrom, firstItem } from '../catalog/sorted-list.ts';
import { AFTER_ALL_IDS, recordCursor } from '../catalog/traversal.ts';
import { mainPortOf, registeredWeightOf, versionOf } from '../instance/body-scan.ts';
import { ownStatus } from '../instance/status.ts';
import type { InstanceRecord } from '../instance/types.ts';
import { type Definition, sharesOf, subsetOf } from '../model/definition.ts';
import { canonicalSelector, STATUSES } from '../model/selector.ts';
import { sum } from '../model/weights.ts';
import { findDefined } from '../state/defined-services.ts';
import type { RegistryState } from '../state/registry-state.ts';
import { isServing, listingOf, type Member, memberOf } from './members.ts';

/** Up to this size, each member is examined. Changing it requires a new command level. */
export const MAX_SMALL_SERVICE = 2000;
/** Room for the stored split and for two that are previewed. */
const MAX_GROUPINGS = 3;
const INSTANCES_PER_STEP = 256;

export interface Cohort {
  /** The first member. The others differ only in their zone and in what routing ignores. */
  readonly sample: Member;
  readonly size: number;
  /** Sorted by id. Valid until the service changes. */
  members(): Iterable<Member>;
}

export const sizeOf = (cohorts: readonly Cohort[]): number => sum(cohorts.map(({ size }) => size));

/** Whether a copy is current depends on another record, so services with copies have no cohorts. */
function largeService(
  { catalog, level }: RegistryState,
  { namespace, name, selector }: Definition,
): ServiceEntry | undefined {
  const service = findService(catalog, namespace, name);
  if (level < COHORT_LEVEL || selector !== undefined || service === undefined) return undefined;
  return service.total > MAX_SMALL_SERVICE && service.copies === 0 ? service : undefined;
}

function keyOf(definition: Definition, record: InstanceRecord): string {
  const { status, weight, subset } = listingOf(record);
  const role = `${subsetOf(definition, record)} ${ownStatus(record)} ${mainPortOf(record) > 0}`;
  const own = `${registeredWeightOf(record)} ${recordCost(record)}`;
  return `${role} ${status} ${weight} ${subset} ${own} ${versionOf(record)}`;
}

/** Splits that differ only in percentages share a grouping. */
const groupingName = ({ split }: Definition): string =>
  split.map(({ selector }) => canonicalSelector(selector)).join();

/** The service may change between steps. */
function* buildGrouping(
  { definitions }: RegistryState,
  service: ServiceEntry,
  definition: Definition,
): Steps<Grouping> {
  const name = groupingName(definition);
  const known = service.groupings ?? [];
  const grouping = known.find((one) => one.name === name) ?? {
    name,
    keyOf: (record) => keyOf(definition, record),
    groups: new Map(),
    lastId: '',
  };
  // Previews must not evict the grouping that each write to the service needs.
  const stored = findDefined(definitions, service.namespace, service.name)?.stored.definition;
  const storedName = stored && groupingName(stored);
  const others = known
    .filter((one) => one !== grouping)
    .toSorted((one, other) => Number(other.name === storedName) - Number(one.name === storedName));
  service.groupings = [grouping, ...others].slice(0, MAX_GROUPINGS);
  const view = { ...service, entry: service, past: undefined };
  while (grouping.lastId !== AFTER_ALL_IDS && service.groupings.includes(grouping)) {
    const next = recordCursor(view, STATUSES, grouping.lastId, undefined);
    for (let read = 0; read < INSTANCES_PER_STEP; read++) {
      const record = next();
      grouping.lastId = record?.instanceId ?? AFTER_ALL_IDS;
      if (record === undefined) return grouping;
      groupRecord(grouping, record, 1);
    }
    yield INSTANCES_PER_STEP;
  }
  return grouping;
}

/** Builds the index in time slices, so that `cohortsOf` need not do it in one. */
export function* prepareCohorts(state: RegistryState, definition: Definition): Steps<void> {
  const service = largeService(state, definition);
  if (service !== undefined) yield* buildGrouping(state, service, definition);
}

/** In the same order on all nodes. Undefined for a small service, and for one with copies. */
export function cohortsOf(
  state: RegistryState,
  definition: Definition,
): readonly Cohort[] | undefined {
  const service = largeService(state, definition);
  if (service === undefined) return undefined;
  const asMember = (record: InstanceRecord | undefined): Member => {
    const entry = record && findInstance(state.catalog, record.namespace, record.instanceId);
    return memberOf(state, definition, defined(entry, 'a grouped instance exists'));
  };
  return [...runSteps(buildGrouping(state, service, definition)).groups]
    .toSorted(([one], [other]) => (one < other ? -1 : 1))
    .map(([, records]) => ({
      sample: asMember(firstItem(records)),
      size: records.size,
      *members() {
        const next = cursorFrom(records, undefined, false);
        for (let record = next(); record !== undefined; record = next()) yield asMember(record);
      },
    }));
}

/** The cohorts, if they serve the stated shares without failover, fallback or a new last resort. */
export function sufficientCohorts(
  state: RegistryState,
  definition: Definition,
): readonly Cohort[] | undefined {
  const cohorts = cohortsOf(state, definition);
  const shares = sharesOf(definition);
  const serving = cohorts?.filter(({ sample }) => isServing(sample, shares)) ?? [];
  const callable = sizeOf(serving.filter(({ sample }) => sample.hasPort));
  const needsFailover = definition.failover.length > 0 && callable < definition.minHealthy;
  return serving.length === 0 || needsFailover ? undefined : cohorts;
}
