// The state of one check of one instance, with its consecutive probe results. This is the only
// place where thresholds are applied.
import { isOutputDue } from '../../../shared/model/health/check-output.ts';
import {
  expectsRestart,
  restartTimeoutOf,
} from '../../../shared/model/lifecycle/restart-timeout.ts';
import { isDefaultTcpLabel } from '../../../shared/model/consul/names.ts';
import type { ProbeOutcome } from '../../ports/prober.ts';
import {
  type CheckStatus,
  type CheckTarget,
  type RecordedResult,
  type HealthCheck,
  type InstanceRecord,
  isElectionLease,
  restartMetadataOf,
} from '../../registry/index.ts';

/** An instance with checks, as last registered. */
export interface CheckedInstance {
  /** The latest record. */
  record: InstanceRecord;
  readonly host: string;
  readonly port: number;
  /** Determines which node checks the instance. */
  readonly hash: number;
  /** How long the checks must fail before the instance is removed; 0 means never. */
  deregisterAfterMs: number;
  /** The longest time that the checks need to detect and record that the instance has recovered. */
  readonly recoveryMs: number;
  /** The end of its restart timeout. Until then, callers may be holding requests for it. */
  startingUntilMs: number;
  /** The same, but only if it expects restarts, which earns it the most frequent probes. */
  awaitedUntilMs: number;
}

export const passesChecks = ({ health }: InstanceRecord): boolean =>
  health?.checks.every(({ result }) => (result?.status ?? 'unhealthy') !== 'unhealthy') === true;

/** `isNew` is false for a record that the node finds at its start or in a snapshot. */
export function restartDeadlines(
  record: InstanceRecord,
  nowMs: number,
  isNew: boolean,
): Pick<CheckedInstance, 'startingUntilMs' | 'awaitedUntilMs'> {
  const metadata = restartMetadataOf(record);
  const untilMs = nowMs + restartTimeoutOf(metadata);
  return {
    startingUntilMs: isNew && !passesChecks(record) ? untilMs : Number.NEGATIVE_INFINITY,
    awaitedUntilMs: expectsRestart(metadata) ? untilMs : Number.NEGATIVE_INFINITY,
  };
}

/** A check that the cluster runs. */
export interface ActiveCheck extends HealthCheck {
  readonly target: CheckTarget;
}

export const isActive = (check: HealthCheck): check is ActiveCheck =>
  check.target.kind !== 'reported';

export interface CheckTask {
  readonly instance: CheckedInstance;
  readonly check: ActiveCheck;
  /** Determines the offset within each interval at which the check is due. */
  readonly jitterHash: number;
  /** The task's slot number in `CheckSchedule`. */
  readonly slot: number;
  /** When this node began to track the check. */
  readonly createdMs: number;
  /** When the check was last due; initially, when it was registered. */
  dueMs: number;
  inFlight: boolean;
  /** Consecutive results seen by this node. One of the two is 0. */
  successes: number;
  failures: number;
  /** Whether the last success had a warning. */
  isWarning: boolean;
  readonly reason: FailureReason;
  /** The latest Unix time at which this node knows that the check passed. */
  passedAtMs?: number;
}

/** The failure output as seen by this node. */
export interface FailureReason {
  output: string;
  /** The number of consecutive failures with this output. */
  repeats: number;
  /** The last output reported to the leader as a change of the failure reason. */
  reported: string;
  /** When the rate limit for output changes regains its full burst. */
  refilledAtMs: number;
}

export const emptyReason = (): FailureReason => ({
  output: '',
  repeats: 0,
  reported: '',
  refilledAtMs: Number.NEGATIVE_INFINITY,
});

export const newTask = (
  instance: CheckedInstance,
  check: ActiveCheck,
  schedule: Pick<CheckTask, 'slot' | 'jitterHash' | 'dueMs'>,
): CheckTask => ({
  instance,
  check,
  ...schedule,
  createdMs: schedule.dueMs,
  inFlight: false,
  successes: 0,
  failures: 0,
  isWarning: false,
  reason: emptyReason(),
});

export const keyOf = ({
  namespace,
  instanceId,
}: Pick<InstanceRecord, 'namespace' | 'instanceId'>): string => `${namespace}/${instanceId}`;

/** The host that the check probes. */
export const hostOf = ({ instance, check }: CheckTask): string => check.address ?? instance.host;

/**
 * The time allowed for the last successful probe's result to reach the Raft log, including time
 * spent queued.
 */
const REPORT_DELAY_MS = 1000;

/**
 * The probe interval while no status is recorded, or while the probes call for a different status
 * than the recorded one.
 */
const FAST_INTERVAL_MS = 1000;
/** The probes in each fast interval, while callers may be waiting for the check to pass. */
const AWAITED_PROBES = 10;

/**
 * The rate limit for changes to a failing check's output: a burst, then one per interval. A check
 * that alternates between errors would otherwise fill the journal.
 */
const REASON_BURST = 5;
const REASON_INTERVAL_MS = 12 * 60_000;

/** The check's last result in the log, or undefined if it has none. */
export function recordedResult({ instance, check }: CheckTask): RecordedResult | undefined {
  const { health } = instance.record;
  return health?.checks.find(({ name }) => name === check.name)?.result;
}

export const recordedStatus = (task: CheckTask): CheckStatus | undefined =>
  recordedResult(task)?.status;

/**
 * Whether this is the default check of a Consul service, and the log has no connection of it yet. Its
 * failures mean nothing then: the service may use UDP, or be unreachable for the cluster.
 */
export function awaitsConnection(task: CheckTask): boolean {
  if (!isDefaultTcpLabel(task.check.name)) return false;
  const recorded = recordedResult(task);
  return recorded?.status === 'healthy' && recorded.nodeId === '';
}

const probesPerInterval = (task: CheckTask): number =>
  task.dueMs < task.instance.awaitedUntilMs && (recordedStatus(task) ?? 'unhealthy') === 'unhealthy'
    ? AWAITED_PROBES
    : 1;

/**
 * Checks in different stages take turns, so that those which have long been failing delay neither a
 * first result nor a change of status.
 */
export function stageOf(task: CheckTask): 'new' | 'passing' | 'changing' | 'failing' {
  const isDown = recordedStatus(task) === 'unhealthy' && task.successes === 0;
  if (isDown && isProbed(task) && !isAwaited(task)) return 'failing';
  if (task.failures > 0) return awaitsConnection(task) ? 'failing' : 'changing';
  return isProbed(task) ? 'passing' : 'new';
}

/** Whether a status is recorded, other than a failing initial status. */
function isProbed(task: CheckTask): boolean {
  const recorded = recordedResult(task);
  return recorded !== undefined && (recorded.nodeId !== '' || recorded.status !== 'unhealthy');
}

/**
 * Whether callers may be waiting for the check to pass. The holder of a failing lease is starting or
 * about to resign, and its service is down meanwhile.
 */
const isAwaited = (task: CheckTask): boolean =>
  probesPerInterval(task) > 1 ||
  (recordedStatus(task) === 'unhealthy' && isElectionLease(task.instance.record));

/** Whether the check fails because its instance, which may be a successor, is still starting. */
const isStarting = (task: CheckTask): boolean =>
  task.dueMs < task.instance.startingUntilMs && recordedStatus(task) === 'unhealthy';

/** Counts a probe result. `output` is the failure reason. */
export function countResult(task: CheckTask, result: ProbeOutcome['result'], output = ''): void {
  const { reason } = task;
  const hasPassed = result !== 'failed';
  task.isWarning = result === 'warning';
  task.successes = hasPassed ? task.successes + 1 : 0;
  task.failures = hasPassed ? 0 : task.failures + 1;
  reason.repeats = hasPassed ? 0 : output === reason.output ? reason.repeats + 1 : 1;
  reason.output = output;
}

/** Resets the counts, which are stale once another node runs the check. */
export function resetCounts(task: CheckTask): void {
  task.successes = 0;
  task.failures = 0;
  task.reason.repeats = 0;
}

/**
 * Returns the status that the consecutive results call for, or undefined if that status is already
 * recorded or no threshold is reached.
 */
export function nextStatus(task: CheckTask): CheckStatus | undefined {
  const { successesToHealthy, failuresToUnhealthy } = task.check;
  const recorded = recordedStatus(task);
  const passing = task.isWarning ? 'warning' : 'healthy';
  if (awaitsConnection(task)) return task.successes > 0 ? passing : undefined;
  if (task.successes >= successesToHealthy && recorded !== passing) return passing;
  // More frequent probes must not shorten the time for which an instance is starting.
  const hasFailed = task.failures >= failuresToUnhealthy * probesPerInterval(task);
  if (hasFailed && recorded !== 'unhealthy') return 'unhealthy';
  return undefined;
}

/**
 * Whether to record a new failure output. It must have occurred `failuresToUnhealthy` times in a
 * row, and the rate limit must allow it.
 */
export function hasNewReason(task: CheckTask, nowMs: number): boolean {
  const { reason, check } = task;
  const recorded = recordedResult(task);
  if (recorded?.status !== 'unhealthy' || recorded.output === reason.output) return false;
  if (reason.repeats < check.failuresToUnhealthy) return false;
  // This output was reported before, but may have been lost. A resend is not rate limited.
  if (reason.reported === reason.output) return true;
  const refilledAtMs = Math.max(reason.refilledAtMs, nowMs) + REASON_INTERVAL_MS;
  if (refilledAtMs > nowMs + REASON_BURST * REASON_INTERVAL_MS) return false;
  reason.refilledAtMs = refilledAtMs;
  reason.reported = reason.output;
  return true;
}

/** Whether to record another body for the same failure. Backs off, since it may never repeat. */
export function hasNewBody(
  task: CheckTask,
  { result, output, body = '' }: ProbeOutcome,
  unixNowMs: number,
): boolean {
  const recorded = result === 'failed' ? recordedResult(task) : undefined;
  if (recorded?.status !== 'unhealthy' || recorded.output !== output) return false;
  return isOutputDue({ ...recorded, output: recorded.body ?? '' }, body, unixNowMs);
}

/** Computes `recoveryMs` for an instance with these checks. */
export function recoveryTimeMs(checks: readonly HealthCheck[]): number {
  const timesMs = checks.map(({ target, intervalMs, timeoutMs, successesToHealthy }) =>
    target.kind === 'reported'
      ? target.ttlMs
      : Math.max(intervalMs, timeoutMs) * successesToHealthy + timeoutMs,
  );
  return Math.max(0, ...timesMs) + REPORT_DELAY_MS;
}

export function probeInterval(task: CheckTask): number {
  const { intervalMs } = task.check;
  const fastMs = Math.min(intervalMs, FAST_INTERVAL_MS);
  const probes = probesPerInterval(task);
  if (probes > 1) return Math.ceil(fastMs / probes);
  // A service that fails before its first connection would pass forever.
  if (task.dueMs < task.createdMs + intervalMs && awaitsConnection(task)) return fastMs;
  const isSettled = isProbed(task) && !isAwaited(task) && nextStatus(task) === undefined;
  return isSettled && !isStarting(task) ? intervalMs : fastMs;
}
