// Lease rule 8: heartbeats can wait for seconds in the sockets of an overloaded member. That member
// reports the wait, and the leader expires leases correspondingly later (G9).
import type { NodeId } from '../../../shared/lib/ids.ts';
import type { PeerOutbox } from '../peers/peer-outbox.ts';
import type { Peers } from '../peers/peers.ts';
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';

interface Context extends Pick<Environment, 'clock' | 'log' | 'self' | 'slicer'> {
  readonly core: RaftHandle;
  readonly peers: Peers;
  readonly outbox: PeerOutbox;
}

/** The type number of the `overloadReport` frame (docs/internals/protocol.md). */
const OVERLOAD_REPORT_FRAME = 35;
const REPORT_INTERVAL_MS = 200;
/** A shorter wait is left to the margin of the TTL. */
const MIN_WAIT_MS = 1000;
/** A heartbeat behind other requests may need several turns of its connection. */
const TURNS = 4;
/** Instances that have stopped expire even if the overload never ends. */
const MAX_GRACE_MS = 120_000;
/** How long a report counts as overload. */
const OVERLOAD_MS = 10_000;
const LOG_INTERVAL_MS = 10_000;

export class OverloadGrace implements Component {
  readonly #node: Context;
  #polledMs = Number.NEGATIVE_INFINITY;
  #reportedMs = Number.NEGATIVE_INFINITY;
  #loggedMs = Number.NEGATIVE_INFINITY;
  /** By this time, the input that was reported as waiting should have been read. */
  #untilMs = Number.NEGATIVE_INFINITY;

  constructor(node: Context) {
    this.#node = node;
  }

  /** How long a lease must be overdue before it expires. */
  graceMs(nowMs: number): number {
    return Math.max(0, this.#untilMs - nowMs);
  }

  /** Whether input has lately waited on this node, or on a member that it leads. */
  get isOverloaded(): boolean {
    return this.#node.clock.now() < this.#reportedMs + OVERLOAD_MS;
  }

  onReport(member: NodeId, waitMs: number): void {
    this.#reportedMs = this.#node.clock.now();
    const graceMs = Math.min(MAX_GRACE_MS, TURNS * waitMs);
    this.#untilMs = Math.max(this.#untilMs, this.#reportedMs + graceMs);
    if (this.#reportedMs < this.#loggedMs + LOG_INTERVAL_MS) return;
    this.#loggedMs = this.#reportedMs;
    this.#node.log.warn({ event: 'expiry_delayed', member, waitMs, graceMs });
  }

  tick(nowMs: number): void {
    if (nowMs < this.#polledMs + REPORT_INTERVAL_MS) return;
    this.#polledMs = nowMs;
    const { slicer, core, self, peers, outbox } = this.#node;
    const { leader } = core;
    const waitMs = Math.round(slicer.inputWait.takeLongestMs());
    if (waitMs < MIN_WAIT_MS) return;
    this.onReport(self.nodeId, waitMs);
    if (leader === undefined || leader === self.nodeId) return;
    if (peers.supports(leader, OVERLOAD_REPORT_FRAME))
      outbox.add(leader, { kind: 'overloadReport', waitMs });
  }
}
