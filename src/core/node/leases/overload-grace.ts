// Lease rule 4: heartbeats can wait for seconds in the sockets of an overloaded member. That member
// reports the wait, and the leader expires leases correspondingly later (G9). An overloaded leader
// also reports without a wait, so that its followers tolerate its stalls.
import type { NodeId } from '../../../shared/lib/ids.ts';
import type { PeerOutbox } from '../peers/peer-outbox.ts';
import type { Peers } from '../peers/peers.ts';
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';
import type { Leases } from './lease-table.ts';

interface Context extends Pick<Environment, 'clock' | 'log' | 'self' | 'slicer'> {
  readonly core: RaftHandle;
  readonly leases: Leases;
  readonly peers: Peers;
  readonly outbox: PeerOutbox;
}

const REPORT_INTERVAL_MS = 200;
/** A shorter wait is left to the margin of the TTL. */
const MIN_WAIT_MS = 1000;
/** A heartbeat behind other requests may need several turns of its connection. */
const TURNS = 4;
/** Instances that have stopped expire even if the overload never ends. */
const MAX_GRACE_MS = 120_000;
/** How long a leader counts as overloaded after its report. */
const LEADER_OVERLOAD_MS = 2000;
const LOG_INTERVAL_MS = 10_000;

export class OverloadGrace implements Component {
  readonly #node: Context;
  #polledMs = Number.NEGATIVE_INFINITY;
  #loggedMs = Number.NEGATIVE_INFINITY;
  /** By this time, the input that was reported as waiting should have been read. */
  #untilMs = Number.NEGATIVE_INFINITY;
  #leaderReport: { readonly leader: NodeId; readonly untilMs: number } | undefined;
  /** The member whose report set that time. */
  member: NodeId | undefined;

  constructor(node: Context) {
    this.#node = node;
  }

  /** How long a TTL whose renewal may be waiting must be overdue before it expires. */
  graceMs(nowMs: number): number {
    return Math.max(0, this.#untilMs - nowMs);
  }

  /** True if this node or its leader is overloaded, so that silence may be only a stall. */
  get delaysElections(): boolean {
    const { clock, core, slicer } = this.#node;
    const report = this.#leaderReport;
    if (slicer.isOverloaded) return true;
    return report !== undefined && report.leader === core.leader && clock.now() < report.untilMs;
  }

  onReport(member: NodeId, waitMs: number): void {
    const { clock, core, self, leases, slicer } = this.#node;
    const nowMs = clock.now();
    if (member === core.leader)
      this.#leaderReport = { leader: member, untilMs: nowMs + LEADER_OVERLOAD_MS };
    if (waitMs === 0) return;
    leases.onDisrupted(member);
    if (member === self.nodeId || core.leader === self.nodeId) slicer.overload.fill(nowMs);
    const untilMs = nowMs + Math.min(MAX_GRACE_MS, TURNS * waitMs);
    if (untilMs <= this.#untilMs) return;
    this.#untilMs = untilMs;
    this.member = member;
  }

  tick(nowMs: number): void {
    if (nowMs < this.#polledMs + REPORT_INTERVAL_MS) return;
    this.#polledMs = nowMs;
    const { core, self, slicer } = this.#node;
    const waitMs = Math.round(slicer.inputWait.takeLongestMs());
    if (waitMs >= MIN_WAIT_MS) this.#report(waitMs);
    else if (core.leader === self.nodeId && slicer.isOverloaded) this.#report(0);
    const graceMs = Math.round(this.graceMs(nowMs));
    if (graceMs === 0 || nowMs < this.#loggedMs + LOG_INTERVAL_MS) return;
    this.#loggedMs = nowMs;
    this.#node.log.warn({ event: 'expiry_delayed', member: this.member, graceMs });
  }

  /** To all voters, because this node may be too slow to reach the next leader in time. */
  #report(waitMs: number): void {
    const { self, peers, outbox } = this.#node;
    this.onReport(self.nodeId, waitMs);
    for (const { nodeId, learner } of peers.members()) {
      if (!learner && nodeId !== self.nodeId && peers.isConnected(nodeId))
        outbox.add(nodeId, { kind: 'overloadReport', waitMs });
    }
  }
}
