// Finds the services that an operator's command would leave without traffic. Read-only. A command
// that would do so to a protected service is rejected unless it is forced.
import { CONNECTION_LEVEL } from '../../../shared/model/levels/command-levels.ts';
import { PROTECTION_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import {
  copiesOf,
  countByStatus,
  entriesOf,
  findInstance,
  findService,
  type InstanceEntry,
  type ServiceEntry,
} from '../catalog/catalog.ts';
import type { StoredDefinition } from '../codec/definition-codec.ts';
import type { ApplyResult, EmptiedService } from '../model/command.ts';
import { dependentsOf, findStored } from '../state/defined-services.ts';
import type { Definition, Scan } from '../model/definition.ts';
import { sufficientCohorts } from '../routing/cohorts.ts';
import { excerptOf } from '../routing/excerpt.ts';
import { FailoverSources } from '../routing/failover-sources.ts';
import type { StatusView } from '../routing/members.ts';
import { Membership } from '../routing/membership.ts';
import { lacksCopy, selectedEntries } from '../routing/selection.ts';
import type { RegistryState } from '../state/registry-state.ts';
import type { InstanceRecord } from '../instance/types.ts';
import { isLoneFailure, lastResortView } from './last-resort.ts';
import {
  activeLastResort,
  isProtected,
  mayGuard,
  mayProtect,
  resolvable,
} from '../state/protection-state.ts';

/** The number of instances that a result names. Results stay in the deduplication table. */
const MAX_NAMED = 5;
/** Bounds the work of one command. Services beyond it are not guarded. */
const MAX_EXAMINED = 250_000;

const isGuarded = (state: RegistryState): boolean =>
  state.level >= PROTECTION_LEVEL && mayProtect(state);

export interface RemovalEffect {
  readonly service: EmptiedService;
  /** Whether the service's protection rejects the removal. */
  readonly isRejected: boolean;
}

/** The services whose traffic goes only to these instances, sorted by namespace and name. */
export function emptiedWithout(
  state: RegistryState,
  records: Iterable<InstanceRecord>,
  wanted: 'all' | 'rejected',
): readonly RemovalEffect[] {
  const { catalog } = state;
  const leaving = new Set<InstanceEntry>();
  const losses = new Map<ServiceEntry, number>();
  const guarding = new Set<ServiceEntry>();
  for (const { namespace, instanceId } of records) {
    const entry = findInstance(catalog, namespace, instanceId);
    if (entry === undefined || leaving.has(entry)) continue;
    leaving.add(entry);
    for (const { record } of [entry, ...copiesOf(catalog, namespace, instanceId)]) {
      const service = findService(catalog, namespace, record.serviceName);
      if (service === undefined || record.status !== 'healthy') continue;
      losses.set(service, (losses.get(service) ?? 0) + 1);
      if (!guarding.has(service) && mayGuard(state, service.name, entry.record))
        guarding.add(service);
    }
  }
  const wouldBeEmpty = emptinessTest(state, leaving);
  const rejects = (service: ServiceEntry): boolean =>
    guarding.has(service) && isProtected(state, service.namespace, service.name);
  // A last resort that needs a second one leaves with it.
  const followers = ({ lastResorts }: ServiceEntry): number =>
    state.level >= CONNECTION_LEVEL && lastResorts > 0 ? 1 : 0;
  return [...losses]
    .filter(([service, count]) => count + followers(service) >= countByStatus(service, 'healthy'))
    .map(([service]) => service)
    .filter((service) => wanted === 'all' || rejects(service))
    .filter((service) => wouldBeEmpty(resolvable(state, service).stored))
    .toSorted((one, other) =>
      `${one.namespace}/${one.name}` < `${other.namespace}/${other.name}` ? -1 : 1,
    )
    .map((service) => ({ service: describe(service), isRejected: rejects(service) }));
}

/** Returns the rejection of a command that takes these instances out of rotation, if any. */
export function guardRemoval(
  state: RegistryState,
  records: Iterable<InstanceRecord>,
): ApplyResult | undefined {
  if (!isGuarded(state)) return undefined;
  const service = emptiedWithout(state, records, 'rejected')[0]?.service;
  return service && { kind: 'wouldEmpty', revision: state.revision, service };
}

/** Returns the rejection of a command that stores this definition, if any. */
export function guardDefinition(
  state: RegistryState,
  stored: StoredDefinition,
  scan: Scan,
): ApplyResult | undefined {
  if (!isGuarded(state)) return undefined;
  const { catalog, definitions, revision } = state;
  const { namespace, name } = stored.definition;
  const { definition } = stored;
  const guarded = (serviceName: string): ServiceEntry | undefined => {
    const service = findService(catalog, namespace, serviceName);
    const hasTraffic = service !== undefined && countByStatus(service, 'healthy') > 0;
    return hasTraffic && isProtected(state, namespace, serviceName) ? service : undefined;
  };
  const wouldBeEmpty = emptinessTest(state, NOTHING, definition);
  const rejection = (service: ServiceEntry): ApplyResult => ({
    kind: 'wouldEmpty',
    revision,
    service: describe(service),
  });
  const own = sufficientCohorts(state, definition) ? undefined : guarded(name);
  const selected = own === undefined ? [] : selectedEntries(catalog, definition, scan);
  const added = selected.filter((one) => lacksCopy(catalog, definition, one));
  if (own !== undefined && (isExcerptEmpty(state, stored, added) ?? wouldBeEmpty(stored, added)))
    return rejection(own);
  // A split also decides which instances other services fail over to.
  const previous = findStored(definitions, namespace, name)?.definition.split ?? [];
  if (definition.split.length + previous.length === 0) return undefined;
  for (const dependent of dependentsOf(definitions, namespace, name)) {
    const service = guarded(dependent.stored.definition.name);
    if (!service?.copies || !mayGuard(state, service.name, { namespace, serviceName: name }))
      continue;
    if (wouldBeEmpty(dependent.stored)) return rejection(service);
  }
  return undefined;
}

/** Undefined if the service has no excerpt, or the result depends on the omitted instances. */
function isExcerptEmpty(
  state: RegistryState,
  stored: StoredDefinition,
  candidates: readonly InstanceEntry[],
): boolean | undefined {
  const excerpt = excerptOf(state, stored.definition, 0);
  if (excerpt === undefined) return undefined;
  const sources = new FailoverSources(state, undefined, stored.definition, excerpt.instancesOf);
  const input = { stored, sources, allowance: 0, isBrief: true, excerpt };
  const { isLimited, isEmpty } = new Membership(state, input, candidates);
  return isLimited ? undefined : isEmpty;
}

const NOTHING: ReadonlySet<InstanceEntry> = new Set();

/**
 * Returns a test of whether a service would be empty without the `leaving` instances and with the
 * `proposed` definition. It counts failover and a last resort that has begun, but not a new one.
 */
function emptinessTest(
  state: RegistryState,
  leaving: ReadonlySet<InstanceEntry>,
  proposed?: Definition,
): (stored: StoredDefinition, candidates?: readonly InstanceEntry[]) => boolean {
  const bySince = new Map<number, FailoverSources>();
  let examined = 0;
  const isEmpty = (
    stored: StoredDefinition,
    candidates: readonly InstanceEntry[],
    sinceMs: number,
  ): boolean => {
    if (examined >= MAX_EXAMINED) return false;
    const withFailed = lastResortView(state, { sinceMs });
    const view: StatusView = (entry) => (leaving.has(entry) ? 'unhealthy' : withFailed(entry));
    const hasView = leaving.size > 0 || sinceMs !== Infinity;
    const sources = bySince.getOrInsertComputed(
      sinceMs,
      () => new FailoverSources(state, hasView ? view : undefined, proposed),
    );
    const collected = sources.examined;
    const input = { stored, sources, allowance: 0, isBrief: true };
    const membership = new Membership(state, input, candidates);
    examined += membership.examined + sources.examined - collected;
    if (sinceMs === Infinity || !isLoneFailure(state, membership)) return membership.isEmpty;
    return isEmpty(stored, candidates, Infinity);
  };
  return (stored, candidates = []) =>
    isEmpty(
      stored,
      candidates,
      activeLastResort(state, stored.definition)?.stored.sinceMs ?? Infinity,
    );
}

function describe(service: ServiceEntry): EmptiedService {
  const instanceIds: string[] = [];
  for (const { record } of entriesOf(service, ['healthy']))
    if (instanceIds.push(record.instanceId) === MAX_NAMED) break;
  const { namespace, name } = service;
  return { namespace, name, instanceIds, count: countByStatus(service, 'healthy') };
}
