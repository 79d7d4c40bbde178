// Tracks which members are low on disk space. Every node reports to all others, so that any future
// leader knows. The leader decides whether to accept writes that need space
// (docs/design/storage.md).
import { joinNames } from '../../../shared/text/plural.ts';
import type { NodeId } from '../../../shared/lib/ids.ts';
import type { Hello } from '../../ports/peer-protocol.ts';
import { RESERVE_SETTING, type DiskReserve } from './disk-reserve.ts';
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { MembershipView } from '../runtime/membership.ts';
import type { PeerOutbox } from '../peers/peer-outbox.ts';
import type { Peers } from '../peers/peers.ts';

interface Context extends Pick<Environment, 'self'> {
  readonly reserve: DiskReserve;
  readonly membership: MembershipView;
  readonly peers: Peers;
  readonly outbox: PeerOutbox;
}

/**
 * Reports are resent in case they were lost. A report of low space is resent more often, because a
 * node without a report is assumed to have space.
 */
const SHORTAGE_RESEND_MS = 1000;
const RESEND_MS = 10_000;

export class DiskSpaceReports implements Component {
  readonly #node: Context;
  /** Members that last reported being low on disk space. */
  readonly #lowOnSpace = new Set<NodeId>();
  #reportedMs = Number.NEGATIVE_INFINITY;
  #reportedLow = false;
  /** For each peer, the handshake (`Hello`) of the stream on which it was last sent a report. */
  readonly #reportedOn = new Map<NodeId, Hello>();

  constructor(node: Context) {
    this.#node = node;
  }

  onReport(from: NodeId, isLow: boolean): void {
    const isMember =
      this.#node.membership.record?.members.some((one) => one.nodeId === from) === true;
    if (isLow && isMember) this.#lowOnSpace.add(from);
    else this.#lowOnSpace.delete(from);
  }

  get busy(): boolean {
    return this.#node.reserve.isLow !== this.#reportedLow;
  }

  tick(nowMs: number): void {
    const { self, reserve, membership, outbox, peers } = this.#node;
    const { isLow, freeBytes = 0 } = reserve;
    const resendMs = isLow ? SHORTAGE_RESEND_MS : RESEND_MS;
    const isDue = isLow !== this.#reportedLow || nowMs >= this.#reportedMs + resendMs;
    if (isDue) this.#reportedMs = nowMs;
    this.#reportedLow = isLow;
    const members = membership.record?.members ?? [];
    for (const { nodeId } of members) {
      const hello = peers.helloOf(nodeId);
      if (nodeId === self.nodeId || hello === undefined) continue;
      // Always report on a new stream: the peer may remember a report from before this node
      // restarted.
      if (!isDue && this.#reportedOn.get(nodeId) === hello) continue;
      this.#reportedOn.set(nodeId, hello);
      outbox.add(nodeId, { kind: 'diskReport', freeBytes, lowOnSpace: isLow });
    }
    for (const peer of this.#lowOnSpace) {
      if (!members.some(({ nodeId }) => nodeId === peer)) this.#lowOnSpace.delete(peer);
    }
  }

  /**
   * Returns why writes that need space are rejected, or undefined while a majority of the voters is
   * reachable and above its reserve. An unreachable voter counts as full only if another voter is
   * full, because a quorum would then depend on that full voter.
   */
  shortage(): string | undefined {
    const { self, reserve, membership, peers } = this.#node;
    const voters = (membership.record?.members ?? []).filter(({ learner }) => !learner);
    const full: NodeId[] = [];
    const unreachable: NodeId[] = [];
    for (const { nodeId } of voters) {
      const isSelf = nodeId === self.nodeId;
      if (!isSelf && !peers.isConnected(nodeId)) unreachable.push(nodeId);
      else if (isSelf ? reserve.isLow : this.#reportsLow(nodeId)) full.push(nodeId);
    }
    const withSpace = voters.length - full.length - unreachable.length;
    if (full.length === 0 || withSpace > voters.length / 2) return undefined;
    const others =
      unreachable.length === 0 ? '' : ` and ${joinNames(unreachable)} ${isOrAre(unreachable)} down`;
    return `${RESERVE_SETTING}: no majority of the voters has this much free disk space: ${joinNames(full)} ${full.length === 1 ? 'has' : 'have'} less${others}. Nothing was written; deregistrations and heartbeats are still accepted`;
  }

  #reportsLow(peer: NodeId): boolean {
    return this.#lowOnSpace.has(peer) && this.#node.peers.isConnected(peer);
  }
}

const isOrAre = ({ length }: readonly unknown[]): string => (length === 1 ? 'is' : 'are');
