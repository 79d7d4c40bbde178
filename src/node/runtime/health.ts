// The health that this node reports to load balancers: caught up, leader known, stopping.
import type { Component } from './component.ts';
import type { Environment } from './environment.ts';
import type { QuorumRounds } from './rounds.ts';
import type { MembershipView } from './membership.ts';
import type { RaftHandle } from './raft-handle.ts';

interface Context extends Pick<Environment, 'clock'> {
  readonly core: RaftHandle;
  readonly membership: MembershipView;
  readonly rounds: QuorumRounds;
  readonly reads: { refresh(): void };
}

/**
 * After this long without a leader, the node reports itself as caught up with the state from its
 * own log.
 */
const LEADERLESS_MS = 2000;

export class Health implements Component {
  readonly #node: Context;
  readonly #listeners = new Set<() => void>();
  #leaderlessSinceMs: number | undefined;
  #caughtUp = false;
  #stopping = false;
  #lastSummary = '';

  constructor(node: Context) {
    this.#node = node;
    this.#lastSummary = this.#summary();
  }

  /**
   * Whether this node has state to serve. Until it has its cluster's state, it cannot serve even
   * stale reads.
   */
  get serving(): boolean {
    const { core, membership } = this.#node;
    return core.raftStatus?.awaitsSnapshot === false && membership.selfStatus !== 'outside';
  }

  get caughtUp(): boolean {
    return this.#caughtUp;
  }

  get stopping(): boolean {
    return this.#stopping;
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  tick(): void {
    if (!this.#caughtUp && this.serving) this.#checkCaughtUp();
    this.changed();
  }

  get busy(): boolean {
    return !this.#caughtUp;
  }

  onLeaderChange(): void {
    this.changed();
  }

  /** A graceful shutdown has begun. */
  markStopping(): void {
    this.#stopping = true;
    this.changed();
  }

  /** Notifies the listeners if the leader, `caughtUp` or `stopping` has changed. */
  changed(): void {
    const summary = this.#summary();
    if (summary === this.#lastSummary) return;
    this.#lastSummary = summary;
    for (const listener of this.#listeners) listener();
  }

  #checkCaughtUp(): void {
    const { clock, core, rounds, reads } = this.#node;
    const now = clock.now();
    if (core.leader !== undefined) this.#leaderlessSinceMs = undefined;
    else this.#leaderlessSinceMs ??= now;
    const isLeaderless =
      this.#leaderlessSinceMs !== undefined && now - this.#leaderlessSinceMs >= LEADERLESS_MS;
    // Once a quorum round is confirmed and its index applied, this node has everything that was
    // committed at that time.
    if (rounds.lastConfirmedMs !== undefined || isLeaderless) this.#caughtUp = true;
    else reads.refresh();
  }

  #summary(): string {
    return `${this.#caughtUp} ${this.#stopping} ${this.#node.core.leader ?? ''}`;
  }
}
