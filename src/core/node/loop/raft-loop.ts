// The loop that drives Raft. Each iteration steps the queued inputs, then the elapsed time, then
// local requests, and takes one Ready for all of them (group commit). An iteration never awaits.
import type { LogIndex } from '../../../shared/lib/ids.ts';
import {
  createRaft,
  type Envelope,
  type LogEntry,
  type Raft,
  type RaftStart,
} from '../../raft/index.ts';
import type { ApplyOutcome, RevisionChanges, CommandBody } from '../../registry/index.ts';
import { PAUSE_THRESHOLD_MS } from '../leases/lease-time.ts';
import { ReadyRunner, type ConfigurationListener } from './ready-runner.ts';
import { TICK_MS, type Ticker } from './ticker.ts';
import { isRequest } from '../peers/raft-traffic.ts';
import type { Checks } from '../checks/checks.ts';
import type { CrashDetector } from '../crashes/crash-detector.ts';
import type { RegistrantLinks } from '../crashes/registrant-links.ts';
import type { Components } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Freshness } from '../runtime/freshness.ts';
import type { CrashLoopDetector } from '../history/crash-loops.ts';
import type { Leases } from '../leases/lease-table.ts';
import type { OverloadGrace } from '../leases/overload-grace.ts';
import type { Applier } from '../state/applier.ts';
import type { IdleSleep } from './idle-sleep.ts';
import type { LeadershipTracker } from './leadership-tracker.ts';
import type { Proposals } from '../requests/proposals.ts';
import type { Reads } from '../requests/reads.ts';
import type { RegistryTime } from '../runtime/registry-time.ts';
import type { QuorumRounds } from '../runtime/rounds.ts';
import type { Writes } from './writes.ts';
import type { MembershipMarker } from '../members/membership-marker.ts';
import type { MembershipView } from '../runtime/membership.ts';
import type { PeerOutbox } from '../peers/peer-outbox.ts';
import type { Peers } from '../peers/peers.ts';
import type { Streams } from './streams.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';
import type { SnapshotInstaller } from '../snapshots/snapshot-install.ts';
import type { SnapshotPull } from '../snapshots/snapshot-pull.ts';
import type { NodeWatchHub } from '../watches/watch-publisher.ts';

interface Context
  extends Pick<
    Environment,
    'clock' | 'log' | 'logStore' | 'counters' | 'lifecycle' | 'fatal' | 'crash'
  > {
  readonly core: RaftHandle;
  readonly membership: MembershipView;
  readonly marker: MembershipMarker;
  readonly peers: Peers;
  readonly outbox: PeerOutbox;
  readonly rounds: QuorumRounds;
  readonly freshness: Freshness;
  readonly registryTime: RegistryTime;
  readonly applier: Applier;
  readonly proposals: Proposals;
  readonly reads: Reads;
  readonly writes: Writes;
  readonly hub: NodeWatchHub;
  readonly leases: Leases;
  readonly overloadGrace: OverloadGrace;
  readonly checks: Checks;
  readonly crashDetector: CrashDetector;
  readonly registrants: RegistrantLinks;
  readonly crashLoops: CrashLoopDetector;
  readonly snapshotPull: SnapshotPull;
  readonly snapshotInstaller: SnapshotInstaller;
  readonly streams: Streams;
  readonly ticker: Ticker;
  readonly components: Components;
  readonly idleSleep: IdleSleep;
  readonly leadership: LeadershipTracker;
  readonly supervisor: ConfigurationListener;
}

/**
 * Maximum Readies per iteration (applying one can produce another). The rest wait for the next
 * iteration.
 */
const MAX_READIES = 8;
/**
 * A process pause longer than this is logged and reported to the lease table
 * (docs/design/health.md#ttls, rule 5).
 */
const MIN_REPORTED_PAUSE_MS = 100;

export class RaftLoop {
  readonly #node: Context;
  #raft: Raft | undefined;
  #runner: ReadyRunner | undefined;
  #timePassed = false;
  /** The time up to which process pauses have been accounted for. */
  #accountedMs = 0;
  /** Whether committed entries are still waiting to be applied. */
  #hasBacklog = false;
  /** The applied configuration has changed, which components notice in their next tick. */
  #hasNewMembers = false;

  constructor(node: Context) {
    this.#node = node;
  }

  /** Starts Raft once the log is replayed. */
  begin(start: RaftStart): void {
    const { clock, core, rounds, applier } = this.#node;
    this.#raft = createRaft(start);
    core.start(this.#raft);
    this.#accountedMs = clock.now();
    rounds.applied(applier.index);
    this.#runner = new ReadyRunner({ ...this.#node, loop: this });
    // The applier may still have to build the indexes of the loaded state.
    this.#hasBacklog = true;
    this.#node.core.wake();
  }

  /**
   * Stops iterating. Nothing is sent or reported afterwards, even if disk writes still complete.
   */
  stop(): void {
    this.#node.core.stop();
    this.#runner?.stop();
  }

  /**
   * Called by the ticker when monotonic time has reached `atMs`. `gapMs` is how long the process
   * was paused, or 0. `sleptMs` is the length of the idle sleep before that pause. Input that
   * arrived meanwhile is stepped first.
   */
  elapsed(ticks: number, gapMs: number, atMs: number, sleptMs: number): void {
    if (this.#raft === undefined) return this.#tickBeforeReplay(atMs);
    this.#accountedMs = atMs;
    // `gapMs` is 0 for pauses shorter than a Raft heartbeat interval. Leases need those too, so
    // derive them from the tick count.
    const pausedMs = Math.max(gapMs, (ticks - 1) * TICK_MS);
    if (pausedMs > MIN_REPORTED_PAUSE_MS) {
      this.#node.log.warn({ event: 'clock_gap', gap_ms: Math.round(pausedMs) });
      this.#node.leases.pause(pausedMs, sleptMs);
      this.#node.registryTime.pause(pausedMs);
    }
    this.#timePassed = true;
    this.#node.core.inputs.elapsed(ticks, gapMs > 0);
    this.#node.core.wake();
  }

  /**
   * Requests go only to the configured incarnation: the response of another data directory with
   * the same node id must not count as the member's (guarantee G14).
   */
  send(envelope: Envelope): void {
    const { to, message } = envelope;
    if (isRequest(message) && !this.#node.peers.isCurrentMember(to)) return;
    this.#node.outbox.add(to, { kind: 'raft', message });
    this.#node.freshness.accompany(envelope);
  }

  /** Runs one iteration. RaftHandle schedules the calls. */
  iterate(raft: Raft): void {
    const { core, ticker, components, idleSleep, leases, proposals, writes, clock, crash } =
      this.#node;
    try {
      ticker.flushIdleTicks();
      core.inputs.stepInto(raft, this.#node.overloadGrace.delaysElections);
      this.#stepRequests(raft);
      for (let readies = 0; readies < MAX_READIES && raft.hasReady(); readies++) {
        this.#runner?.run(raft.takeReady());
        // Running a Ready may have stopped the node.
        if (core.stopped) return;
      }
      this.#endIteration(raft);
      if (this.#hasBacklog || proposals.hasBatch || raft.hasReady()) core.wake();
      if (raft.quiescent && (components.busy || writes.tracker.busy))
        core.push({ kind: 'unquiesce' });
      const { ticks, pollMs } = idleSleep.plan(raft.sleepTicks());
      leases.sleepUntil(clock.now() + ticks * TICK_MS);
      ticker.sleep(ticks, this.#hasNewMembers ? 0 : pollMs);
      this.#hasNewMembers = false;
    } catch (error) {
      core.stop();
      crash(error);
    }
  }

  /** Steps the local requests made since the last iteration. */
  #stepRequests(raft: Raft): void {
    const { snapshotInstaller, writes, proposals, rounds, clock } = this.#node;
    if (this.#hasBacklog) this.#apply(raft);
    snapshotInstaller.stepReceivedSnapshot(raft);
    writes.routeWaitingWrites();
    const batch = proposals.takeBatch();
    if (batch.length > 0) raft.step({ kind: 'propose', proposals: batch });
    const token = rounds.begin(clock.now());
    if (token !== undefined) raft.step({ kind: 'readIndex', token });
  }

  /**
   * Ends the iteration: handles leader changes and timeouts, then sends the queued frames to peers.
   */
  #endIteration(raft: Raft): void {
    this.#node.leadership.observe(raft.view());
    this.#syncMembers();
    this.#node.snapshotPull.iterationEnded();
    this.#node.applier.iterationEnded();
    if (this.#timePassed) this.#tick();
    this.#node.core.flushing();
    this.#node.outbox.flush();
  }

  /** Queues newly committed entries and applies a slice of them. */
  committed(entries: readonly LogEntry[]): void {
    this.#node.applier.committed(entries);
    // With a backlog, this iteration has already applied its slice.
    if (entries.length > 0 && !this.#hasBacklog && this.#raft !== undefined)
      this.#apply(this.#raft);
  }

  #apply(raft: Raft): void {
    const { applier } = this.#node;
    const before = applier.index;
    this.#hasBacklog = applier.runSlice();
    if (applier.index > before) this.#onApplied(raft, applier.index);
  }

  #onApplied(raft: Raft, index: LogIndex): void {
    raft.step({ kind: 'applied', index });
    this.#node.rounds.applied(index);
    this.#node.reads.applied();
  }

  /** Passes the changes of one entry to the watchers first, then to leases and checks. */
  publish(group: RevisionChanges, unixTimeMs: number): void {
    const { hub, leases, checks, crashDetector, registrants, counters, crashLoops } = this.#node;
    hub.publish(group);
    for (const change of group.changes) {
      leases.applied(change);
      checks.applied(change);
      crashDetector.applied(change);
      registrants.applied(change);
      counters.applied(change);
      crashLoops.applied(change, unixTimeMs);
    }
  }

  /**
   * Called after each applied entry, once leases and watchers have received its changes. `body` and
   * `applied` are set only for commands.
   */
  entryApplied(
    entry: LogEntry,
    body: CommandBody | undefined,
    applied: ApplyOutcome | undefined,
  ): void {
    if (this.#raft === undefined) return;
    const { leadership, proposals, clock } = this.#node;
    const { role, term } = this.#raft.view();
    if (entry.kind === 'noop' && role === 'leader' && entry.term === term) {
      leadership.onElected(term, Math.min(clock.now(), this.#accountedMs + PAUSE_THRESHOLD_MS));
    }
    if (body !== undefined && applied !== undefined && this.#node.core.isReadyLeader) {
      leadership.renewUnchanged(body, applied);
    }
    proposals.applied(entry.index, entry.term, applied?.result);
  }

  /**
   * A snapshot up to `index` has replaced the state. Later entries may be waiting to be applied.
   */
  snapshotInstalled(index: LogIndex): void {
    if (this.#raft === undefined) return;
    this.#onApplied(this.#raft, index);
    this.#hasBacklog = true;
    this.#node.core.wake();
  }

  /** Committed entries were read back from the log and can be applied. */
  entriesRead(): void {
    this.#node.log.debug({ event: 'backlog_read' });
    this.#hasBacklog = true;
    this.#node.core.wake();
  }

  #tick(): void {
    this.#timePassed = false;
    const { components, clock } = this.#node;
    components.tick(clock.now(), this.#accountedMs);
  }

  /**
   * Ticks the components until the log is replayed. No iterations run yet, but the cluster has to
   * form and requests have to time out.
   */
  #tickBeforeReplay(atMs: number): void {
    const { clock, lifecycle, outbox, components } = this.#node;
    const nowMs = clock.now();
    lifecycle.firstBoot?.tick();
    outbox.flush();
    this.#syncMembers();
    components.tick(nowMs, atMs);
  }

  /** Records the applied configuration, and updates the peer streams if it has changed. */
  #syncMembers(): void {
    const { membership, applier, streams } = this.#node;
    if (!membership.setApplied(applier.point.configuration)) return;
    this.#hasNewMembers = true;
    streams.connect();
  }
}
