// Encoding of the cluster record (identity and membership) in the log. The bootstrap record is
// identical on every node: its members are sorted and its uuid is a digest of its content, so equal
// uuids imply the same members and incarnations. Later membership records keep the uuid and mark
// each member as a voter or a learner.
import { createHash } from 'node:crypto';
import { Packr } from 'msgpackr/pack';
import { FIRST_LEVEL } from '../../shared/model/levels/command-levels.ts';
import { assert } from '../../shared/lib/assert.ts';
import { checkShape } from '../../shared/msgpack/msgpack-shape.ts';
import { UnknownFormatError } from '../../shared/lib/unknown-format.ts';
import { type NodeId, nodeId } from '../../shared/lib/ids.ts';
import type { Membership } from '../raft/index.ts';
import { requireKnownLevel } from '../registry/index.ts';
import type {
  AbsentReplica,
  ClusterRecord,
  Hello,
  Member,
  MemberIdentity,
  PendingRejoin,
} from './peer-protocol.ts';

// Only positional arrays and no shared structures, so that the encoding is deterministic.
const packr = new Packr({ useRecords: false, moreTypes: false, copyBuffers: true });
/** Format of the bootstrap record, in which all members are voters. */
const BOOTSTRAP = 1;
/** Format of a membership record. */
const MEMBERSHIP = 2;
/** Format of a membership record that also stores the command level, used above level 1. */
const WITH_LEVEL = 3;
const LEARNER = 'learner';
const VOTER = 'voter';
/** Labels, which follow the role in a member's row. */
const REPLICA = 'replica';
const STOPPED = 'stopped';
const DEMOTED = 'demoted';

function memberRow(member: MemberIdentity): readonly string[] {
  return [member.nodeId, member.incarnation, member.peerAddress, member.clientAddress];
}

/** Returns the bootstrap record for these members, regardless of their order. */
export function bootstrapRecord(
  clusterId: string,
  members: readonly MemberIdentity[],
): ClusterRecord {
  const sorted = sortedById(members);
  const digest = createHash('sha256')
    .update(JSON.stringify([BOOTSTRAP, clusterId, sorted.map(memberRow)]))
    .digest('hex');
  return {
    clusterId,
    clusterUuid: digest.slice(0, 32),
    members: sorted.map(({ nodeId: id, incarnation, peerAddress, clientAddress }) => ({
      nodeId: id,
      incarnation,
      peerAddress,
      clientAddress,
      learner: false,
    })),
  };
}

/** Returns a copy with the given members. */
export function withMembers(record: ClusterRecord, members: readonly Member[]): ClusterRecord {
  return { ...record, members: sortedById(members) };
}

/** Returns a copy with the given list of rejoining members. */
export function withRejoins(
  before: ClusterRecord,
  pendingRejoins: readonly PendingRejoin[],
): ClusterRecord {
  const { pendingRejoins: _, ...record } = before;
  if (pendingRejoins.length === 0) return record;
  const sorted = pendingRejoins.toSorted((a, b) => (a.member.nodeId < b.member.nodeId ? -1 : 1));
  return { ...record, pendingRejoins: sorted };
}

/** Returns a copy with the given list of absent replicas. */
export function withAbsentReplicas(
  before: ClusterRecord,
  absentReplicas: readonly AbsentReplica[],
): ClusterRecord {
  const { absentReplicas: _, ...record } = before;
  return absentReplicas.length === 0 ? record : { ...record, absentReplicas };
}

/** Whether autopilot removed a read replica with this id and one of these incarnations. */
export const isAbsentReplica = (
  record: ClusterRecord | undefined,
  id: NodeId,
  incarnations: readonly string[],
): boolean =>
  record?.absentReplicas?.some(
    (one) => one.nodeId === id && incarnations.includes(one.incarnation),
  ) === true;

/** Returns the record at the given command level. */
export function withLevel(record: ClusterRecord, level: number): ClusterRecord {
  return level === clusterLevel(record) ? record : { ...record, level };
}

/** The command level of a configuration; defaults to FIRST_LEVEL. */
export function clusterLevel(record: { readonly level?: number | undefined } | undefined): number {
  return record?.level ?? FIRST_LEVEL;
}

/** The highest command level that a peer supports, according to its handshake (`Hello`). */
export const peerLevel = ({ commandLevel = FIRST_LEVEL }: Pick<Hello, 'commandLevel'>): number =>
  commandLevel;

/** Encodes the payload of the bootstrap entry. */
export function encodeClusterRecord(record: ClusterRecord): Uint8Array {
  return Uint8Array.from(
    packr.pack([BOOTSTRAP, record.clusterId, record.clusterUuid, record.members.map(memberRow)]),
  );
}

/** Encodes the payload of a membership entry. */
export function encodeMembership(record: ClusterRecord): Uint8Array {
  const rows = record.members.map((member) => [
    ...memberRow(member),
    member.learner ? LEARNER : VOTER,
    ...(member.replica === true ? [REPLICA] : []),
    ...(member.stopped === true ? [STOPPED] : []),
    ...(member.demoted === true ? [DEMOTED] : []),
  ]);
  const { clusterId, clusterUuid, pendingRejoins, level, intendedVoters } = record;
  const base = [clusterId, clusterUuid, rows];
  const rejoinRows = (pendingRejoins ?? []).map(rejoinRow);
  if (intendedVoters !== undefined) {
    // Older versions ignore this element and the labels. If one of them leads and changes the
    // membership, it drops both, and the next leader that knows them records them again.
    const numbers = [clusterLevel(record), intendedVoters].map(String);
    const format = level === undefined ? MEMBERSHIP : WITH_LEVEL;
    // 0.4.0 likewise ignores and drops the absent replicas, whose removal is then final.
    const absent = record.absentReplicas?.map((one) => [one.nodeId, one.incarnation]);
    const rest = absent === undefined ? numbers : [...numbers, absent];
    return Uint8Array.from(packr.pack([format, ...base, rejoinRows, ...rest]));
  }
  if (level !== undefined) {
    return Uint8Array.from(packr.pack([WITH_LEVEL, ...base, rejoinRows, String(level)]));
  }
  if (pendingRejoins === undefined) return Uint8Array.from(packr.pack([MEMBERSHIP, ...base]));
  // Older versions read the first four elements and ignore the fifth.
  return Uint8Array.from(packr.pack([MEMBERSHIP, ...base, rejoinRows]));
}

function rejoinRow({ member, lost, voter }: PendingRejoin): readonly string[] {
  return [...memberRow(member), voter ? VOTER : LEARNER, lost];
}

/**
 * Throws UnknownFormatError for a record from a later version, and InvariantError for invalid bytes
 * or a bootstrap record whose uuid does not match its digest.
 */
export function decodeClusterRecord(bytes: Uint8Array): ClusterRecord {
  const row = tryUnpack(bytes);
  assert(Array.isArray(row) && Number.isSafeInteger(row[0]), 'the entry holds a cluster record');
  const [format, clusterId, clusterUuid, rows, rejoinRows = [], level, intended, absent = []] =
    row as readonly unknown[];
  if (format !== BOOTSTRAP && format !== MEMBERSHIP && format !== WITH_LEVEL) {
    const found = `cluster record format ${String(format)}`;
    throw new UnknownFormatError(
      'an entry of the log',
      found,
      `formats ${BOOTSTRAP} to ${WITH_LEVEL}`,
    );
  }
  assert(typeof clusterId === 'string' && Array.isArray(rows), 'a cluster record has id and rows');
  assert(typeof clusterUuid === 'string', 'a cluster record has a uuid');
  if (format === BOOTSTRAP) {
    const record = bootstrapRecord(
      clusterId,
      rows.map((member: unknown) => decodeMember(member, 4)),
    );
    assert(record.clusterUuid === clusterUuid, 'the cluster uuid is the digest of the record');
    return record;
  }
  assert(Array.isArray(rejoinRows), 'rejoining members are a list');
  const members = rows.map(decodeLabelledMember);
  const size = intended === undefined ? {} : { intendedVoters: decodeNumber(intended) };
  assert(Array.isArray(absent), 'absent replicas are a list');
  const record = withRejoins(
    withAbsentReplicas({ clusterId, clusterUuid, members, ...size }, absent.map(decodeAbsent)),
    rejoinRows.map(decodeRejoin),
  );
  return format === WITH_LEVEL ? withLevel(record, decodeLevel(level)) : record;
}

function decodeNumber(part: unknown): number {
  const value = Number(part);
  assert(typeof part === 'string' && Number.isSafeInteger(value), 'a level or size is a number');
  return value;
}

const decodeLevel = (part: unknown): number =>
  requireKnownLevel(decodeNumber(part), 'an entry of the log');

function decodeLabelledMember(row: unknown): Member {
  const labels: readonly unknown[] = Array.isArray(row) ? row.slice(5) : [];
  return {
    ...decodeMember(row, 5),
    ...(labels.includes(REPLICA) && { replica: true }),
    ...(labels.includes(STOPPED) && { stopped: true }),
    ...(labels.includes(DEMOTED) && { demoted: true }),
  };
}

function decodeAbsent(row: unknown): AbsentReplica {
  const [id, incarnation] = Array.isArray(row) ? row.map(String) : [];
  assert(id !== undefined && incarnation !== undefined, 'an absent replica has a name');
  return { nodeId: nodeId(id), incarnation };
}

function decodeRejoin(row: unknown): PendingRejoin {
  const { learner, ...member } = decodeMember(row, 6);
  const lost: unknown = Array.isArray(row) ? row[5] : undefined;
  assert(typeof lost === 'string', 'a rejoining member has a lost incarnation');
  return { member, lost, voter: !learner };
}

function tryUnpack(bytes: Uint8Array): unknown {
  try {
    checkShape(bytes);
    return packr.unpack(bytes);
  } catch {
    return undefined;
  }
}

/**
 * Returns the voters and learners of a configuration for the Raft core on node `self`. Raft
 * identifies nodes by id only, so a former incarnation of this node in an old configuration is
 * given an id that no node has. Otherwise this node could become leader by counting votes as if it
 * were that former incarnation (guarantee G14).
 */
export function membershipOf(
  payload: Uint8Array,
  self: Pick<MemberIdentity, 'nodeId' | 'incarnation'>,
): Membership {
  const record = decodeClusterRecord(payload);
  const { members } = record;
  const nameOf = ({ nodeId: id, incarnation }: Member): NodeId =>
    id === self.nodeId && incarnation !== self.incarnation ? nodeId(`${id} before`) : id;
  const names = (learner: boolean): readonly NodeId[] =>
    members
      .filter((member) => member.learner === learner)
      .map(nameOf)
      .toSorted();
  return { voters: names(false), learners: names(true) };
}

function decodeMember(row: unknown, parts: number): Member {
  assert(Array.isArray(row) && row.length >= parts, `a member has ${parts} fields`);
  const [id, incarnation, peerAddress, clientAddress, role = VOTER] = row.map(String);
  assert(id !== undefined && incarnation !== undefined, 'a member has a name');
  assert(peerAddress !== undefined && clientAddress !== undefined, 'a member has addresses');
  assert(role === LEARNER || role === VOTER, 'a member is a voter or a learner');
  const learner = role === LEARNER;
  return { nodeId: nodeId(id), incarnation, peerAddress, clientAddress, learner };
}

function sortedById<T extends MemberIdentity>(members: readonly T[]): readonly T[] {
  return members.toSorted((a, b) => (a.nodeId < b.nodeId ? -1 : 1));
}
