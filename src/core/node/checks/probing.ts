// Probes this node's assigned instances when they are due, with bounded concurrency, and reports
// results that differ from those recorded in the Raft log.
import type { CheckStatus, CheckTarget } from '../../registry/index.ts';
import {
  type CheckTask,
  type ConfirmedOutcome,
  countResult,
  resetCounts,
  hasNewBody,
  hasNewReason,
  hostOf,
  nextStatus,
  noteRefusal,
  probeInterval,
} from './check-task.ts';
import type { Connectivity } from './connectivity.ts';
import type { LeasedAssignment } from './leased-assignment.ts';
import type { Assignment } from './assignment.ts';
import type { CheckSchedule } from './schedule.ts';
import type { Environment } from '../runtime/environment.ts';

type Context = Pick<Environment, 'clock' | 'self'>;

export interface ProbeRunnerParts {
  readonly schedule: CheckSchedule<CheckTask>;
  readonly lease: LeasedAssignment;
  readonly connectivity: Connectivity;
  readonly probe: (task: CheckTask, assignment: Assignment) => Promise<ConfirmedOutcome>;
  readonly report: (result: CheckResult) => void;
}

/** A check result to be recorded in the log. */
export interface CheckResult {
  readonly task: CheckTask;
  readonly status: CheckStatus;
  readonly output: string;
  readonly body?: string | undefined;
  readonly refusedAtMs?: number | undefined;
  /** The assignment under which the probe ran. */
  readonly assignment: Assignment;
}

/** Monotonic counters for metrics. */
export interface CheckCounts {
  readonly run: Readonly<Record<CheckTarget['kind'], number>>;
  readonly failed: Readonly<Record<CheckTarget['kind'], number>>;
  /** Probes that started more than a second after they were due. */
  readonly late: number;
}

/** The maximum number of concurrent probes, and thus of connections for checks. */
const MAX_IN_FLIGHT = 1000;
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
  /** Due checks, in FIFO order. */
  readonly #waiting = new Set<CheckTask>();
  /** Checks that were recently due but not assigned to this node. */
  #skipped: CheckTask[] = [];
  #assignment: Assignment | undefined;
  #inFlight = 0;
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

  /** The number of queued checks, and how overdue the oldest is. */
  backlog(nowMs: number): { readonly count: number; readonly ms: number } {
    const [first] = this.#waiting;
    return { count: this.#waiting.size, ms: first === undefined ? 0 : nowMs - first.dueMs };
  }

  addTask(task: CheckTask): void {
    this.#arm(task);
  }

  removeTask(task: CheckTask): void {
    this.#waiting.delete(task);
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
    this.#probeNext(nowMs);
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
      if (!task.inFlight || task.check.timeoutMs <= task.check.intervalMs) this.#waiting.add(task);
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
    for (const task of this.#skipped) if (this.#isOwned(task)) this.#waiting.add(task);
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

  #probeNext(nowMs: number): void {
    const assignment = this.#assignment;
    let started = 0;
    for (const task of this.#waiting) {
      if (started === STARTS_PER_TICK || this.#inFlight === MAX_IN_FLIGHT) return;
      // Leave the check queued while its previous probe is still running. A probe outlasts the
      // interval only if this process is lagging.
      if (task.inFlight) continue;
      this.#waiting.delete(task);
      if (assignment === undefined || !this.#isOwned(task)) continue;
      started++;
      if (nowMs > task.dueMs + LATE_MS) this.#late++;
      void this.#probe(task, assignment);
    }
  }

  async #probe(task: CheckTask, assignment: Assignment): Promise<void> {
    const beganMs = this.#node.clock.now();
    task.inFlight = true;
    this.#inFlight++;
    const outcome = await this.#parts.probe(task, assignment);
    this.#inFlight--;
    task.inFlight = false;
    if (outcome.result === 'unknown') return;
    const { kind } = task.check.target;
    this.#run[kind]++;
    if (outcome.result === 'failed') this.#failed[kind]++;
    this.#parts.connectivity.observe(outcome, beganMs);
    // The instance may have been removed by now, or re-registered with other checks.
    if (this.#parts.schedule.has(task)) this.#evaluate(task, outcome, { assignment, beganMs });
  }

  #evaluate(
    task: CheckTask,
    outcome: ConfirmedOutcome,
    { assignment, beganMs }: { readonly assignment: Assignment; readonly beganMs: number },
  ): void {
    const { connectivity, report } = this.#parts;
    const { result, output, body, reached } = outcome;
    countResult(task, result, output);
    this.#arm(task);
    const { clock } = this.#node;
    if (result !== 'failed') task.passedAtMs = clock.unixNow();
    noteRefusal(task, outcome, clock.unixNow());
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
