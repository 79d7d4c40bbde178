// Summarizes the result of a service definition: as it is now, or as a put would leave it.
import { FOLLOW_UP_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import { countByStatus, findService } from '../catalog/catalog.ts';
import type { StoredDefinition } from '../codec/definition-codec.ts';
import { hasRouting } from '../instance/routing-fields.ts';
import type { RegistryState } from '../state/registry-state.ts';
import { hasCapacity } from './capacity.ts';
import { findStored } from '../state/defined-services.ts';
import { type DefinitionStatus, type Scan, sharesOf } from '../model/definition.ts';
import { type Cohort, cohortsOf, sizeOf, sufficientCohorts } from './cohorts.ts';
import { excerptOf } from './excerpt.ts';
import { FailoverSources } from './failover-sources.ts';
import { isServing, type Member, membersOf, type StatusView } from './members.ts';
import { Membership } from './membership.ts';
import { lacksCopy, selectedEntries } from './selection.ts';

const NO_DEFINITION = {
  copies: 0,
  activeFailover: [],
  splitHealthy: [],
  incomplete: false,
  updatedAtMs: 0,
  updatedBy: '',
} as const;

/** Whether copies are missing because of a limit, rather than waiting for a follow-up entry. */
export const isLimited = (state: RegistryState, stored: StoredDefinition): boolean =>
  stored.incomplete &&
  (state.level < FOLLOW_UP_LEVEL || !hasCapacity(state, stored, stored.memberLimit));

const hasShare = ({ published }: Member): boolean =>
  published?.record.status === 'healthy' && hasRouting(published.record);

/** For a service without a definition, only `healthy` and `total` are set. */
export function currentStatus(
  state: RegistryState,
  namespace: string,
  name: string,
): DefinitionStatus {
  const entry = findService(state.catalog, namespace, name);
  const counts = { healthy: entry ? countByStatus(entry, 'healthy') : 0, total: entry?.total ?? 0 };
  const stored = findStored(state.definitions, namespace, name);
  if (stored === undefined) return { ...counts, ...NO_DEFINITION };
  const { definition } = stored;
  const copies = entry?.copies ?? 0;
  const hasDetails = definition.split.length > 0 || (copies > 0 && definition.failover.length > 0);
  const cohorts = hasDetails ? cohortsOf(state, definition) : [];
  // An excerpt has no split, and some members from each active failover service.
  const members = (): readonly Member[] =>
    excerptOf(state, definition, 0)?.members ?? membersOf(state, definition);
  const details = cohorts
    ? summarizeCohorts(stored, cohorts, hasShare)
    : summarize(stored, members(), hasShare);
  return { ...counts, ...details, copies, incomplete: isLimited(state, stored) };
}

/** `scan` must name every selected instance. */
export function previewMembership(
  state: RegistryState,
  stored: StoredDefinition,
  scan: Scan,
  view?: StatusView,
): Membership {
  const { catalog } = state;
  const { definition } = stored;
  return new Membership(
    state,
    { stored, sources: new FailoverSources(state, view), allowance: Number.POSITIVE_INFINITY },
    selectedEntries(catalog, definition, scan).filter((one) => lacksCopy(catalog, definition, one)),
  );
}

export function previewStatus(
  state: RegistryState,
  stored: StoredDefinition,
  scan: Scan,
): DefinitionStatus {
  const cohorts = sufficientCohorts(state, stored.definition);
  if (cohorts !== undefined) {
    const stated = sharesOf(stored.definition);
    const serves = (member: Member): boolean => isServing(member, stated);
    return {
      healthy: sizeOf(cohorts.filter(({ sample }) => serves(sample))),
      total: sizeOf(cohorts),
      ...summarizeCohorts(stored, cohorts, serves),
      incomplete: false,
    };
  }
  const membership = previewMembership(state, stored, scan);
  const { members, shares } = membership;
  const getsTraffic = (member: Member): boolean => isServing(member, shares);
  return {
    healthy: members.filter(getsTraffic).length,
    total: members.length,
    ...summarize(stored, members, getsTraffic),
    incomplete: membership.isLimited,
  };
}

const summarizeCohorts = (
  stored: StoredDefinition,
  cohorts: readonly Cohort[],
  isHealthy: (member: Member) => boolean,
): ReturnType<typeof summarize> =>
  summarize(
    stored,
    cohorts.map(({ sample, size }) => ({ ...sample, size })),
    (member) => (isHealthy(member) ? member.size : 0),
  );

/** `isHealthy` may return the number of healthy members that an item stands for. */
export function summarize<T extends Pick<Member, 'role' | 'subset' | 'original'>>(
  { definition, updatedAtMs, updatedBy }: StoredDefinition,
  members: readonly T[],
  isHealthy: (member: T) => boolean | number,
): Omit<DefinitionStatus, 'healthy' | 'total' | 'incomplete'> {
  const { split, failover } = definition;
  const splitHealthy = split.length === 0 ? [] : [0, ...split.map(() => 0)];
  const active = new Set<string>();
  let copies = 0;
  for (const member of members) {
    const { role, subset, original } = member;
    if (role !== 'own') copies += 1;
    if (role === 'failover') active.add(original.record.serviceName);
    if (split.length > 0)
      splitHealthy[subset] = (splitHealthy[subset] ?? 0) + Number(isHealthy(member));
  }
  const activeFailover = failover.filter((name) => active.has(name));
  return { copies, activeFailover, splitHealthy, updatedAtMs, updatedBy };
}
