// This node's view of its peers: which are admitted, which are trusted for Raft messages, their
// addresses, and recent rejections.
import { NEWEST_LEVEL } from '../../../shared/model/levels/command-levels.ts';
import type { NodeId } from '../../../shared/lib/ids.ts';
import { peerLevel, clusterLevel } from '../../ports/cluster-record.ts';
import {
  checkAdmission,
  copiedDataDirRejection,
  type JoinState,
  hasNewerLog,
  mayRejoin,
} from './admission.ts';
import {
  type Hello,
  type LostLog,
  type Member,
  type MemberChange,
  type MemberIdentity,
  NEWEST_FRAME,
  PROTOCOL_VERSION,
  type Rejection,
  type RejectionReason,
} from '../../ports/peer-protocol.ts';
import type { Environment } from '../runtime/environment.ts';
import type { MembershipView } from '../runtime/membership.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';

interface Context extends Pick<Environment, 'options'> {
  readonly membership: MembershipView;
  readonly core: RaftHandle;
}

interface RecentRejection {
  readonly reason: RejectionReason;
  readonly message: string;
  readonly atMs: number;
  /** When this peer first gave this reason. */
  readonly sinceMs: number;
}

/** A rejection recurs at each redial, so a rejection older than this no longer applies. */
const REJECTION_TTL_MS = 15_000;
/**
 * How long peers must report a copied data directory before this node exits. It is longer than any
 * peer takes to detect a vanished host, so that a node that restarted at another address is
 * admitted instead of exiting.
 */
const COPIED_DATA_DIR_GRACE_MS = 10_000;
/**
 * The maximum number of node ids remembered, including non-members. Non-members are rejected, so
 * there are few of them.
 */
const MAX_TRACKED = 256;

export class Peers {
  readonly #node: Context;
  readonly #connected = new Map<NodeId, Hello>();
  /** The last accepted handshake (`Hello`) for each node id. */
  readonly #admitted = new Map<NodeId, Hello>();
  readonly #rejections = new Map<NodeId, RecentRejection>();
  #joining: JoinState | undefined;

  constructor(node: Context) {
    this.#node = node;
  }

  hello(): Hello {
    const { self, clusterId, softwareVersion, replaces } = this.#node.options;
    const { membership, core } = this.#node;
    const lost = membership.selfStatus === 'member' ? undefined : replaces?.incarnations;
    return {
      ...self,
      protocolVersion: PROTOCOL_VERSION,
      clusterId,
      clusterUuid: membership.record?.clusterUuid ?? '',
      softwareVersion,
      target: self.nodeId,
      configurationIndex: membership.index,
      lastTerm: core.lastTerm,
      ...(lost === undefined ? {} : { replaces: lost }),
      newestFrame: NEWEST_FRAME,
      commandLevel: NEWEST_LEVEL,
    };
  }

  /**
   * Called if this node lost its log. From then on it connects only to members of its former
   * cluster.
   */
  rejoining({ members, clusterUuid }: LostLog): void {
    const known = [...members, ...this.#node.options.initialMembers];
    this.#joining = {
      members: known.map((member) => ({ ...MEMBER_DEFAULTS, ...member })),
      clusterUuid,
    };
  }

  /** Records that this node is joining, and which members it knows of. */
  joining(members: readonly MemberIdentity[]): void {
    this.#joining = { members, clusterUuid: this.#joining?.clusterUuid ?? '' };
  }

  /** The UUID of this node's cluster. On a joining node, '' until a member has been admitted. */
  get clusterUuid(): string {
    return this.#node.membership.record?.clusterUuid ?? this.#joining?.clusterUuid ?? '';
  }

  admit(hello: Hello): Rejection | undefined {
    const { self, clusterId } = this.#node.options;
    const { records, index } = this.#node.membership;
    const rejection = checkAdmission(hello, {
      self,
      clusterId,
      initialIds: this.initialIds(),
      records,
      configurationIndex: index,
      lastTerm: this.#node.core.lastTerm,
      joining: this.#joining,
    });
    const reason = rejection ?? copiedDataDirRejection(hello, this.#connected.get(hello.nodeId));
    if (reason !== undefined) return reason;
    if (this.#joining?.clusterUuid === '') {
      this.#joining = { ...this.#joining, clusterUuid: hello.clusterUuid };
    }
    this.#admitted.delete(hello.nodeId);
    this.#admitted.set(hello.nodeId, hello);
    evictOldest(this.#admitted);
    return undefined;
  }

  connected(hello: Hello): void {
    this.#connected.set(hello.nodeId, hello);
    this.#rejections.delete(hello.nodeId);
  }

  disconnected(peer: NodeId): void {
    this.#connected.delete(peer);
  }

  rejected(peer: NodeId, { message, reason }: Rejection): void {
    const { clock, log } = this.#node.options;
    const atMs = clock.now();
    const before = this.#rejections.get(peer);
    const sinceMs = before?.reason === reason ? before.sinceMs : atMs;
    if (before?.message !== message) {
      log.warn({ event: 'peer_refused', peer, reason, detail: message });
    }
    this.#rejections.delete(peer);
    this.#rejections.set(peer, { reason, message, atMs, sinceMs });
    evictOldest(this.#rejections);
  }

  isConnected(peer: NodeId): boolean {
    return this.#connected.has(peer);
  }

  /** Whether either side has recently rejected the handshake with this peer. */
  isRejected(peer: NodeId): boolean {
    return this.#recentRejections().some(([rejected]) => rejected === peer);
  }

  get connectedPeers(): readonly NodeId[] {
    return [...this.#connected.keys()];
  }

  /** The hello of the peer that is currently connected under this id. */
  helloOf(peer: NodeId): Hello | undefined {
    return this.#connected.get(peer);
  }

  /** Whether the peer is connected and its version supports this frame type number. */
  supports(peer: NodeId, frame: number): boolean {
    return (this.#connected.get(peer)?.newestFrame ?? 0) >= frame;
  }

  /**
   * Whether the peer's Raft messages are accepted (guarantee G14). It must be a member's current
   * incarnation, a peer with a newer configuration than this node, or this node's
   * current leader, which keeps leading until its own removal is committed.
   */
  isTrusted(peer: NodeId, leader: NodeId | undefined): boolean {
    const hello = this.#admitted.get(peer);
    if (hello === undefined || this.#isOutdated(hello)) return false;
    const { membership } = this.#node;
    if (membership.member(peer, hello.incarnation) !== undefined) return true;
    if (this.#hasNewerLog(hello)) return true;
    return leader === peer && membership.wasLastMember(peer, hello.incarnation);
  }

  /**
   * Whether the change is the peer's own request to replace a lost incarnation with the one in its
   * hello.
   */
  isRejoinRequest(peer: NodeId, change: MemberChange): boolean {
    const hello = this.#admitted.get(peer);
    if (hello === undefined || change.kind !== 'replace') return false;
    const { nodeId, incarnation } = change.member;
    return nodeId === peer && incarnation === hello.incarnation;
  }

  /**
   * Whether the peer's responses count: its admitted incarnation is a member of the configuration
   * in effect.
   */
  isFromMember(peer: NodeId): boolean {
    return this.#isMember(peer, this.#admitted.get(peer));
  }

  /**
   * Whether the stream to this id leads to the member of the configuration in effect, and not to an
   * earlier or later incarnation.
   */
  isCurrentMember(peer: NodeId): boolean {
    return this.#isMember(peer, this.#connected.get(peer));
  }

  /**
   * Returns the admitted peers that no longer qualify: removed members, and versions that do not
   * support the current command level. Each is returned once.
   */
  takeDisqualified(leader: NodeId | undefined): readonly NodeId[] {
    if (this.#node.membership.record === undefined) return [];
    const disqualified = [...this.#admitted.values()].filter(
      (hello) =>
        !this.isTrusted(hello.nodeId, leader) &&
        (this.#isOutdated(hello) ||
          !(this.#isAnnounced(hello) || mayRejoin(hello, this.#node.membership.records))),
    );
    for (const { nodeId } of disqualified) this.#admitted.delete(nodeId);
    return disqualified.map(({ nodeId }) => nodeId);
  }

  /** Forgets all admitted peers and returns them. */
  takeAdmitted(): readonly NodeId[] {
    const admitted = [...this.#admitted.keys()];
    this.#admitted.clear();
    return admitted;
  }

  /** Whether a peer reported a cluster in its handshake, or rejected this node as a non-member. */
  get reportCluster(): boolean {
    return (
      this.#connected.values().some(({ clusterUuid }) => clusterUuid !== '') ||
      this.#recentRejections().some(
        ([, { reason }]) => reason === 'otherIncarnation' || reason === 'notAMember',
      )
    );
  }

  /** The nodes of --initial-members, this one included. */
  initialIds(): readonly NodeId[] {
    return this.#node.options.initialMembers.map((member) => member.nodeId);
  }

  /**
   * The peers to keep streams to: members, peers with a more up-to-date log, and the current
   * leader, which keeps leading until its own removal is committed and needs responses for that.
   * Uses the address in the peer's handshake, else the configured one, else the one in the cluster
   * record.
   */
  dialTargets(
    leader: NodeId | undefined,
  ): readonly { readonly nodeId: NodeId; readonly address: string }[] {
    const { options, membership } = this.#node;
    const configured = new Map(
      options.initialMembers.map((member) => [member.nodeId, member.peerAddress]),
    );
    const found = new Map<NodeId, string>();
    const add = ({ nodeId, incarnation, peerAddress }: MemberIdentity): void => {
      const hello = this.#admitted.get(nodeId);
      const announced = hello?.incarnation === incarnation ? hello.peerAddress : undefined;
      const address = announced ?? configured.get(nodeId) ?? peerAddress;
      if (address !== '' && !found.has(nodeId)) found.set(nodeId, address);
    };
    for (const hello of this.#admitted.values()) {
      const isLeader =
        hello.nodeId === leader && membership.wasLastMember(hello.nodeId, hello.incarnation);
      if (isLeader || this.#hasNewerLog(hello)) add(hello);
    }
    for (const { members, pendingRejoins = [] } of membership.records) {
      for (const member of members) add(member);
      for (const { member } of pendingRejoins) add(member);
    }
    if (membership.selfStatus !== 'member')
      for (const member of this.#joining?.members ?? []) add(member);
    if (membership.record === undefined && this.#joining === undefined) {
      for (const member of options.initialMembers) add({ ...MEMBER_DEFAULTS, ...member });
    }
    found.delete(options.self.nodeId);
    return [...found].map(([nodeId, address]) => ({ nodeId, address }));
  }

  /**
   * The members of the configuration in effect, each with the addresses from its current handshake
   * if it is connected.
   */
  members(): readonly Member[] {
    const { options, membership } = this.#node;
    const listed = options.initialMembers.map((member) => ({ ...MEMBER_DEFAULTS, ...member }));
    return (membership.record?.members ?? listed).map((member) => {
      const { self } = options;
      const seen = member.nodeId === self.nodeId ? self : this.#connected.get(member.nodeId);
      const same = seen?.incarnation === member.incarnation || membership.record === undefined;
      if (seen === undefined || !same) return this.#withLastHello(member);
      const { nodeId, incarnation, peerAddress, clientAddress } = seen;
      return { ...member, nodeId, incarnation, peerAddress, clientAddress, ...advertisedIn(seen) };
    });
  }

  /**
   * Keeps a disconnected member's last HTTP address: a web page that the member served may still be
   * open in a browser, and the other nodes must still accept that origin. A replica likewise stays
   * one while its stream reconnects.
   */
  #withLastHello(member: Member): Member {
    const last = this.#admitted.get(member.nodeId);
    return last?.incarnation === member.incarnation ? { ...member, ...advertisedIn(last) } : member;
  }

  problems(): readonly string[] {
    return this.#recentRejections().map(([, { message }]) => message);
  }

  /** The rejection messages of members that know another incarnation under this node's id. */
  get incarnationErrors(): readonly string[] {
    const rejections = this.#recentRejections().filter(
      ([, { reason }]) => reason === 'otherIncarnation',
    );
    return rejections.map(([, { message }]) => message);
  }

  /**
   * The rejection message if peers have reported for `COPIED_DATA_DIR_GRACE_MS` that another
   * process has a copy of this data directory, in which case this node must exit. The rejecting
   * peers must outnumber the connected ones, so that neither process exits when the peers are
   * split.
   */
  get copiedDataDirError(): string | undefined {
    const rejections = this.#recentRejections().filter(([, { reason }]) => reason === 'copy');
    if (rejections.length <= this.#connected.size) return undefined;
    return rejections.find(
      ([, { atMs, sinceMs }]) => atMs >= sinceMs + COPIED_DATA_DIR_GRACE_MS,
    )?.[1].message;
  }

  /** Whether this node was removed from its cluster and will receive no further updates. */
  get isSelfRemoved(): boolean {
    return this.#node.membership.selfStatus === 'removed' || this.isReportedRemoved;
  }

  /** Unlike this node's own log, the other voters report a removal only once it is committed. */
  get isReportedRemoved(): boolean {
    return this.#isReported('removed', 'majority');
  }

  /**
   * Whether the voters now belong to another cluster, as after a restore. One report is enough for
   * a learner. A voter may hold the last good copy while one peer was set up wrongly.
   */
  get isSuperseded(): boolean {
    if (this.#rejections.size === 0) return false;
    const { membership, options } = this.#node;
    const self = membership.member(options.self.nodeId, options.self.incarnation);
    return this.#isReported('otherCluster', self?.learner === true ? 'any' : 'majority');
  }

  /** Whether enough of the other known voters reject this node for this reason. */
  #isReported(wanted: RejectionReason, needs: 'any' | 'majority'): boolean {
    if (this.#rejections.size === 0) return false;
    const voters = (this.#node.membership.record?.members ?? []).filter(({ learner }) => !learner);
    const names = new Set<NodeId>(voters.map(({ nodeId }) => nodeId));
    names.delete(this.#node.options.self.nodeId);
    const reports = this.#recentRejections().filter(
      ([peer, { reason }]) => reason === wanted && names.has(peer),
    );
    return reports.length > (needs === 'any' ? 0 : names.size / 2);
  }

  #recentRejections(): readonly (readonly [NodeId, RecentRejection])[] {
    const oldest = this.#node.options.clock.now() - REJECTION_TTL_MS;
    return [...this.#rejections].filter(([, { atMs }]) => atMs >= oldest);
  }

  #isMember(peer: NodeId, hello: Hello | undefined): boolean {
    if (hello === undefined || this.#isOutdated(hello)) return false;
    return this.#node.membership.isLatestMember(peer, hello.incarnation);
  }

  /**
   * Whether the peer runs a downgraded version that was admitted before the command level rose. It
   * must not receive commands that it cannot read.
   */
  #isOutdated(hello: Hello): boolean {
    return this.#node.membership.records.some((record) => peerLevel(hello) < clusterLevel(record));
  }

  #hasNewerLog(hello: Hello): boolean {
    const { membership, core } = this.#node;
    return hasNewerLog(hello, { configurationIndex: membership.index, lastTerm: core.lastTerm });
  }

  /** Whether the peer is a new, empty node that an operator added as a member in advance. */
  #isAnnounced({ nodeId, clusterUuid, replaces }: Hello): boolean {
    const isNew = clusterUuid === '' && replaces === undefined;
    return isNew && this.#node.membership.member(nodeId, '') !== undefined;
  }
}

const MEMBER_DEFAULTS = { incarnation: '', clientAddress: '', learner: false };

function evictOldest(map: Map<NodeId, unknown>): void {
  const [oldest] = map.keys();
  if (map.size > MAX_TRACKED && oldest !== undefined) map.delete(oldest);
}

type Advertised = Pick<Hello, 'httpAddress' | 'replica'>;

const advertisedIn = ({ httpAddress, replica }: Advertised): Advertised => ({
  ...(httpAddress !== undefined && { httpAddress }),
  ...(replica && { replica }),
});
