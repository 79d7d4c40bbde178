// Probes this node's assigned instances when they are due, with bounded concurrency, and reports
// results that differ from those recorded in the Raft log.
import type { CheckStatus, CheckTarget } from '../../registry/index.ts';
import {
  awaitsConnection,
  type CheckTask,
  countResult,
  resetCounts,
  hasNewBody,
  hasNewReason,
  hostOf,
  nextStatus,
  probeInterval,
} from './check-task.ts';
import type { Connectivity } from './connectivity.ts';
import type { LeasedAssignment } from './leased-assignment.ts';
import type { Assignment } from './assignment.ts';
import { type Backlog, ProbeQueue } from './probe-queue.ts';
import type { CheckSchedule } from './schedule.ts';
import type { ProbeOutcome } from '../../ports/prober.ts';
import type { Environment } from '../runtime/environment.ts';

type Context = Pick<Environment, 'clock' | 'self'>;

export interface ProbeRunnerParts {
  readonly schedule: CheckSchedule<CheckTask>;
  readonly lease: LeasedAssignment;
  readonly connectivity: Connectivity;
  readonly probe: (task: CheckTask, assignment: Assignment) => Promise<ProbeOutcome>;
  readonly report: (result: CheckResult) => void;
}

/** A check result to be recorded in the log. */
export interface CheckResult {
  readonly task: CheckTask;
  readonly status: CheckStatus;
  readonly output: string;
  readonly body?: string | undefined;
  /** The assignment under which the probe ran. */
  readonly assignment: Assignment;
}

interface Run {
  readonly assignment: Assignment;
  readonly beganMs: number;
}

/** Monotonic counters for metrics. */
export interface CheckCounts {
  readonly run: Readonly<Record<CheckTarget['kind'], number>>;
  readonly failed: Readonly<Record<CheckTarget['kind'], number>>;
  /** Probes that started more than a second after they were due. */
  readonly late: number;
}

/** The concurrent probes, and thus connections, that one service may have (see `ProbeLimit`). */
export const MAX_IN_FLIGHT = 1000;
/** Probes started per 10 ms tick, so that a burst of due checks does not block the event loop. */
const STARTS_PER_TICK = 10;
const LATE_MS = 1000;
/**
 * After a reassignment, the new owner runs the checks that were due within this time, because the
 * previous owner may have missed them. The window is longer than it takes to detect that an owner
 * has left.
 */
const MISSED_WINDOW_MS = 2000;

export class ProbeRunner {
  readonly #node: Context;
  readonly #parts: ProbeRunnerParts;
  readonly #waiting = new ProbeQueue(MAX_IN_FLIGHT, (task, waitedMs) =>
    this.#start(task, waitedMs),
  );
  /** Due checks that are queued once their previous probe has ended. */
  readonly #deferred = new Set<CheckTask>();
  /** Checks that were recently due but not assigned to this node. */
  #skipped: CheckTask[] = [];
  #assignment: Assignment | undefined;
  #prunedMs = Number.NEGATIVE_INFINITY;
  readonly #run = { http: 0, tcp: 0, grpc: 0 };
  readonly #failed = { http: 0, tcp: 0, grpc: 0 };
  #late = 0;

  constructor(node: Context, parts: ProbeRunnerParts) {
    this.#node = node;
    this.#parts = parts;
  }

  get counts(): CheckCounts {
    return { run: { ...this.#run }, failed: { ...this.#failed }, late: this.#late };
  }

  /** The number of checks that are due and have not started. */
  get overdue(): number {
    return this.#waiting.size + this.#deferred.size;
  }

  backlog(nowMs: number): Backlog | undefined {
    return this.#waiting.backlog(nowMs);
  }

  waitedMs(task: CheckTask, nowMs: number): number {
    return this.#waiting.waitedMs(task, nowMs);
  }

  addTask(task: CheckTask): void {
    this.#arm(task);
  }

  removeTask(task: CheckTask): void {
    this.#waiting.delete(task);
    this.#deferred.delete(task);
  }

  tick(nowMs: number): void {
    const { schedule, lease } = this.#parts;
    const assignment = lease.at(nowMs);
    if (assignment !== this.#assignment) {
      this.#assignment = assignment;
      if (assignment !== undefined) this.#queueMissed(nowMs);
    }
    schedule.advance(nowMs, (task) => this.#visit(task, nowMs));
    if (nowMs >= this.#prunedMs + MISSED_WINDOW_MS) this.#pruneSkipped(nowMs);
    this.#waiting.run(nowMs, STARTS_PER_TICK);
  }

  /**
   * Schedules the next run. A task that the schedule visits early is re-armed, so it never runs
   * before its interval.
   */
  #arm(task: CheckTask): void {
    const { schedule } = this.#parts;
    schedule.arm(task, schedule.next(task, task.dueMs, probeInterval(task)));
  }

  #visit(task: CheckTask, nowMs: number): void {
    const { schedule } = this.#parts;
    const intervalMs = probeInterval(task);
    if (schedule.next(task, task.dueMs, intervalMs) > nowMs) return this.#arm(task);
    // After a pause of this node, skip all missed runs but the last.
    task.dueMs = schedule.next(task, nowMs - intervalMs, intervalMs);
    this.#arm(task);
    const owner = this.#assignment?.ownerOf(task.instance.hash);
    if (owner === this.#node.self.nodeId) {
      // With a timeout above the interval, runs are skipped until the current probe has ended.
      if (!task.inFlight || task.check.timeoutMs <= task.check.intervalMs) this.#enqueue(task);
      return;
    }
    this.#skipped.push(task);
    if (owner === undefined) return;
    resetCounts(task);
    // The owner would have reported an earlier failure by now.
    const { failuresToUnhealthy, timeoutMs } = task.check;
    const cycleMs = (failuresToUnhealthy + 1) * Math.max(intervalMs, timeoutMs);
    task.passedAtMs = this.#node.clock.unixNow() - cycleMs;
  }

  /**
   * Queues newly assigned checks that were recently due, because their previous owner may have
   * failed before running them.
   */
  #queueMissed(nowMs: number): void {
    this.#pruneSkipped(nowMs);
    for (const task of this.#skipped) if (this.#isOwned(task)) this.#enqueue(task);
  }

  #pruneSkipped(nowMs: number): void {
    const { schedule } = this.#parts;
    this.#prunedMs = nowMs;
    this.#skipped = this.#skipped.filter(
      (task) => task.dueMs > nowMs - MISSED_WINDOW_MS && schedule.has(task),
    );
  }

  #isOwned({ instance }: CheckTask): boolean {
    return this.#assignment?.ownerOf(instance.hash) === this.#node.self.nodeId;
  }

  #enqueue(task: CheckTask): void {
    if (task.inFlight) this.#deferred.add(task);
    else this.#waiting.add(task, this.#node.clock.now());
  }

  #start(task: CheckTask, waitedMs: number): Promise<void> | undefined {
    if (this.#assignment === undefined || !this.#isOwned(task)) return undefined;
    if (waitedMs > LATE_MS) this.#late++;
    return this.#probe(task, this.#assignment);
  }

  async #probe(task: CheckTask, assignment: Assignment): Promise<void> {
    const beganMs = this.#node.clock.now();
    task.inFlight = true;
    const outcome = await this.#parts.probe(task, assignment);
    task.inFlight = false;
    this.#count(task, outcome, { assignment, beganMs });
    if (this.#deferred.delete(task)) this.#enqueue(task);
  }

  #count(task: CheckTask, outcome: ProbeOutcome, run: Run): void {
    if (outcome.result === 'unknown') return;
    const { kind } = task.check.target;
    this.#run[kind]++;
    if (outcome.result === 'failed' && !awaitsConnection(task)) this.#failed[kind]++;
    this.#parts.connectivity.observe(outcome, run.beganMs);
    // The instance may have been removed by now, or re-registered with other checks.
    if (this.#parts.schedule.has(task)) this.#evaluate(task, outcome, run);
  }

  #evaluate(task: CheckTask, outcome: ProbeOutcome, { assignment, beganMs }: Run): void {
    const { connectivity, report } = this.#parts;
    const { result, output, body, reached } = outcome;
    countResult(task, result, output);
    this.#arm(task);
    const { clock } = this.#node;
    if (result !== 'failed') task.passedAtMs = clock.unixNow();
    const status =
      nextStatus(task) ??
      (hasNewReason(task, clock.now()) || hasNewBody(task, outcome, clock.unixNow())
        ? 'unhealthy'
        : undefined);
    if (status === undefined) return;
    const isCertain =
      result !== 'failed' ||
      reached ||
      assignment.spec.allPartitioned ||
      connectivity.isHostDown(hostOf(task), beganMs);
    if (isCertain) report({ task, status, output, body, assignment });
  }
}
