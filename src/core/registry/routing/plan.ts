// Compares a service's records with what its definition requires, and lists the writes. Read-only.
import {
  PORT_SHARES_LEVEL,
  PROTECTION_LEVEL,
  STABLE_WEIGHTS_LEVEL,
} from '../../../shared/model/levels/replay-levels.ts';
import { recordCost } from '../catalog/catalog.ts';
import { type FailoverSources, type Source, subsetIn } from './failover-sources.ts';
import {
  isListedAs,
  isServing,
  type Listing,
  type Member,
  subsetName,
  unweightedListing,
} from './members.ts';
import type { Membership } from './membership.ts';
import {
  assignWeights,
  chooseScale,
  DEFAULT_SCALE,
  highest,
  MAX_UNIFORM,
  sum,
} from '../model/weights.ts';

export interface Write {
  readonly member: Member;
  /** Undefined removes the copy. */
  readonly listing: Listing | undefined;
}

export interface Plan {
  readonly writes: readonly Write[];
  /** Writes remain for a later log entry. */
  readonly isDeferred: boolean;
  readonly scale: number;
}

/** Members that divide a percentage of the traffic by their registered weights. */
interface Share {
  readonly percent: number;
  readonly members: readonly Member[];
}

interface Group extends Share {
  readonly name: string;
}

export function planWrites(membership: Membership, allowance: number): Plan {
  const { members, obsolete, shares, stored, sources } = membership;
  const subsets = shares.map((): Member[] => []);
  const idle: Member[] = [];
  for (const member of members)
    (isServing(member, shares) ? subsets[member.subset] : idle)?.push(member);
  const groups = subsets
    .flatMap((subset, at) => divideByPort(subset, shares[at] ?? 0))
    .flatMap((share) => groupsOf(share, sources));
  const isUndivided = shares.length === 1 && groups.every(({ name }) => name === groups[0]?.name);
  const removals = Array.from(obsolete.values(), (member) => ({ member, listing: undefined }));
  const withdrawals = [...removals, ...writesFor(idle, unweightedListing)];
  if (isUndivided && !mixesRemoteSplit(subsets[0] ?? [])) {
    const writes = writesFor(subsets[0] ?? [], unweightedListing);
    return { ...takeShare([withdrawals, writes], allowance), scale: DEFAULT_SCALE };
  }
  const weighted = groups.map(weigh);
  const scale = chooseScale(weighted, stored.scale);
  const lists = weighted.map((subset) => weightWrites(subset, scale));
  return { ...takeShare([withdrawals, ...lists], allowance), scale };
}

/** The member's weight in the group, or 0 if it has none yet. */
export const currentWeight = ({ listing }: Member, group: string): number =>
  listing?.status === 'healthy' && listing.subset === group ? listing.weight : 0;

/** What the weights of a group are computed from. */
export function weigh(group: Group) {
  const { members, percent, name } = group;
  const registered = members.map(({ registeredWeight }) => registeredWeight);
  return {
    group,
    percent,
    isUniform: members.length <= MAX_UNIFORM && spansZones(members),
    registered,
    current: members.map((member) => currentWeight(member, name)),
    size: members.length,
    weight: sum(registered),
    heaviest: highest(registered),
  };
}

export function weightWrites(subset: ReturnType<typeof weigh>, scale: number): readonly Write[] {
  const { group, isUniform } = subset;
  let weights = assignWeights(subset, scale);
  // The next resolution reads the common factor from the rounded weights, so round as it will.
  if (isUniform && group.members.some(({ level }) => level >= STABLE_WEIGHTS_LEVEL))
    weights = assignWeights({ ...subset, current: weights }, scale);
  return writesFor(group.members, (_, at) => ({
    status: 'healthy',
    weight: weights[at] ?? 1,
    subset: group.name,
  }));
}

const spansZones = (members: readonly Member[]): boolean =>
  members.some(({ zone, level }) => level >= PROTECTION_LEVEL && zone !== members[0]?.zone);

/**
 * Most clients skip members without a port, so those with one divide the whole percentage. The
 * others keep their part of it, for DNS clients and named ports.
 */
function divideByPort(members: readonly Member[], percent: number): readonly Share[] {
  const portless = members.filter(({ hasPort, level }) => !hasPort && level >= PORT_SHARES_LEVEL);
  if (portless.length === 0 || portless.length === members.length) return [{ percent, members }];
  return [
    { percent, members: members.filter(({ hasPort }) => hasPort) },
    { percent: (percent * weightOf(portless)) / weightOf(members), members: portless },
  ];
}

/**
 * Divides a subset further where it has failed over to a service with a split. That service keeps
 * the share of its registered weights, and its own percentages apply within that share. The
 * registered weights of a mirrored split already contain its percentages.
 */
function groupsOf({ members, percent }: Share, sources: FailoverSources): readonly Group[] {
  const [first] = members;
  if (first === undefined) return [];
  const name = subsetName(first);
  // Failover copies come last.
  if (members.at(-1)?.role !== 'failover' && !mixesRemoteSplit(members))
    return [{ name, percent, members }];
  const percentOf = (some: readonly Member[]): number =>
    (percent * weightOf(some)) / weightOf(members);
  const splitSourceOf = ({ role, record }: Member): Source | undefined => {
    const source =
      role === 'failover' ? sources.of(record.namespace, record.serviceName) : undefined;
    return source !== undefined && source.subsets.length > 1 ? source : undefined;
  };
  return [...Map.groupBy(members, splitSourceOf)].flatMap(([source, copies]) => {
    if (source === undefined) {
      const nameOf = ({ record, remoteSubset }: Member): string =>
        remoteSubset === '' ? name : `${name}/${record.serviceName}/${remoteSubset}`;
      return Array.from(Map.groupBy(copies, nameOf), ([partName, part]) => ({
        name: partName,
        percent: percentOf(part),
        members: part,
      }));
    }
    const parts = [...Map.groupBy(copies, (member) => subsetIn(source, member))];
    const unit = percentOf(copies) / sum(parts.map(([at]) => source.shares[at] ?? 0));
    return parts.map(([at, part]) => ({
      name: `${name}/${part[0]?.record.serviceName}/${at + 1}`,
      percent: unit * (source.shares[at] ?? 0),
      members: part,
    }));
  });
}

/** Without copies, a mirrored service keeps the weights that its mirror has registered. */
const mixesRemoteSplit = (members: readonly Member[]): boolean =>
  members.some(({ remoteSubset }) => remoteSubset !== '') &&
  members.some(({ role }) => role !== 'own');

const weightOf = (members: readonly Member[]): number =>
  sum(members.map(({ registeredWeight }) => registeredWeight));

function writesFor(
  members: readonly Member[],
  wanted: (member: Member, at: number) => Listing,
): readonly Write[] {
  const writes: Write[] = [];
  let at = 0;
  for (const member of members) {
    const listing = wanted(member, at++);
    if (!isListedAs(member, listing)) writes.push({ member, listing });
  }
  return writes;
}

/** `Membership` has already limited the new copies. */
const costOf = ({ member }: Write): number => (member.published ? recordCost(member.record) : 0);

/**
 * Takes the same fraction of each list, and at least one write. Traffic therefore moves evenly from
 * the old shares to the new ones, and a service that gets other instances is never empty.
 */
function takeShare(all: readonly (readonly Write[])[], allowance: number): Omit<Plan, 'scale'> {
  const total = sum(all.map((list) => sum(list.map(costOf))));
  if (total <= allowance) return { writes: all.flat(), isDeferred: false };
  // Members also leave their former subsets evenly.
  const lists = all.flatMap((list) => [
    ...Map.groupBy(list, ({ member }) => member.listing?.subset).values(),
  ]);
  const writes = lists.flatMap((list) => {
    let remaining = (allowance * sum(list.map(costOf))) / total;
    return list.filter((write) => {
      const isTaken = remaining > 0 || write.member.published === undefined;
      remaining -= costOf(write);
      return isTaken;
    });
  });
  return { writes, isDeferred: writes.length < sum(lists.map(({ length }) => length)) };
}
