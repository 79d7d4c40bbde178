// Reduces a large service with copies to an excerpt: the first instances of each group that its
// definition treats alike (docs/design/routing.md). Without weights, `Membership` and `planWrites`
// compare counts only with `min_healthy` and the allowance, so they decide the same for an excerpt
// as for the whole service. An excerpt follows from replicated state alone, whenever its index was
// built. Any change of it requires a new command level.
import { COHORT_LEVEL } from '../../../shared/model/levels/command-levels.ts';
import { defined } from '../../../shared/lib/assert.ts';
import { copyId, isCopyId } from '../../../shared/model/routing/copy-id.ts';
import { runSteps, type Steps } from '../../../shared/scheduling/time-slicing.ts';
import { findInstance, findService, type InstanceEntry } from '../catalog/catalog.ts';
import { cursorFrom, insert, remove, sortedList } from '../catalog/sorted-list.ts';
import { isSame } from '../codec/definition-codec.ts';
import { type Definition, selects } from '../model/definition.ts';
import { sum } from '../model/weights.ts';
import { findDefined } from '../state/defined-services.ts';
import type { Groups, MemberIndex } from '../state/member-index.ts';
import { activeLastResort } from '../state/protection-state.ts';
import type { RegistryState } from '../state/registry-state.ts';
import { MAX_SMALL_SERVICE } from './cohorts.ts';
import type { InstancesOf } from './failover-sources.ts';
import { eligibilityOf, isListedAs, type Member, memberOf, unweightedListing } from './members.ts';
import { lacksCopy, listsOf, pagesOf } from './selection.ts';

/** An index holds at most this many ids of other services for each member. That bounds its memory. */
export const IDS_PER_MEMBER = 16;
/** Regrouping an instance takes about as long as indexing this many. */
const REGROUP_COST = 8;

/** Valid until the next write. */
export interface Excerpt {
  readonly members: readonly Member[];
  /** The number of other members. */
  readonly omitted: number;
  /** Of a failover service: the originals of `members`, and healthy instances without a copy. */
  readonly instancesOf: InstancesOf;
  readonly index: MemberIndex;
}

/** Whether the member has or may get a weight that depends on the other members. */
export const isWeighted = ({ listing, remoteSubset }: Member): boolean =>
  remoteSubset !== '' || (listing !== undefined && listing.subset !== '');

/** The number of members, or undefined if the service must be examined as a whole. */
function sizeIfEligible(state: RegistryState, definition: Definition): number | undefined {
  const { catalog, definitions, level } = state;
  const { namespace, name, selector, failover } = definition;
  const { total = 0, copies = 0 } = findService(catalog, namespace, name) ?? {};
  if (level < COHORT_LEVEL || total <= MAX_SMALL_SERVICE) return undefined;
  if (copies === 0 && selector === undefined) return undefined;
  const hasSplit = [
    definition,
    ...failover.map((one) => findDefined(definitions, namespace, one)?.stored.definition),
  ].some((one) => one?.split.length);
  if (hasSplit || activeLastResort(state, definition) !== undefined) return undefined;
  const sources = sum(failover.map((one) => findService(catalog, namespace, one)?.total ?? 0));
  return sources > IDS_PER_MEMBER * total ? undefined : total;
}

export const hasExcerpt = (state: RegistryState, definition: Definition): boolean =>
  sizeIfEligible(state, definition) !== undefined;

const keyFrom = (first: number, ...flags: readonly boolean[]): number =>
  flags.reduce((key, flag) => 2 * key + Number(flag), first);

/** Undefined for an instance of another service that failover would not copy. */
function keyOf(
  state: RegistryState,
  definition: Definition,
  entry: InstanceEntry,
): number | undefined {
  const { record } = entry;
  if (record.serviceName === definition.name) {
    const member = memberOf(state, definition, entry);
    const isFailover = member.role === 'failover';
    return keyFrom(
      isFailover ? 1 + definition.failover.indexOf(member.record.serviceName) : 0,
      isFailover,
      member.status === 'healthy',
      member.hasPort,
      isListedAs(member, unweightedListing(member)),
      isWeighted(member),
    );
  }
  if (isCopyId(record.instanceId) || selects(definition, record)) return undefined;
  if (!lacksCopy(state.catalog, definition, entry)) return undefined;
  const { status, hasPort } = eligibilityOf(definition, entry, 'failover');
  return status === 'healthy' ? Number(hasPort) : undefined;
}

function add(
  state: RegistryState,
  definition: Definition,
  groups: Groups | undefined,
  entry: InstanceEntry,
): void {
  const key = groups && keyOf(state, definition, entry);
  if (groups === undefined || key === undefined) return;
  const group = groups.getOrInsertComputed(key, () => sortedList<string>((id) => id));
  insert(group, entry.record.instanceId);
}

function regroup(state: RegistryState, index: MemberIndex): void {
  const { definition, services, changed } = index;
  const ids = [...changed].flatMap((id) => [id, copyId(id, definition.name)]);
  changed.clear();
  for (const group of services.values().flatMap((groups) => groups.values())) {
    for (const id of ids) if (cursorFrom(group, id, false)() === id) remove(group, id);
  }
  for (const id of ids) {
    const entry = findInstance(state.catalog, definition.namespace, id);
    if (entry !== undefined) add(state, definition, services.get(entry.record.serviceName), entry);
  }
}

/** Indexes the service `name` on first use. The catalogue must not change between steps. */
function* groupsOf(
  state: RegistryState,
  { definition, services }: MemberIndex,
  name: string,
): Steps<Groups> {
  const known = services.get(name);
  if (known !== undefined) return known;
  const groups: Groups = new Map();
  for (const page of pagesOf(listsOf(findService(state.catalog, definition.namespace, name)))) {
    for (const entry of page) add(state, definition, groups, entry);
    yield page.length;
  }
  services.set(name, groups);
  return groups;
}

function firstOfEachGroup(
  state: RegistryState,
  index: MemberIndex,
  name: string,
  count: number,
): readonly InstanceEntry[] {
  const { catalog } = state;
  const { namespace } = index.definition;
  const entries: InstanceEntry[] = [];
  const groups = [...runSteps(groupsOf(state, index, name))].toSorted(
    ([one], [other]) => one - other,
  );
  for (const [, group] of groups) {
    const next = cursorFrom(group, undefined, false);
    for (let left = count, id = next(); left > 0 && id !== undefined; left--, id = next())
      entries.push(defined(findInstance(catalog, namespace, id), 'a grouped instance exists'));
  }
  return entries;
}

/** Omits what the groups do not depend on. */
const rulesOf = (definition: Definition): Definition => ({
  ...definition,
  minHealthy: 1,
  callPolicy: undefined,
  protection: undefined,
});

/** A definition that is not stored may be rejected, so its index leaves the stored one alone. */
function indexOf(
  state: RegistryState,
  definition: Definition,
  isPreparing = false,
): MemberIndex | undefined {
  const { definitions, level } = state;
  const { name } = definition;
  const { services, indexes } = definitions.namespaces.get(definition.namespace) ?? {};
  const isStored = services?.get(name)?.stored.definition === definition;
  const size = sizeIfEligible(state, definition);
  if (size === undefined) {
    if (isStored) indexes?.delete(name);
    return undefined;
  }
  const fits = (one: MemberIndex | undefined): boolean =>
    one?.level === level &&
    (one.definition === definition || isSame(rulesOf(one.definition), rulesOf(definition)));
  const index: MemberIndex = [indexes?.get(name), definitions.proposedIndex].find(fits) ?? {
    definition,
    level,
    services: new Map(),
    changed: new Set(),
    maxChanges: 0,
    backlog: [],
  };
  index.maxChanges = Math.max(MAX_SMALL_SERVICE, size / REGROUP_COST);
  if (isStored) {
    index.definition = definition;
    indexes?.set(name, index);
  } else if (isPreparing) definitions.proposedIndex = index;
  // A dry run must not displace the index that the applier prepares.
  else definitions.proposedIndex ??= index;
  return index;
}

/**
 * Builds the index in time slices, so that `excerptOf` need not do it in one. The state must not
 * change between steps.
 */
export function* prepareExcerpt(state: RegistryState, definition: Definition): Steps<void> {
  const index = indexOf(state, definition, true);
  if (index === undefined) return;
  yield* groupsOf(state, index, definition.name);
  const callable = excerptOf(state, definition, 0)?.members.filter(
    ({ role, status, hasPort }) => role !== 'failover' && status === 'healthy' && hasPort,
  );
  if ((callable?.length ?? 0) >= definition.minHealthy) return;
  for (const name of definition.failover) yield* groupsOf(state, index, name);
}

/**
 * A group contributes more instances than one entry can write with `maxAllowance`, so the work on
 * an excerpt is complete only if that on the service is.
 */
export function excerptOf(
  state: RegistryState,
  definition: Definition,
  maxAllowance: number,
): Excerpt | undefined {
  const index = indexOf(state, definition);
  if (index === undefined) return undefined;
  regroup(state, index);
  // The first copy of a kind is exempt from the allowance.
  const count = Math.max(maxAllowance + 2, definition.minHealthy);
  const members = firstOfEachGroup(state, index, definition.name, count).map((entry) =>
    memberOf(state, definition, entry),
  );
  const instancesOf: InstancesOf = (name) => [
    ...members
      .filter(({ role, record }) => role === 'failover' && record.serviceName === name)
      .map(({ original }) => original),
    ...firstOfEachGroup(state, index, name, count),
  ];
  const total = findService(state.catalog, definition.namespace, definition.name)?.total ?? 0;
  return { members, omitted: total - members.length, instancesOf, index };
}
