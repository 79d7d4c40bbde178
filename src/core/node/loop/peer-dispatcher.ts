// Dispatches each incoming peer frame to its component, such as the Raft core, the write path
// or the lease table. A response is sent only if the stream to the requester has not
// broken since the request.
import type { NodeId, Revision } from '../../../shared/lib/ids.ts';
import type {
  AuthRequest,
  CallerFrame,
  ClockRequest,
  ClockResponse,
  DrainRequest,
  GrantUseRequest,
  GrantUseResponse,
  LastHeartbeatRequest,
  MemberRequest,
  PeerFrame,
  PinnedReport,
  WriteOutcome,
  WriteRequest,
  FormationFrame,
} from '../../ports/peer-protocol.ts';
import type { Message } from '../../raft/index.ts';
import {
  type PresentedCredentials,
  type Authentication,
  resolveGrant,
} from '../../registry/index.ts';
import { PeerRequests } from '../peers/peer-requests.ts';
import { isRequest, isResponse } from '../peers/raft-traffic.ts';
import type { Component } from '../runtime/component.ts';
import type { Checks } from '../checks/checks.ts';
import type { Barrier } from '../drains/barrier.ts';
import type { PendingWatchers } from '../drains/pending-watchers.ts';
import type { CrashDetector } from '../crashes/crash-detector.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Freshness } from '../runtime/freshness.ts';
import type { Health } from '../runtime/health.ts';
import type { HeartbeatRouter } from '../leases/heartbeat-router.ts';
import type { Leases } from '../leases/lease-table.ts';
import type { QuorumRounds } from '../runtime/rounds.ts';
import type { Writes } from './writes.ts';
import type { ClockOffset } from '../members/clock-offset.ts';
import type { MemberLabels } from '../members/member-labels.ts';
import type { Members } from '../members/members.ts';
import type { PeerOutbox } from '../peers/peer-outbox.ts';
import type { Peers } from '../peers/peers.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';
import type { DiskSpaceReports } from '../disk/disk-space-reports.ts';
import type { HashReports } from '../state/hash-reports.ts';
import type { LogRetention } from '../snapshots/log-retention.ts';
import type { SnapshotPull } from '../snapshots/snapshot-pull.ts';
import type { GrantUseSearch } from '../watches/grant-uses.ts';
import type { SnapshotSource } from '../snapshots/snapshot-source.ts';
import type { OverloadGrace } from '../leases/overload-grace.ts';
import type { CallerSearch } from '../callers/caller-search.ts';

interface Context
  extends Pick<
    Environment,
    'clock' | 'limits' | 'quorumMs' | 'firstId' | 'registry' | 'transport'
  > {
  readonly core: RaftHandle;
  readonly writes: Writes;
  readonly leases: Leases;
  readonly router: HeartbeatRouter;
  readonly members: Members;
  readonly labels: MemberLabels;
  readonly clockOffset: ClockOffset;
  readonly grantUses: GrantUseSearch;
  readonly callers: CallerSearch;
  readonly overloadGrace: OverloadGrace;
  readonly pendingWatchers: PendingWatchers;
  readonly pinnedWatchers: { onReport(from: NodeId, count: number): void };
  readonly barrier: Barrier;
  readonly peers: Peers;
  readonly streams: { onFormation(from: NodeId, frame: FormationFrame): void };
  readonly outbox: PeerOutbox;
  readonly snapshotSource: SnapshotSource;
  readonly snapshotPull: SnapshotPull;
  readonly retention: LogRetention;
  readonly hashes: HashReports;
  readonly diskReports: DiskSpaceReports;
  readonly checks: Checks;
  readonly crashDetector: CrashDetector;
  readonly health: Health;
  readonly freshness: Freshness;
  readonly rounds: QuorumRounds;
}

/**
 * Separates the request ids of `awaitApplied` from those of drains, which use the same frame type.
 * Drain ids start at `firstId` and stay far below this offset.
 */
const APPLIED_ID_OFFSET = 2 ** 31;

export class PeerDispatcher implements Component {
  readonly #node: Context;
  /**
   * A counter per peer, incremented when the stream to that peer breaks, because a response is only
   * valid for the process that sent the request. Not incremented when a stream opens: the peer
   * accepted the stream before this node learned of it, and may already have sent requests.
   */
  readonly #streamBreaks = new Map<NodeId, number>();
  readonly #heartbeats: PeerRequests<number>;
  readonly #authRequests: PeerRequests<Authentication>;
  readonly #appliedProbes: PeerRequests<true>;

  constructor(node: Context) {
    this.#node = node;
    this.#heartbeats = new PeerRequests(node.firstId);
    this.#authRequests = new PeerRequests(node.firstId);
    this.#appliedProbes = new PeerRequests(node.firstId + APPLIED_ID_OFFSET);
  }

  receive(from: NodeId, frames: readonly PeerFrame[]): void {
    for (const frame of frames) this.#dispatch(from, frame);
    this.#node.core.wake();
  }

  streamBroken(peer: NodeId): void {
    this.#streamBreaks.set(peer, this.#breakCount(peer) + 1);
    this.#node.leases.onDisrupted(peer);
  }

  /**
   * Asks the leader for the time of an instance's last heartbeat. Resolves with undefined on
   * timeout.
   */
  getLastHeartbeat(
    leader: NodeId,
    namespace: string,
    instanceId: string,
    deadlineMs: number,
  ): Promise<number | undefined> {
    return this.#heartbeats.request(leader, this.#deadline(deadlineMs), (id) =>
      this.#node.outbox.add(leader, { kind: 'lastHeartbeatRequest', id, namespace, instanceId }),
    );
  }

  /**
   * Asks the leader to authenticate a client. Resolves with undefined on timeout, or if the
   * leader's version does not support the request.
   */
  async requestAuthentication(
    leader: NodeId,
    credentials: PresentedCredentials,
    deadlineMs: number,
  ): Promise<Authentication | undefined> {
    const { peers, outbox } = this.#node;
    if (!peers.isConnected(leader)) return undefined;
    return this.#authRequests.request(leader, this.#deadline(deadlineMs), (id) =>
      outbox.add(leader, { kind: 'authRequest', id, credentials }),
    );
  }

  /** Resolves with true once the peer has applied the revision; with false after a timeout. */
  async awaitApplied(peer: NodeId, revision: Revision): Promise<boolean> {
    const { outbox, quorumMs: reportDurationMs } = this.#node;
    // A peer responds to a drain request with no instance as soon as it has applied the revision.
    const emptyDrain = { kind: 'drainRequest', namespace: '', instanceId: '' } as const;
    const applied = await this.#appliedProbes.request(peer, this.#deadline(Infinity), (id) =>
      outbox.add(peer, { ...emptyDrain, id, revision, reportDurationMs }),
    );
    return applied === true;
  }

  /**
   * Resolves the pending requests to this peer with undefined, because their responses are lost.
   */
  responsesLost(peer: NodeId): void {
    this.#heartbeats.failAllTo(peer);
    this.#authRequests.failAllTo(peer);
    this.#appliedProbes.failAllTo(peer);
  }

  /** Called for a request that could not be sent. Resolves it with undefined. */
  notSent({ kind, id }: LastHeartbeatRequest | AuthRequest): void {
    const requests = kind === 'authRequest' ? this.#authRequests : this.#heartbeats;
    requests.resolve(id, undefined);
  }

  /** Whether a request is waiting for its response or timeout. */
  get busy(): boolean {
    return this.#heartbeats.busy || this.#authRequests.busy;
  }

  tick(nowMs: number): void {
    this.#heartbeats.tick(nowMs);
    this.#authRequests.tick(nowMs);
    this.#appliedProbes.tick(nowMs);
  }

  stop(): void {
    this.tick(Number.POSITIVE_INFINITY);
  }

  #deadline(deadlineMs: number): number {
    const { clock, quorumMs } = this.#node;
    return Math.min(deadlineMs, clock.now() + quorumMs);
  }

  #dispatch(from: NodeId, frame: PeerFrame): void {
    const { writes, router, snapshotSource, snapshotPull, peers } = this.#node;
    const { members, streams, hashes, barrier, checks } = this.#node;
    switch (frame.kind) {
      case 'raft':
        return this.#onRaftMessage(from, frame.message);
      case 'formation':
        return streams.onFormation(from, frame);
      case 'writeRequest':
        return this.#serveWrite(from, frame);
      case 'writeResponse':
        return writes.onResponse(from, frame);
      case 'heartbeatRelay':
        return router.serve(from, frame, this.#reply(from));
      case 'heartbeatRelayResponse':
        return router.onResponse(frame);
      case 'lastHeartbeatRequest':
        return this.#serveLastHeartbeat(from, frame);
      case 'lastHeartbeatResponse':
        return this.#heartbeats.resolve(frame.id, frame.unixTimeMs);
      case 'authRequest':
        return this.#serveAuth(from, frame);
      case 'authResponse':
        return this.#authRequests.resolve(frame.id, frame.authentication);
      // These frames can mark a node as diverged, stop writes or take instances out of rotation, so
      // they are ignored if the sender has a member's id but not its incarnation (guarantees G12,
      // G14).
      case 'stateHash':
        if (!peers.isFromMember(from)) return;
        return hashes.onReport(from, frame.index, frame.hash);
      case 'checkerStatus':
      case 'checkAssignment':
      case 'checkResults':
      case 'probeRequest':
      case 'probeResponse':
        if (!peers.isFromMember(from)) return;
        return checks.onFrame(from, frame, this.#reply(from));
      case 'clockRequest':
      case 'clockResponse':
      case 'grantUseRequest':
      case 'grantUseResponse':
      case 'pinnedReport':
      case 'blockersRequest':
      case 'blockersResponse':
      case 'callersRequest':
      case 'callersResponse':
      case 'shutdownNotice':
      case 'freshnessReport':
      case 'diskReport':
      case 'overloadReport':
      case 'connectionReport':
        return this.#onMemberFrame(from, frame);
      case 'snapshotRequest':
        if (!this.#isTrusted(from)) return;
        return snapshotSource.serve(from, frame, this.#reply(from));
      case 'snapshotChunk':
        return snapshotPull.onChunk(from, frame);
      case 'logHold':
        if (!this.#isTrusted(from)) return;
        return this.#node.retention.hold(from, frame.index);
      case 'memberRequest':
        return this.#serveMembers(from, frame);
      case 'memberResponse':
        return members.onResponse(from, frame);
      case 'drainRequest':
        return this.#serveDrain(from, frame);
      case 'drainResponse':
        this.#appliedProbes.resolve(frame.id, true);
        return barrier.onResponse(from, frame);
    }
  }

  #onRaftMessage(from: NodeId, message: Message): void {
    const { peers, core, transport } = this.#node;
    if (!this.#isTrusted(from)) {
      // The peer's handshake may predate its readmission. The next one shows its newer log.
      if (isRequest(message)) transport.closeInbound(from);
      return;
    }
    if (isResponse(message) && !peers.isFromMember(from)) return;
    core.push({ kind: 'message', from, message });
  }

  #onMemberFrame(
    from: NodeId,
    frame:
      | ClockRequest
      | ClockResponse
      | GrantUseRequest
      | GrantUseResponse
      | PinnedReport
      | CallerFrame
      | Extract<PeerFrame, { kind: 'shutdownNotice' | 'freshnessReport' }>
      | Extract<PeerFrame, { kind: 'diskReport' | 'overloadReport' | 'connectionReport' }>,
  ): void {
    const { peers, clockOffset, grantUses, pinnedWatchers, callers } = this.#node;
    if (!peers.isFromMember(from)) return;
    if (frame.kind === 'freshnessReport') this.#node.freshness.onReport(from, frame);
    else if (frame.kind === 'diskReport') this.#node.diskReports.onReport(from, frame.lowOnSpace);
    else if (frame.kind === 'overloadReport') this.#node.overloadGrace.onReport(from, frame.waitMs);
    else if (frame.kind === 'connectionReport') this.#node.crashDetector.onReport(from, frame);
    else if (frame.kind === 'shutdownNotice') this.#node.labels.stops.onShutdownNotice(from);
    else if (frame.kind === 'grantUseRequest') void grantUses.serve(frame, this.#reply(from));
    else if (frame.kind === 'grantUseResponse') grantUses.onResponse(frame);
    else if (frame.kind === 'pinnedReport') pinnedWatchers.onReport(from, frame.count);
    else if ('sentMs' in frame) clockOffset.onFrame(from, frame);
    else void callers.onFrame(frame, this.#reply(from));
  }

  /**
   * Raft messages are accepted only from a member's current incarnation (guarantee G14). See
   * `Peers.isTrusted`.
   */
  #isTrusted(peer: NodeId): boolean {
    const { peers, core } = this.#node;
    return peers.isTrusted(peer, core.leader);
  }

  #breakCount(peer: NodeId): number {
    return this.#streamBreaks.get(peer) ?? 0;
  }

  /**
   * Returns a function that replies only if the stream has not broken since, because the peer may
   * have restarted and could mistake the reply for one to a new request.
   */
  #reply(to: NodeId): (frame: PeerFrame) => void {
    const breakCount = this.#breakCount(to);
    return (frame) => {
      if (breakCount === this.#breakCount(to)) this.#node.outbox.add(to, frame);
    };
  }

  #serveWrite(from: NodeId, request: WriteRequest): void {
    const { writes, limits, peers, health } = this.#node;
    const reply = this.#reply(from);
    const done = (outcome: WriteOutcome): void => reply({ kind: 'writeResponse', id, outcome });
    const { kind: _, id, ...write } = request;
    if (health.stopping) {
      done({ kind: 'failed', code: 'shuttingDown', message: 'the leader is stopping' });
      return;
    }
    const limit = limits.maxPendingWrites * Math.max(1, peers.members().length);
    if (writes.tracker.fromPeersCount >= limit) {
      const message = `too many forwarded writes pending on the leader, limit ${limit}`;
      done({ kind: 'failed', code: 'resourceExhausted', message });
      return;
    }
    const deadlineMs = Number.POSITIVE_INFINITY;
    writes.submit({ origin: 'peer', via: from, deadlineMs, done, ...write });
  }

  #serveMembers(from: NodeId, request: MemberRequest): void {
    const { peers, health, members } = this.#node;
    if (!this.#isTrusted(from) && !peers.isRejoinRequest(from, request.change)) return;
    const reply = this.#reply(from);
    if (!health.stopping) return members.serve(request, reply);
    const message = 'the leader is stopping';
    const outcome = { kind: 'failed', code: 'shuttingDown', message } as const;
    reply({ kind: 'memberResponse', id: request.id, outcome });
  }

  #serveDrain(from: NodeId, request: DrainRequest): void {
    if (!this.#node.peers.isFromMember(from)) return;
    const reply = this.#reply(from);
    const { id } = request;
    this.#node.pendingWatchers.query(`${from} ${id}`, request, (pending) =>
      reply({ kind: 'drainResponse', id, pending }),
    );
  }

  #serveLastHeartbeat(from: NodeId, { id, namespace, instanceId }: LastHeartbeatRequest): void {
    const { core, leases } = this.#node;
    const unixTimeMs = core.isReadyLeader ? leases.lastHeartbeat(namespace, instanceId) : undefined;
    this.#reply(from)({ kind: 'lastHeartbeatResponse', id, unixTimeMs });
  }

  #serveAuth(from: NodeId, { id, credentials }: AuthRequest): void {
    const { clock, rounds, registry, peers } = this.#node;
    const reply = this.#reply(from);
    const respond = (authentication: Authentication | undefined): void =>
      reply({ kind: 'authResponse', id, authentication });
    // The response reveals a grant's permissions, so only members get it.
    if (!peers.isFromMember(from)) return respond(undefined);
    rounds.confirmLeadership((confirmed) =>
      respond(confirmed ? resolveGrant(registry.grants, credentials, clock.unixNow()) : undefined),
    );
  }
}
