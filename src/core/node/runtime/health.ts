// The health that this node reports to load balancers: caught up, current, leader known, retired,
// stopping.
import type { Component } from './component.ts';
import type { Environment } from './environment.ts';
import type { Freshness } from './freshness.ts';
import type { QuorumRounds } from './rounds.ts';
import type { MembershipView } from './membership.ts';
import type { RaftHandle } from './raft-handle.ts';
import { expiredCertificate } from './expired-certificate.ts';

interface Context extends Pick<Environment, 'clock' | 'options'> {
  readonly core: RaftHandle;
  readonly membership: MembershipView;
  readonly rounds: QuorumRounds;
  readonly freshness: Freshness;
  readonly peers: { readonly isSelfRemoved: boolean; readonly isSuperseded: boolean };
  readonly reads: { refresh(): void };
}

/**
 * After this long without a leader, the node reports itself as caught up with the state from its
 * own log.
 */
const LEADERLESS_MS = 2000;
/** How long a report that another member is current holds. It is renewed every second. */
const OUTDATED_MS = 3000;

const REJOIN = 'start it with an empty data directory and --join';
const REMOVED = `this node was removed from its cluster and serves no clients: to rejoin, ${REJOIN}`;
const SUPERSEDED = `the members of this node's cluster now belong to another cluster, as after a restore, so it serves no clients: ${REJOIN}`;

export class Health implements Component {
  readonly #node: Context;
  readonly #listeners = new Set<() => void>();
  #leaderlessSinceMs: number | undefined;
  #caughtUp = false;
  #stopping = false;
  #retirement: string | undefined;
  #outdatedUntilMs = Number.NEGATIVE_INFINITY;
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

  /** Why this node will receive no more changes, and so serves no reads; otherwise undefined. */
  get retirement(): string | undefined {
    return this.#retirement;
  }

  get current(): boolean {
    return this.#retirement === undefined && this.#node.freshness.isCurrent;
  }

  /** This node is not current, and another member is known to be. */
  get outdated(): boolean {
    return this.#node.clock.now() < this.#outdatedUntilMs && !this.current;
  }

  /** Another member has just reported that it is current. */
  markOutdated(): void {
    this.#outdatedUntilMs = this.#node.clock.now() + OUTDATED_MS;
    this.changed();
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  tick(): void {
    if (!this.#caughtUp && this.serving) this.#checkCaughtUp();
    this.#checkRetired();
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

  /** Notifies the listeners if the leader or the health has changed. */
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

  /** The peers that reported the retirement may go down, so only a quorum can revoke it. */
  #checkRetired(): void {
    const { peers, freshness } = this.#node;
    if (peers.isSelfRemoved) this.#retirement = REMOVED;
    else if (freshness.isCurrent) this.#retirement = undefined;
    else if (peers.isSuperseded) this.#retirement = SUPERSEDED;
  }

  #summary(): string {
    const { core } = this.#node;
    const isRetired = this.#retirement !== undefined;
    return `${this.#caughtUp} ${this.#stopping} ${isRetired} ${this.current} ${this.outdated} ${expiredCertificate(this.#node)} ${core.leader ?? ''}`;
  }
}
