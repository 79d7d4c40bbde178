// Pure functions that plan a membership change against the current cluster record. The result is a
// no-op, a new record to propose, or a rejection with its reason.
import type { ErrorCode } from '../../../shared/model/protocol/registry-error.ts';
import {
  isAbsentReplica,
  withAbsentReplicas,
  withMembers,
  withRejoins,
} from '../../ports/cluster-record.ts';
import type {
  ClusterRecord,
  Member,
  MemberChange,
  MemberIdentity,
  PendingRejoin,
} from '../../ports/peer-protocol.ts';

export type MemberPlan =
  | { readonly kind: 'done' }
  | { readonly kind: 'propose'; readonly record: ClusterRecord }
  | { readonly kind: 'rejected'; readonly code: ErrorCode; readonly message: string };

/** Includes learners. */
const MAX_MEMBERS = 32;
const MAX_ABSENT_REPLICAS = 128;
const DONE: MemberPlan = { kind: 'done' };

/** Plans any change except a leadership transfer, which does not alter the record. */
export function planChange(
  record: ClusterRecord,
  change: Exclude<MemberChange, { readonly kind: 'transfer' }>,
): MemberPlan {
  switch (change.kind) {
    case 'add':
      return planAdd(record, change.member);
    case 'promote':
      return planPromote(record, change.nodeId);
    case 'remove':
      return planRemove(record, change.nodeId);
    case 'replace':
      return planReplace(record, change.member, change.lost);
  }
}

/**
 * The intended number of voters for a cluster that has settled at `voters`. It is odd, because an
 * even number tolerates no more failures than one voter fewer, and at least 3, the smallest number
 * that tolerates any.
 */
export const intendedFor = (voters: number): number => Math.max(3, voters - 1 + (voters % 2));

export const countVoters = ({ members }: ClusterRecord): number =>
  members.filter(({ learner }) => !learner).length;

/**
 * Like `planChange`, for a change that an operator requested, which also states how many voters
 * the cluster should have. A single removal may be the first half of a replacement.
 */
export function planOperatorChange(...[record, change]: Parameters<typeof planChange>): MemberPlan {
  const plan = planChange(record, change);
  const { intendedVoters: before } = record;
  if (plan.kind !== 'propose' || before === undefined) return plan;
  const voters = countVoters(plan.record);
  let intendedVoters = before;
  if (change.kind === 'promote') intendedVoters = Math.max(before, intendedFor(voters));
  if (change.kind === 'remove' && voters < countVoters(record))
    intendedVoters = Math.min(before, intendedFor(voters + 1));
  return { kind: 'propose', record: { ...plan.record, intendedVoters } };
}

/** Makes a voter a learner. Unlike a removed member, it can return with its data directory. */
export function planDemotion(record: ClusterRecord, nodeId: string, isKept = false): MemberPlan {
  const member = record.members.find((known) => known.nodeId === nodeId);
  if (member === undefined) return DONE;
  return propose(record, { ...member, learner: true, ...(isKept && { demoted: true }) });
}

/** Removes a read replica, and records that it may return. */
export function planAbsence(record: ClusterRecord, nodeId: string): MemberPlan {
  const member = record.members.find((known) => known.nodeId === nodeId);
  const plan = planRemove(record, nodeId);
  if (member === undefined || plan.kind !== 'propose') return plan;
  const absent = [
    ...(record.absentReplicas ?? []),
    { nodeId: member.nodeId, incarnation: member.incarnation },
  ];
  return { ...plan, record: withAbsentReplicas(plan.record, absent.slice(-MAX_ABSENT_REPLICAS)) };
}

/** Plans the next step of a readmission: add the node as a learner, then promote it. */
export function planReadmission(record: ClusterRecord, { member }: PendingRejoin): MemberPlan {
  return record.members.some(({ nodeId }) => nodeId === member.nodeId)
    ? planPromote(record, member.nodeId)
    : planAdd(record, { ...member, learner: true });
}

function planAdd(record: ClusterRecord, member: Member): MemberPlan {
  const { nodeId, incarnation, peerAddress, clientAddress } = member;
  const existing = record.members.find((known) => known.nodeId === nodeId);
  if (existing === undefined) return planNewMember(record, { ...member, learner: true });
  const same = existing.incarnation === incarnation;
  if (!same && existing.incarnation !== '') {
    return rejectPlan('alreadyExists', idInUseMessage(existing));
  }
  const moved = existing.peerAddress !== peerAddress || existing.clientAddress !== clientAddress;
  if (same && !moved) return DONE;
  // A member that an operator added in advance has joined, or a member reports a new address. Its
  // role does not change.
  return propose(record, { ...existing, ...member, learner: existing.learner });
}

function planNewMember(record: ClusterRecord, member: Member): MemberPlan {
  const readmission = readmissionOf(record, member.nodeId);
  if (readmission !== undefined && readmission.member.incarnation !== member.incarnation) {
    return rejectPlan('alreadyExists', idInUseMessage(readmission.member));
  }
  const others = othersIn(record, member.nodeId);
  const conflict = addressConflict(others, member);
  if (conflict !== undefined) return conflict;
  const names = new Set<string>(others.map(({ nodeId }) => nodeId));
  if (names.size >= MAX_MEMBERS) {
    return rejectPlan(
      'failedPrecondition',
      `too many members in the cluster, limit ${MAX_MEMBERS}`,
    );
  }
  // A former learner needs no promotion, so adding it completes its readmission.
  return propose(
    readmission?.voter === false ? dropReadmission(record, member.nodeId) : record,
    member,
  );
}

function planPromote(record: ClusterRecord, nodeId: string): MemberPlan {
  const member = record.members.find((known) => known.nodeId === nodeId);
  if (member === undefined) return rejectNonMember(nodeId);
  if (!member.learner) return DONE;
  if (member.incarnation === '') {
    return rejectPlan(
      'failedPrecondition',
      `${nodeId} was announced but has not joined yet: start it with --join, then promote it`,
    );
  }
  const { replica: _, demoted: __, ...unlabelled } = member;
  return propose(dropReadmission(record, nodeId), { ...unlabelled, learner: false });
}

function planRemove(record: ClusterRecord, nodeId: string): MemberPlan {
  const member = record.members.find((known) => known.nodeId === nodeId);
  const rest = dropReadmission(record, nodeId);
  if (member === undefined) {
    // Cancels a pending readmission, or makes the removal of an absent replica final.
    const isKnown =
      readmissionOf(record, nodeId) !== undefined ||
      record.absentReplicas?.some((one) => one.nodeId === nodeId) === true;
    if (isKnown) return { kind: 'propose', record: dropAbsence(rest, nodeId) };
    return rejectNonMember(nodeId);
  }
  const remaining = record.members.filter((known) => known !== member);
  if (!remaining.some(({ learner }) => !learner)) return rejectLastVoter(nodeId);
  return { kind: 'propose', record: withMembers(rest, remaining) };
}

/**
 * Removes the lost incarnation and records its replacement. Only an incarnation that the requesting
 * node itself had may be removed this way, because an operator may since have given the node id to
 * another machine, or removed the member permanently.
 */
function planReplace(
  record: ClusterRecord,
  { nodeId, incarnation, peerAddress, clientAddress }: MemberIdentity,
  lost: readonly string[],
): MemberPlan {
  const member = { nodeId, incarnation, peerAddress, clientAddress };
  const existing = record.members.find((known) => known.nodeId === nodeId);
  const readmission = readmissionOf(record, nodeId);
  if (existing?.incarnation === incarnation) return DONE;
  if (existing !== undefined) {
    if (!lost.includes(existing.incarnation))
      return rejectPlan('alreadyExists', idInUseMessage(existing));
    const remaining = record.members.filter((known) => known !== existing);
    if (!remaining.some(({ learner }) => !learner)) return rejectLastVoter(nodeId);
    const conflict = addressConflict(othersIn(record, nodeId), member);
    if (conflict !== undefined) return conflict;
    const voter = !existing.learner || readmission?.voter === true;
    const next = { member, lost: existing.incarnation, voter };
    return { kind: 'propose', record: withMembers(withReadmission(record, next), remaining) };
  }
  if (isAbsentReplica(record, nodeId, lost))
    return planNewMember(record, { ...member, learner: true, replica: true });
  if (readmission === undefined) {
    return rejectPlan(
      'notFound',
      `${nodeId} was removed from the cluster: to return, start it with an empty data directory and --join`,
    );
  }
  if (readmission.member.incarnation === incarnation) return DONE;
  if (!lost.includes(readmission.member.incarnation)) {
    return rejectPlan('alreadyExists', idInUseMessage(readmission.member));
  }
  // The pending replacement has lost its log too.
  return { kind: 'propose', record: withReadmission(record, { ...readmission, member }) };
}

function propose(record: ClusterRecord, member: Member): MemberPlan {
  const others = record.members.filter(({ nodeId }) => nodeId !== member.nodeId);
  const rest = dropAbsence(record, member.nodeId);
  return { kind: 'propose', record: withMembers(rest, [...others, member]) };
}

function dropAbsence(record: ClusterRecord, nodeId: string): ClusterRecord {
  const others = (record.absentReplicas ?? []).filter((one) => one.nodeId !== nodeId);
  return withAbsentReplicas(record, others);
}

/** All members and nodes being readmitted, except `nodeId`. */
function othersIn({ members, pendingRejoins = [] }: ClusterRecord, nodeId: string) {
  const all = [...members, ...pendingRejoins.map(({ member }) => member)];
  return all.filter((one) => one.nodeId !== nodeId);
}

function addressConflict(
  others: readonly MemberIdentity[],
  { peerAddress }: MemberIdentity,
): MemberPlan | undefined {
  const owner = others.find((known) => known.peerAddress === peerAddress);
  if (owner === undefined) return undefined;
  return rejectPlan(
    'alreadyExists',
    `the peer address ${peerAddress} belongs to ${owner.nodeId}: remove that member first, or use another address`,
  );
}

function readmissionOf(record: ClusterRecord, nodeId: string): PendingRejoin | undefined {
  return record.pendingRejoins?.find(({ member }) => member.nodeId === nodeId);
}

/** Returns the record without the node's pending readmission. */
function dropReadmission(record: ClusterRecord, nodeId: string): ClusterRecord {
  const others = (record.pendingRejoins ?? []).filter(({ member }) => member.nodeId !== nodeId);
  return withRejoins(record, others);
}

function withReadmission(record: ClusterRecord, next: PendingRejoin): ClusterRecord {
  const others = dropReadmission(record, next.member.nodeId).pendingRejoins ?? [];
  return withRejoins(record, [...others, next]);
}

const idInUseMessage = ({ nodeId, incarnation }: MemberIdentity): string =>
  `${nodeId} is a member already, with another data directory (incarnation ${incarnation.slice(0, 8)}): remove it first, or choose another name`;

function rejectLastVoter(nodeId: string): MemberPlan {
  const message = `${nodeId} is the only voter: promote another one first`;
  return rejectPlan('failedPrecondition', message);
}

function rejectNonMember(nodeId: string): MemberPlan {
  return rejectPlan('notFound', `${nodeId} is not a member of the cluster`);
}

function rejectPlan(code: ErrorCode, message: string): MemberPlan {
  return { kind: 'rejected', code, message };
}
