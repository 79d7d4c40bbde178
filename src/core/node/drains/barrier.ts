// The drain barrier: waits until no watcher on any node can still consider a drained instance
// healthy. Each member counts its own watchers (pending-watchers.ts). Nothing is written to the
// log, and a leader change does not affect a drain.
import { ThresholdLimit } from '../../../shared/scheduling/dynamic-threshold.ts';
import type { NodeId } from '../../../shared/lib/ids.ts';
import { RegistryError } from '../../../shared/model/protocol/registry-error.ts';
import type { DrainResponse, Member } from '../../ports/peer-protocol.ts';
import type { DrainTarget, DrainBarrier } from '../../ports/registry-node.ts';
import { RECONNECT_TIMEOUT_MS, REPORT_TIMEOUT_MS } from './drain-rule.ts';
import type { DrainQuery, PendingWatchers } from './pending-watchers.ts';
import { buildHistory } from './instance-history.ts';
import type { Component } from '../runtime/component.ts';
import type { StateHolders } from '../watches/holders.ts';
import type { Environment } from '../runtime/environment.ts';
import type { MembershipView } from '../runtime/membership.ts';
import type { PeerOutbox } from '../peers/peer-outbox.ts';
import type { Peers } from '../peers/peers.ts';
import type { NodeWatchHub } from '../watches/watch-publisher.ts';

interface Context extends Pick<Environment, 'clock' | 'self' | 'firstId' | 'registry'> {
  readonly hub: NodeWatchHub;
  readonly membership: MembershipView;
  readonly labels: { isStopped(member: Member): boolean };
  readonly peers: Peers;
  readonly outbox: PeerOutbox;
  readonly pendingWatchers: PendingWatchers;
  readonly pinnedWatchers: { add(): () => void };
  readonly holders: StateHolders;
}

interface PendingDrain {
  readonly id: number;
  readonly target: DrainTarget;
  readonly sinceMs: number;
  readonly untilMs: number;
  /** The latest count of pending watchers from each member. */
  readonly counts: Map<NodeId, { readonly pending: number; readonly atMs: number }>;
  readonly done: (pending: number) => void;
  resendAtMs: number;
}

const POLL_MS = 50;
/**
 * Requests are resent because a request or its response may be lost, and because a restarted node
 * forgets the requests that it had received.
 */
const RESEND_MS = 500;
const MAX_WAITING = 10_000;
const RETRY_AFTER_MS = 1000;
/**
 * The number of pending watchers assumed for a member that has not responded, since it may have
 * watchers.
 */
const ASSUMED_PENDING = 1;

export class Barrier implements DrainBarrier, Component {
  readonly #node: Context;
  readonly #waiting = new Map<number, PendingDrain>();
  readonly #limit = new ThresholdLimit(MAX_WAITING);
  #nextId: number;
  #nextPollMs = 0;
  #stopped = false;

  constructor(node: Context) {
    this.#node = node;
    this.#nextId = node.firstId;
  }

  /**
   * Call before the write that takes the instance out of rotation. Throws if too many drains are
   * waiting.
   */
  admit(team = ''): void {
    if (this.#limit.fits(team)) return;
    throw new RegistryError(
      'resourceExhausted',
      `too many drains on this node, limit ${MAX_WAITING}`,
      {
        retryAfterMs: RETRY_AFTER_MS,
      },
    );
  }

  /**
   * Resolves with 0 once no watcher can still consider the instance healthy. On timeout or
   * shutdown, resolves with the number of watchers that still can.
   */
  wait(
    target: DrainTarget,
    { untilMs, signal, team = '' }: Parameters<DrainBarrier['wait']>[1],
  ): Promise<number> {
    return new Promise((resolve) => {
      const id = this.#nextId++;
      const finish = (): void => this.#finish(drain);
      const drain: PendingDrain = {
        id,
        target: this.#hideIfInvisible(target),
        sinceMs: this.#node.clock.now(),
        untilMs,
        counts: new Map(),
        resendAtMs: 0,
        done: (pending) => {
          this.#limit.adjust(team, -1);
          signal?.removeEventListener('abort', finish);
          resolve(pending);
        },
      };
      this.#waiting.set(id, drain);
      this.#limit.adjust(team, 1);
      signal?.addEventListener('abort', finish, { once: true });
      if (this.#stopped || signal?.aborted === true) return finish();
      this.#queryAll(drain);
    });
  }

  /**
   * Replaces the id of an instance outside the principal's visible scope with '', which no instance
   * has. The drain then takes as long as for a nonexistent instance.
   */
  #hideIfInvisible(target: DrainTarget): DrainTarget {
    const { namespace, instanceId, revision, view } = target;
    if (view === undefined) return target;
    const { registry, hub } = this.#node;
    const history = buildHistory(target, revision, hub.recent, registry.get(namespace, instanceId));
    return history.isVisibleIn(view) ? target : { ...target, instanceId: '' };
  }

  addPinnedWatcher(): () => void {
    return this.#node.pinnedWatchers.add();
  }

  onResponse(from: NodeId, { id, pending }: Omit<DrainResponse, 'kind'>): void {
    const drain = this.#waiting.get(id);
    if (drain === undefined) return;
    drain.counts.set(from, { pending, atMs: this.#node.clock.now() });
    if (this.#pendingCount(drain) === 0) this.#finish(drain);
  }

  /** Whether a drain is waiting for a response or a timeout. */
  get busy(): boolean {
    return this.#waiting.size > 0;
  }

  tick(nowMs: number): void {
    if (nowMs < this.#nextPollMs) return;
    this.#nextPollMs = nowMs + POLL_MS;
    for (const drain of this.#waiting.values()) {
      // The count also drops to 0 if the last member with pending watchers leaves the cluster.
      if (nowMs >= drain.untilMs || this.#pendingCount(drain) === 0) this.#finish(drain);
      else if (nowMs >= drain.resendAtMs) this.#queryAll(drain);
    }
  }

  /** Completes every drain with its current count, so that the client can retry on another node. */
  stop(): void {
    this.#stopped = true;
    for (const drain of this.#waiting.values()) this.#finish(drain);
  }

  /**
   * The members that may have watchers, including this node. Excludes removed members, those that
   * an operator added but that have not joined, and those that have stopped (member-labels.ts).
   */
  #members(): readonly NodeId[] {
    const { membership, labels, self } = this.#node;
    const members = membership.record?.members.filter(
      (member) => member.incarnation !== '' && !labels.isStopped(member),
    );
    return (members ?? [self]).map(({ nodeId }) => nodeId);
  }

  #queryAll(drain: PendingDrain): void {
    const nowMs = this.#node.clock.now();
    drain.resendAtMs = nowMs + RESEND_MS;
    // Ask for at least 1 ms, so that each member reports its count once even if the write used up
    // the whole timeout.
    const reportDurationMs = Math.max(1, Math.ceil(drain.untilMs - nowMs));
    for (const member of this.#members()) this.#query(drain, member, reportDurationMs);
  }

  /**
   * Asks the member to keep reporting its count of pending watchers for the next
   * `reportDurationMs`. A `reportDurationMs` of 0 cancels the request.
   */
  #query({ id, target }: PendingDrain, member: NodeId, reportDurationMs: number): void {
    const { self, pendingWatchers, outbox } = this.#node;
    const { namespace, instanceId, revision } = target;
    const query: DrainQuery = { namespace, instanceId, revision, reportDurationMs };
    if (member !== self.nodeId) {
      return outbox.add(member, { kind: 'drainRequest', id, ...query });
    }
    pendingWatchers.query(`${member} ${id}`, query, (pending) =>
      this.onResponse(member, { id, pending }),
    );
  }

  #pendingCount({ id, counts, sinceMs }: PendingDrain): number {
    const { self, pendingWatchers } = this.#node;
    const isLast = pendingWatchers.isLast(`${self.nodeId} ${id}`);
    let pending = 0;
    for (const member of this.#members()) {
      const count = counts.get(member);
      if (isLast && this.#isUnreachable(member, count?.atMs ?? sinceMs)) continue;
      pending += count?.pending ?? ASSUMED_PENDING;
    }
    return pending;
  }

  #isUnreachable(member: NodeId, silentSinceMs: number): boolean {
    const { self, peers, clock } = this.#node;
    const timeoutMs = peers.isConnected(member) ? REPORT_TIMEOUT_MS : RECONNECT_TIMEOUT_MS;
    return member !== self.nodeId && clock.now() - silentSinceMs >= timeoutMs;
  }

  #finish(drain: PendingDrain): void {
    if (!this.#waiting.delete(drain.id)) return;
    const pending = this.#pendingCount(drain);
    for (const member of this.#members()) this.#query(drain, member, 0);
    drain.done(pending);
  }
}
