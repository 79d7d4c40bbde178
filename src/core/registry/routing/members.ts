// The members of a defined service: its own instances and its copies. A member is computed from
// replicated state alone, so whether it was cached cannot change the result of a command.
import { defined } from '../../../shared/lib/assert.ts';
import { parseCopyId } from '../../../shared/model/routing/copy-id.ts';
import {
  type Catalog,
  findInstance,
  findService,
  type InstanceEntry,
  recordCost,
} from '../catalog/catalog.ts';
import {
  mainPortOf,
  registeredWeightOf,
  remoteSubsetOf,
  sameBytes,
  zoneOf,
} from '../instance/body-scan.ts';
import { readCondition, readRouting } from '../instance/routing-fields.ts';
import { type RegistryState, storedCondition } from '../state/registry-state.ts';
import { STATUSES } from '../model/selector.ts';
import { cursorFrom } from '../catalog/sorted-list.ts';
import { ownStatus } from '../instance/status.ts';
import type { InstanceRecord, Status } from '../instance/types.ts';
import { copyBody } from './copy-body.ts';
import { type Definition, selects, subsetOf } from '../model/definition.ts';

/** How a service lists a member. Without a split, `weight` is 0 and `subset` is ''. */
export interface Listing {
  readonly status: Status;
  readonly weight: number;
  readonly subset: string;
}

export interface Member {
  readonly definition: Definition;
  /** The command level decides what a current copy contains. */
  readonly level: number;
  /** `own`: registered under the service's name. A copy that is not `selected` is `failover`. */
  readonly role: 'own' | 'selected' | 'failover';
  readonly original: InstanceEntry;
  /** The original's record when the member was computed. */
  readonly record: InstanceRecord;
  /** What the service's clients see: the original or its copy. Undefined until it is written. */
  readonly published: InstanceEntry | undefined;
  readonly listing: Listing | undefined;
  /** The copy is missing, or differs from its original. */
  readonly isOutdated: boolean;
  /** See `subsetOf`. */
  readonly subset: number;
  /** See `remoteSubsetOf`. */
  readonly remoteSubset: string;
  readonly zone: string;
  readonly registeredWeight: number;
  /** The original's own status, regardless of any split, unless a `StatusView` has replaced it. */
  readonly status: Status;
  readonly hasPort: boolean;
}

/** Lets a membership be computed as if some instances had another status. Undefined: their own. */
export type StatusView = (original: InstanceEntry) => Status | undefined;

/** What decides whether an instance gets a copy. It costs a fraction of a whole member. */
export type Eligibility = Pick<
  Member,
  'role' | 'original' | 'record' | 'subset' | 'status' | 'hasPort'
>;

export function eligibilityOf(
  definition: Definition,
  original: InstanceEntry,
  role: Member['role'],
): Eligibility {
  const { record } = original;
  return {
    role,
    original,
    record,
    subset: subsetOf(definition, record),
    status: ownStatus(record),
    hasPort: hasPortIn(role === 'selected' ? definition.ports : [], record),
  };
}

/** `published` is the original itself, its copy, or undefined for an instance that may get one. */
export function newMember(
  state: RegistryState,
  definition: Definition,
  original: InstanceEntry,
  published?: InstanceEntry,
): Member {
  const isOwn = published === original;
  const role = isOwn ? 'own' : selects(definition, original.record) ? 'selected' : 'failover';
  const { record, subset, status, hasPort } = eligibilityOf(definition, original, role);
  const ports = role === 'selected' ? definition.ports : [];
  return {
    definition,
    level: state.level,
    role,
    original,
    record,
    published,
    listing: published && listingOf(published.record),
    isOutdated: !isOwn && !(published && isCurrentCopy(state, published.record, record, ports)),
    subset,
    remoteSubset: remoteSubsetOf(record),
    zone: zoneOf(record),
    registeredWeight: registeredWeightOf(record),
    status,
    hasPort,
  };
}

/** Whether a copy with these port mappings has a main port. */
export const hasPortIn = ([main]: Definition['ports'], record: InstanceRecord): boolean =>
  Boolean(main?.targetPort || main?.targetName || mainPortOf(record));

/** How much more an existing copy costs once it is updated. */
export function growthOf({ isOutdated, published, record, role, definition }: Member): number {
  if (!isOutdated || published === undefined) return 0;
  const body = copyBody(record, definition.name, role === 'selected' ? definition.ports : []);
  return recordCost({ bodyLength: body.length }) - recordCost(published.record);
}

export function listingOf(record: InstanceRecord): Listing {
  const { weight, subset } = readRouting(record);
  return { status: record.status, weight, subset };
}

export const isCurrentCopy = (
  state: RegistryState,
  copy: InstanceRecord,
  original: InstanceRecord,
  ports: Definition['ports'],
): boolean =>
  copy.generation === original.generation &&
  copy.lifecycle === original.lifecycle &&
  copy.maintenance === original.maintenance &&
  readCondition(copy) === storedCondition(state, original, original.encoded, copy.status) &&
  sameBytes(copy.encoded, 0, copy.bodyLength, copyBody(original, copy.serviceName, ports));

/** The member that an instance of the service is. */
export function memberOf(
  state: RegistryState,
  definition: Definition,
  entry: InstanceEntry,
): Member {
  const member = entry.member as Member | undefined;
  const hasSameRules = member?.definition === definition && member.level === state.level;
  if (hasSameRules && member.record === member.original.record) return member;
  const fresh = newMember(
    state,
    definition,
    member?.original ?? originalOf(state.catalog, entry),
    entry,
  );
  entry.member = fresh;
  return fresh;
}

function originalOf(catalog: Catalog, entry: InstanceEntry): InstanceEntry {
  const { namespace, instanceId } = entry.record;
  const copy = parseCopyId(instanceId);
  if (copy === undefined) return entry;
  return defined(findInstance(catalog, namespace, copy.originalId), 'a copy has an original');
}

/** Sorted by listed status and id, so the order is the same on all nodes. */
export function membersOf(
  state: RegistryState,
  definition: Definition,
  service = findService(state.catalog, definition.namespace, definition.name),
): Member[] {
  const members: Member[] = [];
  for (const status of STATUSES) {
    const list = service?.byStatus.get(status);
    if (list === undefined) continue;
    const next = cursorFrom(list, undefined, false);
    for (let entry = next(); entry !== undefined; entry = next())
      members.push(memberOf(state, definition, entry));
  }
  return members;
}

export const isServing = ({ status, subset }: Eligibility, shares: readonly number[]): boolean =>
  status === 'healthy' && shares[subset] !== 0;

export const isListedAs = (
  { listing, isOutdated }: Member,
  { status, weight, subset }: Listing,
): boolean =>
  !isOutdated &&
  listing?.status === status &&
  listing.weight === weight &&
  listing.subset === subset;

/** The value of rollcall.v1.Instance.subset. */
export const subsetName = ({ definition, subset }: Member): string =>
  subset === definition.split.length ? 'rest' : String(subset + 1);

/** The listing of a member that has no share of a split: it gets no traffic, or there is no split. */
export function unweightedListing(member: Member): Listing {
  const { definition, status, registeredWeight: weight } = member;
  if (definition.split.length === 0) return { status, weight: 0, subset: '' };
  return { status: status === 'healthy' ? 'starting' : status, weight, subset: subsetName(member) };
}
