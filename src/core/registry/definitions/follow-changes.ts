// Updates the defined services after a command has changed registered instances. The records of the
// changed instances come first, at a constant cost each. The resolver then does what the budget allows.
import { STANDBY_SEARCH_LEVEL } from '../../../shared/model/levels/command-levels.ts';
import { PROTECTION_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import { defined } from '../../../shared/lib/assert.ts';
import {
  copiesOf,
  entriesOf,
  findInstance,
  findService,
  type InstanceEntry,
  recordCost,
} from '../catalog/catalog.ts';
import type { RegistryState } from '../state/registry-state.ts';
import { ownStatus, recordCondition } from '../instance/status.ts';
import type { Change, InstanceRecord } from '../instance/types.ts';
import { capacityOf, freeFanOut } from '../routing/capacity.ts';
import {
  byKey,
  type DefinedNamespace,
  type DefinedService,
  dependentsOf,
  findDefined,
  selectorsOf,
} from '../state/defined-services.ts';
import { type Definition, selects, sharesOf, subsetOf } from '../model/definition.ts';
import { isMarked, markIncomplete } from './incomplete-marks.ts';
import {
  growthOf,
  isListedAs,
  isServing,
  type Listing,
  listingOf,
  type Member,
  memberOf,
  newMember,
  subsetName,
  unweightedListing,
} from '../routing/members.ts';
import { NO_LONGER_MATCHES, type RecordWriter } from '../routing/record-writer.ts';
import { listedHealthy, Resolver } from './resolver.ts';
import { mayRescue } from './search.ts';
import { lacksCopy } from '../routing/selection.ts';
import { Exclusions } from '../state/selector-index.ts';
import {
  complexityOf,
  CONDITIONS_PER_UNIT,
  MARK_BUDGET,
  MATCH_BUDGET,
  MATCHES_PER_UNIT,
  URGENT_BUDGET,
  WorkBudget,
} from './work-budget.ts';

/**
 * The cost of the copies that follow their originals in the revision of a batch. It does not apply
 * to removals, or to the existing copies of the first instance. Changing it requires a new command
 * level.
 */
const COPY_BUDGET = 1000;
/** The same for the new copies of one instance, including those for services that were empty. */
const NEW_COPIES_BUDGET = 1500;

interface Update {
  readonly state: RegistryState;
  readonly writer: RecordWriter;
  /** The services to resolve, and whether the command has changed a healthy instance of theirs. */
  readonly affected: Map<DefinedService, boolean>;
  /** The services that will scan for their matches anyway. */
  readonly scanning: Exclusions<DefinedService>;
  readonly urgent: WorkBudget;
  readonly matching: WorkBudget;
  readonly marks: WorkBudget;
  /** The namespaces with an instance that was not matched, and the last such healthy instance. */
  readonly unmatched: Map<DefinedNamespace, InstanceRecord | undefined>;
  budget: number;
}

/**
 * Adds the changes that follow from those that the writer already has. `failing` are further
 * services to resolve, which need not have a definition.
 */
export function followChanges(
  state: RegistryState,
  writer: RecordWriter,
  failing: readonly DefinedService[],
): void {
  const affected = new Map(failing.map((service) => [service, false]));
  const scanning = new Exclusions<DefinedService>(
    (one) => isMarked(state, one) && affected.get(one) === true && listedHealthy(state, one) > 0,
  );
  const update: Update = {
    state,
    writer,
    affected,
    scanning,
    urgent: new WorkBudget(state.level, URGENT_BUDGET),
    matching: new WorkBudget(state.level, MATCH_BUDGET),
    marks: new WorkBudget(state.level, MARK_BUDGET),
    unmatched: new Map(),
    budget: COPY_BUDGET,
  };
  const outdated = new Set<DefinedNamespace>();
  const dependents = new Set<readonly DefinedService[]>();
  for (const change of writer.changes.slice()) {
    const record = change.after ?? change.before;
    const namespace = record && state.definitions.namespaces.get(record.namespace);
    if (record === undefined || namespace === undefined) continue;
    if (update.budget > 0 || change.after === undefined)
      updateCopies(update, namespace, record, change);
    else if (copiesOf(state.catalog, record.namespace, record.instanceId).size > 0)
      outdated.add(namespace);
    if (change.after !== undefined) publish(update, namespace, record, change);
    for (const one of [change.before, change.after]) {
      const own = one && namespace.services.get(one.serviceName);
      if (own !== undefined) affect(update, own, change.before);
      const services = one && dependentsOf(state.definitions, one.namespace, one.serviceName);
      if (services !== undefined) dependents.add(services);
    }
  }
  resolveAffected(update, [...dependents].flat(), [...outdated]);
}

function resolveAffected(
  update: Update,
  dependents: readonly DefinedService[],
  outdated: readonly DefinedNamespace[],
): void {
  const { state, writer, affected } = update;
  for (const service of dependents) {
    if (mayFailOver(state, service.stored.definition)) affect(update, service, undefined);
  }
  for (const [{ services }, record] of update.unmatched) {
    for (const service of services.values()) {
      if (service.conditions === undefined) continue;
      markIncomplete(state, service, update.marks);
      affect(update, service, record);
    }
  }
  // Visiting each outdated copy could take far longer than visiting each service.
  for (const service of outdated.flatMap(({ services }) => [...services.values()])) {
    const { namespace, name } = service.stored.definition;
    if (findService(state.catalog, namespace, name)?.copies) affect(update, service, undefined);
  }
  if (affected.size === 0) return;
  const services = [...affected.keys()].toSorted(byKey);
  new Resolver(state, writer, update.urgent).run(
    services.map((service) => ({
      service,
      reason: 'split',
      hasHealthyChange: affected.get(service) === true,
    })),
  );
}

function affect(
  { affected }: Update,
  service: DefinedService,
  record: Pick<InstanceRecord, 'status'> | undefined,
): void {
  affected.set(service, record?.status === 'healthy' || affected.get(service) === true);
}

/** A quick test of the first instances, because thousands of services may have the same source. */
function mayFailOver(state: RegistryState, definition: Definition): boolean {
  const { namespace, name, minHealthy } = definition;
  const shares = sharesOf(definition);
  let serving = 0;
  for (const entry of entriesOf(findService(state.catalog, namespace, name), ['healthy'])) {
    const member = memberOf(state, definition, entry);
    if (member.role === 'failover' || !member.hasPort || !isServing(member, shares)) break;
    if (++serving === minHealthy) return false;
  }
  return true;
}

function updateCopies(
  update: Update,
  { services }: DefinedNamespace,
  record: InstanceRecord,
  { after, reason }: Change,
): void {
  const { state, writer } = update;
  const copies = copiesOf(state.catalog, record.namespace, record.instanceId);
  for (const copy of [...copies].toSorted(byService)) {
    const service = defined(services.get(copy.record.serviceName), 'a copy has a definition');
    affect(update, service, copy.record);
    update.budget -= recordCost(record);
    if (after === undefined) writer.remove(copy.record, reason);
    else updateCopy(update, service, copy, reason);
  }
}

/** Whether the updated copy would be larger, and a limit has no room for that. */
function outgrowsLimit(state: RegistryState, { stored }: DefinedService, member: Member): boolean {
  if (state.level < PROTECTION_LEVEL) return false;
  const isFull =
    freeFanOut(state, member.record, true) < 0 ||
    capacityOf(state, stored.definition, stored.memberLimit).reserve <= 0;
  return isFull && growthOf(member) > 0;
}

const byService = (one: InstanceEntry, other: InstanceEntry): number =>
  one.record.serviceName < other.record.serviceName ? -1 : 1;

function updateCopy(
  { state, writer, marks }: Update,
  service: DefinedService,
  copy: InstanceEntry,
  reason: string,
): void {
  const member = memberOf(state, service.stored.definition, copy);
  const { role, record, status, isOutdated } = member;
  if (!isOutdated && status === copy.record.status) return;
  if (outgrowsLimit(state, service, member)) {
    markIncomplete(state, service, marks);
    return writer.remove(copy.record, NO_LONGER_MATCHES);
  }
  if (role === 'selected' || staysInFailover(state, member)) {
    const listing = provisionalListing(member, member.listing);
    if (!isListedAs(member, listing)) writer.putCopy(member, listing, reason);
    return;
  }
  // The SDK keeps a failed instance as a last resort, and recognizes it by the reason.
  const hasFailed =
    status !== 'healthy' && recordCondition(record, record.encoded, status) !== 'maintenance';
  writer.remove(copy.record, (hasFailed && reason) || NO_LONGER_MATCHES);
}

function staysInFailover({ definitions }: RegistryState, member: Member): boolean {
  const { definition, record } = member;
  if (!definition.failover.includes(record.serviceName) || !isServing(member, sharesOf(definition)))
    return false;
  const source = findDefined(definitions, record.namespace, record.serviceName)?.stored.definition;
  return source === undefined || sharesOf(source)[subsetOf(source, record)] !== 0;
}

/** Until the service is resolved, a member keeps its weight, and a new one has the lowest. */
function provisionalListing(member: Member, previous: Listing | undefined): Listing {
  const { definition } = member;
  if (definition.split.length === 0 || !isServing(member, sharesOf(definition)))
    return unweightedListing(member);
  const subset = subsetName(member);
  return previous?.status === 'healthy' && previous.subset === subset
    ? previous
    : { status: 'healthy', weight: 1, subset };
}

/** Applies its service's split to a changed instance, and copies it where it is newly selected. */
function publish(
  update: Update,
  namespace: DefinedNamespace,
  record: InstanceRecord,
  { before, reason }: Change,
): void {
  const { state, writer } = update;
  const entry = defined(
    findInstance(state.catalog, record.namespace, record.instanceId),
    'a written instance exists',
  );
  const own = namespace.services.get(record.serviceName)?.stored.definition;
  if (own !== undefined && own.split.length > 0) {
    const member = memberOf(state, own, entry);
    const previous = before?.serviceName === own.name ? listingOf(before) : undefined;
    writer.put(member, provisionalListing(member, previous), reason);
  }
  const { matching, unmatched } = update;
  if (!matching.has(record.namespace)) {
    unmatched.set(namespace, record.status === 'healthy' ? record : unmatched.get(namespace));
    return;
  }
  const exclusions = update.budget > 0 ? undefined : update.scanning;
  const { items, tests } = selectorsOf(namespace).candidates(record, exclusions);
  let matches = 0;
  let mayCopy = true;
  const minBudget = state.level < PROTECTION_LEVEL ? -Infinity : update.budget - NEW_COPIES_BUDGET;
  for (const service of items) {
    mayCopy &&=
      update.budget > minBudget && (mayRescue(state, record) || fitsEntry(update, record));
    if (mayCopy) offer(update, service, entry, reason);
    else {
      // This entry copies the instance no further, so it need not resolve even an empty service.
      markIfLacking(update, service, entry);
      state.definitions.queue.add(service);
    }
    matches += complexityOf(service);
  }
  matching.spend(record.namespace, tests / CONDITIONS_PER_UNIT + matches / MATCHES_PER_UNIT);
}

const fitsEntry = ({ state, budget }: Update, record: InstanceRecord): boolean =>
  budget > 0 && freeFanOut(state, record, false) > 0;

function markIfLacking(
  { state, marks }: Update,
  service: DefinedService,
  entry: InstanceEntry,
): void {
  if (!isMarked(state, service) && lacksCopy(state.catalog, service.stored.definition, entry))
    markIncomplete(state, service, marks);
}

function offer(
  update: Update,
  service: DefinedService,
  entry: InstanceEntry,
  reason: string,
): void {
  const { state, writer } = update;
  const { stored } = service;
  const { definition } = stored;
  const { record } = entry;
  const fits =
    fitsEntry(update, record) && capacityOf(state, definition, stored.memberLimit).free > 0;
  if (!fits && !rescues(update, service, record)) {
    markIfLacking(update, service, entry);
    // The split of its own service may list a healthy instance as starting.
    const status = state.level < STANDBY_SEARCH_LEVEL ? record.status : ownStatus(record);
    return affect(update, service, { status });
  }
  if (!selects(definition, record) || !lacksCopy(state.catalog, definition, entry)) return;
  const member = newMember(state, definition, entry);
  writer.putCopy(member, provisionalListing(member, undefined), reason);
  update.budget -= recordCost(record);
  update.urgent.spend(record.namespace, recordCost(record));
  affect(update, service, undefined);
}

/** Whether the service is empty, and a copy of the instance could get its traffic. */
function rescues(
  { state, urgent }: Update,
  service: DefinedService,
  record: InstanceRecord,
): boolean {
  const { definition, memberLimit } = service.stored;
  if (listedHealthy(state, service) > 0 || ownStatus(record) !== 'healthy') return false;
  return (
    urgent.has(record.namespace) &&
    freeFanOut(state, record, true) > 0 &&
    capacityOf(state, definition, memberLimit).reserve > 0 &&
    sharesOf(definition)[subsetOf(definition, record)] !== 0
  );
}
