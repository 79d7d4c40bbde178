// How long ago this node's state was known to include every acknowledged write
// (docs/design/watches-and-drains.md). The evidence travels with Raft's own messages, so it does
// not wake an idle cluster.
import { UNKNOWN_AGE_MS } from '../../../shared/model/protocol/freshness.ts';
import { type LogIndex, logIndex, type NodeId, type Term } from '../../../shared/lib/ids.ts';
import type { FreshnessReport, Hello } from '../../ports/peer-protocol.ts';
import type { Envelope, Message } from '../../raft/index.ts';
import type { Component } from './component.ts';
import type { Environment } from './environment.ts';
import type { RaftHandle } from './raft-handle.ts';
import type { QuorumRounds } from './rounds.ts';
import { SuspendDetector } from './suspend-detector.ts';

interface Context extends Pick<Environment, 'clock' | 'self' | 'quorumMs'> {
  readonly core: RaftHandle;
  readonly rounds: QuorumRounds;
  readonly applier: { readonly index: LogIndex };
  readonly peers: { helloOf(peer: NodeId): Hello | undefined };
  readonly outbox: { add(to: NodeId, frame: FreshnessReport): void };
  readonly reads: { refresh(): void };
}

/** Every write that was acknowledged before `asOfMs` is at or below `index`. */
interface Checkpoint {
  readonly index: LogIndex;
  readonly asOfMs: number;
}

/** The reports on one stream. A peer that restarts has a new stream and a new clock. */
interface Exchange {
  sentAtMs: number;
  /** The peer's clock minus this node's, at least. */
  offsetMs?: number;
  /** The peer was still in `term` at `atMs`, on this node's clock. */
  seen?: { readonly term: Term; readonly atMs: number };
}

const CARRIERS: ReadonlySet<Message['kind']> = new Set([
  'heartbeat',
  'heartbeatResponse',
  'appendEntries',
  'appendEntriesResponse',
]);
const REPORT_INTERVAL_MS = 250;
/** Reports keep the age below this, unless a peer's version sends none or its heartbeats are slow. */
const ROUND_AFTER_MS = 1500;
/** The age that an idle follower reaches between two reports. */
const IDLE_AGE_MS = 1000;
const MAX_UNAPPLIED = 64;
const NEVER: Checkpoint = { index: logIndex(0), asOfMs: Number.NEGATIVE_INFINITY };

export class Freshness implements Component {
  readonly needsRaft = true;
  readonly #node: Context;
  readonly #suspendDetector: SuspendDetector;
  readonly #exchanges = new WeakMap<Hello, Exchange>();
  /** The checkpoints that are not applied yet, oldest first. */
  readonly #unapplied: Checkpoint[] = [];
  #applied = NEVER;
  #polledMs = Number.NEGATIVE_INFINITY;

  constructor(node: Context) {
    this.#node = node;
    this.#suspendDetector = new SuspendDetector(node.clock);
  }

  /** An upper bound, from 1 to UNKNOWN_AGE_MS. */
  get ageMs(): number {
    const { applier, rounds } = this.#node;
    while (this.#unapplied[0] !== undefined && this.#unapplied[0].index <= applier.index) {
      this.#applied = this.#unapplied.shift() ?? this.#applied;
    }
    return this.#ageOf(Math.max(this.#applied.asOfMs, rounds.lastConfirmedMs ?? NEVER.asOfMs));
  }

  /** Stays true during an election, which takes less than the quorum timeout. */
  get isCurrent(): boolean {
    return this.ageMs <= this.#node.quorumMs + IDLE_AGE_MS;
  }

  /** Adds a report to an outgoing Raft message, if one is due. */
  accompany({ to, message }: Envelope): void {
    if (!CARRIERS.has(message.kind)) return;
    const { clock, core, outbox } = this.#node;
    const exchange = this.#exchangeWith(to);
    const nowMs = clock.now();
    if (exchange === undefined || nowMs < exchange.sentAtMs + REPORT_INTERVAL_MS) return;
    exchange.sentAtMs = nowMs;
    this.#confirmAsLeader(nowMs);
    const { index, asOfMs } = this.#newest;
    outbox.add(to, {
      kind: 'freshnessReport',
      term: core.raftStatus?.term ?? message.term,
      sentMs: Math.floor(nowMs),
      echoMs: exchange.offsetMs === undefined ? 0 : Math.floor(nowMs + exchange.offsetMs),
      index,
      ageMs: this.#ageOf(asOfMs),
    });
  }

  /**
   * A report counts from its echo and not from its arrival, because it may have waited in a queue
   * or while this process was paused.
   */
  onReport(from: NodeId, { term, sentMs, echoMs, index, ageMs }: FreshnessReport): void {
    const { clock, core } = this.#node;
    const exchange = this.#exchangeWith(from);
    if (exchange === undefined) return;
    const nowMs = clock.now();
    exchange.offsetMs = sentMs - nowMs;
    if (echoMs === 0) return;
    const atMs = Math.min(echoMs, nowMs);
    exchange.seen = { term, atMs };
    if (from === core.leader && ageMs < UNKNOWN_AGE_MS) this.#add({ index, asOfMs: atMs - ageMs });
  }

  tick(nowMs: number): void {
    if (nowMs < this.#polledMs + REPORT_INTERVAL_MS) return;
    this.#polledMs = nowMs;
    this.#confirmAsLeader(nowMs);
    const { core, reads } = this.#node;
    if (this.ageMs > ROUND_AFTER_MS && core.leader !== undefined) reads.refresh();
  }

  /** No later leader existed while a majority was still in this leader's term. */
  #confirmAsLeader(nowMs: number): void {
    const { core, self } = this.#node;
    const status = core.raftStatus;
    if (status?.committedInTerm !== true) return;
    const times = status.membership.voters.map((voter) => {
      if (voter === self.nodeId) return nowMs;
      const seen = this.#exchangeWith(voter)?.seen;
      return seen?.term === status.term ? seen.atMs : NEVER.asOfMs;
    });
    const asOfMs = times.toSorted((a, b) => (a < b ? 1 : -1))[Math.floor(times.length / 2)];
    if (asOfMs !== undefined) this.#add({ index: status.commitIndex, asOfMs });
  }

  get #newest(): Checkpoint {
    return this.#unapplied.at(-1) ?? this.#applied;
  }

  #add(checkpoint: Checkpoint): void {
    if (checkpoint.asOfMs <= this.#newest.asOfMs) return;
    if (this.#unapplied.length === MAX_UNAPPLIED) this.#unapplied.pop();
    this.#unapplied.push(checkpoint);
  }

  #ageOf(asOfMs: number): number {
    const ageMs = this.#node.clock.now() - asOfMs + this.#suspendDetector.suspendedMs(asOfMs);
    return Math.min(UNKNOWN_AGE_MS, Math.max(1, Math.ceil(ageMs)));
  }

  /** Undefined unless the peer is connected. */
  #exchangeWith(peer: NodeId): Exchange | undefined {
    const hello = this.#node.peers.helloOf(peer);
    if (hello === undefined) return undefined;
    return this.#exchanges.getOrInsertComputed(hello, () => ({
      sentAtMs: Number.NEGATIVE_INFINITY,
    }));
  }
}
