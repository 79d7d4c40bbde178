// Manages the lifecycle of peer streams: admits peers, notifies components of lost frames, and
// updates the connections when the membership changes.
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import type { NodeId } from '../../../shared/lib/ids.ts';
import { formedFrame } from '../members/first-boot.ts';
import { isAbsentReplica } from '../../ports/cluster-record.ts';
import type { FormationFrame, Hello, PeerFrame, Rejection } from '../../ports/peer-protocol.ts';
import type { TransportHandlers } from '../../ports/ports.ts';
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { RegistrantLinks } from '../crashes/registrant-links.ts';
import type { HeartbeatRouter } from '../leases/heartbeat-router.ts';
import type { Writes } from './writes.ts';
import type { Members } from '../members/members.ts';
import type { MembershipView } from '../runtime/membership.ts';
import type { PeerDispatcher } from './peer-dispatcher.ts';
import type { PeerOutbox } from '../peers/peer-outbox.ts';
import type { Peers } from '../peers/peers.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';
import type { SnapshotPull } from '../snapshots/snapshot-pull.ts';

interface Context
  extends Pick<Environment, 'options' | 'clock' | 'log' | 'transport' | 'lifecycle' | 'fatal'> {
  readonly core: RaftHandle;
  readonly writes: Writes;
  readonly router: HeartbeatRouter;
  readonly registrants: RegistrantLinks;
  readonly membership: MembershipView;
  readonly members: Members;
  readonly peers: Peers;
  readonly dispatcher: PeerDispatcher;
  readonly outbox: PeerOutbox;
  readonly snapshotPull: SnapshotPull;
}

/** The maximum number of unsent responses buffered for one peer. */
const MAX_UNSENT = 1024;
/** The interval between checks for admitted peers that have since been removed. */
const EVICTION_POLL_MS = 100;
/** The timeout of a request to add an absent replica. Its next handshake repeats the request. */
const READMISSION_MS = 3000;

export class Streams implements Component {
  readonly #node: Context;
  /** When the Raft core was last notified that a peer's queue is full. */
  readonly #overflowMs = new Map<NodeId, number>();
  /**
   * Responses buffered while there is no stream to the peer. When a peer accepts this node's new
   * stream, it treats earlier responses as lost and resends its requests. These requests may arrive
   * before this node learns that the stream is open.
   */
  readonly #unsent = new Map<NodeId, PeerFrame[]>();
  /** The absent replicas for which a request is in flight. */
  readonly #readmitting = new Set<NodeId>();
  #connectDeferred = false;
  /** The leader when the set of streams was last updated. */
  #leader: NodeId | undefined;
  #polledMs = Number.NEGATIVE_INFINITY;

  constructor(node: Context) {
    this.#node = node;
  }

  handlers(): TransportHandlers {
    const { fatal, lifecycle, peers, dispatcher, core, snapshotPull } = this.#node;
    const guarded = <A extends unknown[]>(run: (...args: A) => void): ((...args: A) => void) => {
      return (...args) => {
        if (lifecycle.ended) return;
        try {
          run(...args);
        } catch (error) {
          fatal(EXIT.brokenInvariant, 'an unexpected error', error);
        }
      };
    };
    return {
      admit: (hello) => this.#admit(hello),
      hello: () => peers.hello(),
      onFrames: guarded((from: NodeId, frames: readonly PeerFrame[]) =>
        dispatcher.receive(from, frames),
      ),
      onConnected: guarded((_peer: NodeId, hello: Hello) => this.#onConnected(hello)),
      onBroken: guarded((peer: NodeId) => this.#onBroken(peer)),
      onUnreachable: guarded((peer, dial) => {
        if (dial === 'failed') snapshotPull.onConnectionRefused(peer);
        core.push({ kind: 'peerDisconnected', peer });
      }),
      onRejected: guarded((peer, rejection) => peers.rejected(peer, rejection)),
    };
  }

  /** Updates the set of streams after the membership or an address changed. */
  connect(): void {
    const { lifecycle, core, peers, transport } = this.#node;
    if (lifecycle.ended) return;
    this.#leader = core.leader;
    const others = peers.dialTargets(this.#leader);
    const kept = new Set(others.map(({ nodeId }) => nodeId));
    for (const peer of peers.connectedPeers) if (!kept.has(peer)) this.#onBroken(peer);
    for (const peer of this.#unsent.keys()) if (!kept.has(peer)) this.#unsent.delete(peer);
    transport.connect(others);
  }

  /** Closes the streams of a node that knows no members yet, so that every peer is checked again. */
  closeAll(): void {
    const { peers, transport } = this.#node;
    for (const peer of peers.takeAdmitted()) transport.closeInbound(peer);
    this.connect();
  }

  /**
   * Closes the inbound streams of removed members, so that they redial and learn of their removal.
   */
  tick(nowMs: number): void {
    if (nowMs < this.#polledMs + EVICTION_POLL_MS) return;
    this.#polledMs = nowMs;
    const { peers, transport, core } = this.#node;
    const { leader } = core;
    if (leader !== this.#leader) this.connect();
    for (const peer of peers.takeDisqualified(leader)) transport.closeInbound(peer);
  }

  onFormation(from: NodeId, frame: FormationFrame): void {
    const { membership, lifecycle } = this.#node;
    if (membership.record === undefined) lifecycle.firstBoot?.onFrame(from, frame);
    else if (!frame.formed) this.#sendFirstRecord(from);
  }

  /** Handles frames that were not sent because there is no stream or its queue is full. */
  framesLost(to: NodeId, frames: readonly PeerFrame[]): void {
    const { writes, peers, members, dispatcher, core, clock, options } = this.#node;
    let entriesLost = false;
    let readLost = false;
    if (!peers.isConnected(to)) this.#bufferResponses(to, frames);
    for (const frame of frames) {
      if (frame.kind === 'writeRequest') writes.tracker.notSent(frame.id);
      if (frame.kind === 'memberRequest') members.tracker.notSent(frame.id);
      if (frame.kind === 'lastHeartbeatRequest' || frame.kind === 'authRequest') {
        dispatcher.notSent(frame);
      }
      if (frame.kind !== 'raft') continue;
      entriesLost ||= frame.message.kind === 'appendEntries';
      readLost ||= frame.message.kind === 'readIndexRequest';
    }
    if (readLost) core.push({ kind: 'responsesLost', peer: to });
    // If the queue is full but the stream is intact, the core must restart replication from the
    // peer's match index. Its AppendEntries probe would hit the same full queue, so notify the core
    // at most once per heartbeat interval. The core probes again on each heartbeat response.
    const now = clock.now();
    const lastMs = this.#overflowMs.get(to) ?? Number.NEGATIVE_INFINITY;
    if (!entriesLost || !peers.isConnected(to) || now < lastMs + options.heartbeatMs) return;
    this.#overflowMs.set(to, now);
    core.push({ kind: 'peerUnreachable', peer: to });
  }

  #bufferResponses(to: NodeId, frames: readonly PeerFrame[]): void {
    const kept = [...(this.#unsent.get(to) ?? []), ...frames.filter(isAwaited)];
    if (kept.length > 0) this.#unsent.set(to, kept.slice(-MAX_UNSENT));
  }

  #admit(hello: Hello): Rejection | undefined {
    const { peers, snapshotPull } = this.#node;
    const rejection = peers.admit(hello);
    // A replica that was removed before it got any state is `notAMember`.
    if (rejection?.reason === 'removed' || rejection?.reason === 'notAMember')
      this.#readmitAbsentReplica(hello);
    if (rejection !== undefined) return rejection;
    // A second hello from a connected peer means that it dialled a new stream, so its responses on
    // the old one are lost.
    if (peers.isConnected(hello.nodeId)) {
      this.#responsesLost(hello.nodeId);
      snapshotPull.onReconnected(hello.nodeId);
    }
    this.#connectSoon();
    this.#bindAnnouncedMember(hello);
    return undefined;
  }

  /**
   * An announced member is one that an operator added before it first started. When an empty node
   * connects under such a member's id, the leader records that node's incarnation for the member.
   */
  #bindAnnouncedMember(hello: Hello): void {
    const { membership, members, core } = this.#node;
    const announced = membership.record?.members.find(({ nodeId }) => nodeId === hello.nodeId);
    if (announced?.incarnation !== '' || !core.isReadyLeader) return;
    const { nodeId, incarnation, peerAddress, clientAddress } = hello;
    const member = { nodeId, incarnation, peerAddress, clientAddress, learner: true };
    const options = { origin: 'peer', deadlineMs: Number.POSITIVE_INFINITY } as const;
    members.submit({ kind: 'add', member }, options, () => undefined);
  }

  /**
   * Any member asks, because the replica may not know the leader's address. The leader decides from
   * its own record, in which an operator may have made the removal final
   * (docs/design/consensus.md).
   */
  #readmitAbsentReplica({ nodeId, incarnation, peerAddress, clientAddress }: Hello): void {
    const { membership, members, clock, log } = this.#node;
    const lost = [incarnation];
    if (!isAbsentReplica(membership.record, nodeId, lost) || this.#readmitting.has(nodeId)) return;
    this.#readmitting.add(nodeId);
    const member = { nodeId, incarnation, peerAddress, clientAddress };
    const options = { origin: 'client', deadlineMs: clock.now() + READMISSION_MS } as const;
    members.submit({ kind: 'replace', lost, member }, options, (outcome) => {
      this.#readmitting.delete(nodeId);
      if (outcome.kind === 'done') log.info({ event: 'replica_readmitted', member: nodeId });
      else log.warn({ event: 'replica_not_readmitted', member: nodeId, detail: outcome.message });
    });
  }

  /** Defers `connect`, which must not run during a handshake. */
  #connectSoon(): void {
    if (this.#connectDeferred) return;
    this.#connectDeferred = true;
    this.#node.clock.defer(() => {
      this.#connectDeferred = false;
      this.connect();
    });
  }

  #responsesLost(peer: NodeId): void {
    const { writes, members, dispatcher, router, core } = this.#node;
    core.push({ kind: 'responsesLost', peer });
    dispatcher.responsesLost(peer);
    writes.tracker.peerBroken(peer);
    members.tracker.peerBroken(peer);
    const { leader } = core;
    // If no leader is known, heartbeats may have gone to this peer, which may lead again.
    if (leader !== undefined && leader !== peer) return;
    router.requeue();
    this.#node.registrants.reportAgain();
  }

  #onConnected(hello: Hello): void {
    const { nodeId } = hello;
    const { log, peers, outbox, membership, router, snapshotPull, core, lifecycle } = this.#node;
    log.info({ event: 'peer_connected', peer: nodeId });
    peers.connected(hello);
    for (const frame of this.#unsent.get(nodeId) ?? []) outbox.add(nodeId, frame);
    this.#unsent.delete(nodeId);
    if (membership.record === undefined) lifecycle.firstBoot?.connected(hello);
    else if (hello.clusterUuid === '') this.#sendFirstRecord(nodeId);
    if (core.leader === nodeId) router.flush();
    snapshotPull.onReconnected(nodeId);
    core.wake();
  }

  #onBroken(peer: NodeId): void {
    const { log, peers, dispatcher, core, lifecycle } = this.#node;
    log.info({ event: 'peer_broken', peer });
    peers.disconnected(peer);
    dispatcher.streamBroken(peer);
    this.#unsent.delete(peer);
    lifecycle.firstBoot?.disconnected(peer);
    core.push({ kind: 'peerUnreachable', peer });
    this.#responsesLost(peer);
  }

  /** Sends the bootstrap record to a peer that has not written it yet. */
  #sendFirstRecord(peer: NodeId): void {
    const { first } = this.#node.membership;
    if (first === undefined) return;
    this.#node.transport.send(peer, [formedFrame(first)]);
  }
}

/** Whether the frame is a response that the peer is waiting for. */
const isAwaited = (frame: PeerFrame): boolean =>
  frame.kind === 'raft' ? frame.message.kind === 'readIndexResponse' : RESPONSES.has(frame.kind);

const RESPONSES: ReadonlySet<PeerFrame['kind']> = new Set([
  'writeResponse',
  'heartbeatRelayResponse',
  'lastHeartbeatResponse',
  'authResponse',
  'memberResponse',
]);
