// Peer admission: accepts or rejects a peer's handshake (`Hello`), on both inbound and outbound
// streams. Each rejection message says how to fix the problem.
import type { LogIndex, NodeId, Term } from '../../../shared/lib/ids.ts';
import { MIN_LEVEL } from '../../../shared/model/levels/command-levels.ts';
import { peerLevel, clusterLevel, isAbsentReplica } from '../../ports/cluster-record.ts';
import {
  type ClusterRecord,
  type Hello,
  type MemberIdentity,
  PROTOCOL_VERSION,
  type Rejection,
} from '../../ports/peer-protocol.ts';

export interface AdmissionRules {
  readonly self: MemberIdentity;
  readonly clusterId: string;
  /** The nodes of --initial-members, which are admitted before the cluster has formed. */
  readonly initialIds: readonly NodeId[];
  /**
   * The configurations whose members are admitted, newest first (runtime/membership.ts). Empty if
   * this node knows of no cluster yet.
   */
  readonly records: readonly ClusterRecord[];
  /** The log index of the newest configuration, or 0 if there is none. */
  readonly configurationIndex: LogIndex;
  /** The term of the last entry in this node's log. */
  readonly lastTerm: Term;
  /** Set while this node is joining or rejoining a cluster. */
  readonly joining: JoinState | undefined;
}

/** What a joining node knows about the cluster before it receives the log. */
export interface JoinState {
  /** The members listed in the join response. */
  readonly members: readonly MemberIdentity[];
  /** The cluster's UUID, taken from the first admitted member; '' until then. */
  readonly clusterUuid: string;
}

/** Returns the reason to reject the peer, or undefined to admit it. */
export function checkAdmission(hello: Hello, rules: AdmissionRules): Rejection | undefined {
  const { self, clusterId, records, joining } = rules;
  if (hello.protocolVersion !== PROTOCOL_VERSION) {
    return {
      reason: 'protocolVersion',
      message: `${self.nodeId} speaks peer protocol ${PROTOCOL_VERSION} and ${hello.nodeId} speaks ${hello.protocolVersion}: run the same version of rollcall on both`,
    };
  }
  if (hello.clusterId !== clusterId) {
    return {
      reason: 'otherCluster',
      message: `${self.nodeId} belongs to cluster "${clusterId}" and ${hello.nodeId} to "${hello.clusterId}": check --cluster-id and the peer addresses`,
    };
  }
  if (hello.target !== self.nodeId || hello.nodeId === self.nodeId) {
    return {
      reason: 'wrongTarget',
      message: `this is ${self.nodeId}, and ${hello.nodeId} tried to reach ${hello.target}: check the addresses in --initial-members`,
    };
  }
  if (peerLevel(hello) < MIN_LEVEL) return rejectBeforeFloor(hello);
  const level = Math.max(...records.map(clusterLevel));
  if (peerLevel(hello) < level) return rejectOutdated(hello, level, rules);
  const [record] = records;
  if (record !== undefined) return memberAdmission(hello, rules, record);
  if (joining !== undefined) return joinerAdmission(hello, self, joining);
  if (rules.initialIds.includes(hello.nodeId)) return undefined;
  return {
    reason: 'notAMember',
    message:
      hello.clusterUuid === ''
        ? `${hello.nodeId} is not among the --initial-members of ${self.nodeId}: list the same members on every node`
        : `${self.nodeId} has an empty data directory, and has not joined the cluster of ${hello.nodeId}: see its status`,
  };
}

function rejectBeforeFloor({ nodeId, softwareVersion }: Hello): Rejection {
  return {
    // The oldest releases know no other reason that fits.
    reason: 'protocolVersion',
    message: `${nodeId} runs a version of rollcall (${softwareVersion}) before 0.7.0, which cannot share a cluster with later ones: stop all such nodes, and start them with the new version; their data directories stay as they are`,
  };
}

/**
 * Rejects a peer whose version cannot read the commands that the log holds or may hold from now on.
 */
function rejectOutdated(hello: Hello, level: number, { clusterId }: AdmissionRules): Rejection {
  const { nodeId, softwareVersion } = hello;
  return {
    reason: 'protocolVersion',
    message: `${nodeId} runs a version of rollcall (${softwareVersion}) that reads commands up to level ${peerLevel(hello)}, and cluster "${clusterId}" is at level ${level}: start ${nodeId} with the version that the other nodes run; its data directory stays as it is`,
  };
}

/**
 * A peer with a more up-to-date log (Raft paper, section 5.4.1) may know of members that this node
 * does not. The index alone is not enough: a configuration that was never committed may have a
 * higher index than those that replaced it. If the last terms are equal, one log is a prefix of the
 * other, so the higher index is the newer configuration.
 */
export function hasNewerLog(
  hello: Hello,
  local: Pick<AdmissionRules, 'configurationIndex' | 'lastTerm'>,
): boolean {
  if (hello.clusterUuid === '') return false;
  if (hello.lastTerm !== local.lastTerm) return hello.lastTerm > local.lastTerm;
  return hello.configurationIndex > local.configurationIndex;
}

/**
 * Whether the peer lost its log and is requesting readmission (docs/design/storage.md), or has been
 * accepted but is not a member yet. Such a peer is admitted only to request readmission; its Raft
 * messages are ignored.
 */
export function mayRejoin(hello: Hello, records: readonly ClusterRecord[]): boolean {
  const { nodeId, incarnation, replaces = [] } = hello;
  return records.some(
    ({ members, pendingRejoins = [] }) =>
      members.some((member) => member.nodeId === nodeId && replaces.includes(member.incarnation)) ||
      pendingRejoins.some(
        ({ member }) =>
          member.nodeId === nodeId && [incarnation, ...replaces].includes(member.incarnation),
      ),
  );
}

/**
 * Detects a copied data directory: two processes with the same incarnation would vote twice under
 * one id. `running` is the peer currently connected under that id. A process that restarted at
 * another address has closed its old streams first.
 */
export function copiedDataDirRejection(
  hello: Hello,
  running: Hello | undefined,
): Rejection | undefined {
  if (running?.incarnation !== hello.incarnation) return undefined;
  if (running.peerAddress === hello.peerAddress) return undefined;
  const { nodeId, peerAddress } = hello;
  return {
    reason: 'copy',
    message: `the data directory of the node at ${peerAddress} is a copy of ${nodeId}'s, which runs at ${running.peerAddress}: keep one of the two; another node starts with an empty data directory, a different name and --join`,
  };
}

function joinerAdmission(
  hello: Hello,
  self: MemberIdentity,
  { members, clusterUuid }: JoinState,
): Rejection | undefined {
  if (clusterUuid !== '' && hello.clusterUuid !== '' && hello.clusterUuid !== clusterUuid) {
    const [theirs, ours] = [shortId(hello.clusterUuid), shortId(clusterUuid)];
    return {
      reason: 'otherCluster',
      message: `${hello.nodeId} belongs to a cluster with the uuid ${theirs}, and ${self.nodeId} is trying to rejoin the one with the uuid ${ours}: ${NEW_EPOCH_ADVICE}`,
    };
  }
  const isListed = members.some((member) => isSameNode(member, hello));
  const known = clusterUuid === '' ? isListed : hello.clusterUuid === clusterUuid;
  if (known && hello.clusterUuid !== '') return undefined;
  return {
    reason: 'notAMember',
    message: `${self.nodeId} is joining and has not learned of ${hello.nodeId} from the cluster yet: the connection will be retried`,
  };
}

function memberAdmission(
  hello: Hello,
  rules: AdmissionRules,
  record: ClusterRecord,
): Rejection | undefined {
  const { self, records } = rules;
  if (hello.clusterUuid !== '' && hello.clusterUuid !== record.clusterUuid) {
    const [theirs, ours] = [shortId(hello.clusterUuid), shortId(record.clusterUuid)];
    return {
      reason: 'otherCluster',
      message: `${self.nodeId} (uuid ${ours}) and ${hello.nodeId} (uuid ${theirs}) hold data of two different clusters named "${record.clusterId}": check the peer addresses and data directories; ${NEW_EPOCH_ADVICE}`,
    };
  }
  if (records.some(({ members }) => members.some((member) => isSameNode(member, hello)))) {
    return undefined;
  }
  if (hasNewerLog(hello, rules) || mayRejoin(hello, records)) return undefined;
  const existing = record.members.find(({ nodeId }) => nodeId === hello.nodeId);
  // A member that an operator added in advance has no incarnation yet, and is claimed by the first
  // node with that id and an empty disk. The exception is a node that is rejoining automatically
  // after the operator removed it.
  const isNew = hello.clusterUuid === '' && hello.replaces === undefined;
  if (existing?.incarnation === '' && isNew) return undefined;
  return rejectNonMember(hello, record, existing);
}

function rejectNonMember(
  hello: Hello,
  record: ClusterRecord,
  existing: MemberIdentity | undefined,
): Rejection {
  const { nodeId } = hello;
  const cluster = `cluster "${record.clusterId}" (uuid ${shortId(record.clusterUuid)})`;
  if (existing !== undefined && existing.incarnation !== '') {
    return {
      reason: 'otherIncarnation',
      message: `${nodeId} is a member of ${cluster} with another data directory (incarnation ${shortId(existing.incarnation)}, not ${shortId(hello.incarnation)}): start it with its old data directory; if that is lost it cannot vote under the old name: remove the member (rollcall member remove ${nodeId}) and start it with an empty data directory and --join`,
    };
  }
  const returning =
    isAbsentReplica(record, nodeId, [hello.incarnation]) &&
    'it was unreachable for too long, and is being added again';
  if (hello.clusterUuid !== '') {
    const next = returning || 'to return, start it with an empty data directory and --join';
    return { reason: 'removed', message: `${nodeId} was removed from ${cluster}: ${next}` };
  }
  return {
    reason: 'notAMember',
    message: `${nodeId} is not a member of ${cluster}: ${returning || 'start it with an empty data directory and --join'}`,
  };
}

function isSameNode(member: MemberIdentity, hello: Hello): boolean {
  return member.nodeId === hello.nodeId && member.incarnation === hello.incarnation;
}

/** Shortens an incarnation or UUID to a prefix that is enough to distinguish two. */
export function shortId(hex: string): string {
  return hex.slice(0, 8);
}

/**
 * Advice for a node that still looks for the old cluster after `snapshot restore` or `recover`
 * began a new epoch (docs/design/storage.md).
 */
export const NEW_EPOCH_ADVICE =
  'if one of them was made by rollcall snapshot restore or recover since, start the nodes that should belong to it with an empty data directory and --join';
