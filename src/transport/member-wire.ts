// Wire encoding of members and membership requests as positional arrays. The format may only be
// extended, and the golden files in test/unit/transport/golden verify it.
import type { NodeId } from '../lib/ids.ts';
import {
  type Fields,
  asFields,
  flagAt,
  asList,
  MalformedArrayError,
  textAt,
} from '../lib/positional.ts';
import {
  MAX_LOG_LOSSES,
  type Member,
  type MemberChange,
  type MemberIdentity,
  type MemberOutcome,
} from '../ports/peer-protocol.ts';
import { errorCodes, failureFromFields } from './failure-wire.ts';
import { nodeIdAt, enumCodec } from './fields.ts';

const changeKinds = enumCodec<MemberChange['kind']>({
  add: 0,
  promote: 1,
  remove: 2,
  transfer: 3,
  replace: 4,
});
const outcomeKinds = enumCodec<MemberOutcome['kind']>({ done: 0, failed: 1 });

export const memberToArray = (member: MemberIdentity): readonly unknown[] => [
  member.nodeId,
  member.incarnation,
  member.peerAddress,
  member.clientAddress,
];

/** Reads the four fields of a member that start at `position`. */
export const memberAt = (fields: Fields, position: number, label: string): MemberIdentity => ({
  nodeId: nodeIdAt(fields, position, `${label}.nodeId`),
  incarnation: textAt(fields, position + 1, `${label}.incarnation`),
  peerAddress: textAt(fields, position + 2, `${label}.peerAddress`),
  clientAddress: textAt(fields, position + 3, `${label}.clientAddress`),
});

const memberToRow = (member: Member): readonly unknown[] => [
  ...memberToArray(member),
  member.learner,
];

function memberFromRow(value: unknown): Member {
  const fields = asFields(value, 5, 'member');
  return { ...memberAt(fields, 0, 'member'), learner: flagAt(fields, 4, 'member.learner') };
}

export function memberChangeToArray(change: MemberChange): readonly unknown[] {
  const tag = changeKinds.numberOf(change.kind);
  switch (change.kind) {
    case 'add':
      return [tag, memberToRow(change.member)];
    case 'promote':
    case 'remove':
    case 'transfer':
      return [tag, change.nodeId];
    case 'replace':
      return [tag, [...memberToArray(change.member), change.lost]];
  }
}

export function memberChangeFromFields(fields: Fields): MemberChange {
  const kind = changeKinds.nameAt(asFields(fields, 2, 'change'), 0, 'change kind');
  switch (kind) {
    case 'add':
      return { kind, member: memberFromRow(fields[1]) };
    case 'promote':
    case 'remove':
      return { kind, nodeId: nodeIdAt(fields, 1, `${kind}.nodeId`) };
    case 'transfer':
      return { kind, nodeId: textAt(fields, 1, `${kind}.nodeId`) as NodeId | '' };
    case 'replace': {
      const row = asFields(fields[1], 5, kind);
      return { kind, member: memberAt(row, 0, kind), lost: incarnationsAt(row, 4, `${kind}.lost`) };
    }
  }
}

/** Reads the former incarnations (data directory ids) of a node that lost its log. */
export function incarnationsAt(fields: Fields, position: number, label: string): readonly string[] {
  const lost = asList(fields[position], label);
  if (lost.length > MAX_LOG_LOSSES) {
    throw new MalformedArrayError(`${label}: ${lost.length}, limit ${MAX_LOG_LOSSES}`);
  }
  return lost.map((_, at) => textAt(lost, at, label));
}

export function memberOutcomeToArray(outcome: MemberOutcome): readonly unknown[] {
  const tag = outcomeKinds.numberOf(outcome.kind);
  switch (outcome.kind) {
    case 'done':
      return [tag, outcome.members.map(memberToRow)];
    case 'failed':
      return [tag, errorCodes.numberOf(outcome.code), outcome.message];
  }
}

export function memberOutcomeFromFields(fields: Fields): MemberOutcome {
  const kind = outcomeKinds.nameAt(fields, 0, 'outcome kind');
  switch (kind) {
    case 'done':
      return {
        kind,
        members: asList(asFields(fields, 2, kind)[1], `${kind}.members`).map(memberFromRow),
      };
    case 'failed':
      return failureFromFields(fields);
  }
}
