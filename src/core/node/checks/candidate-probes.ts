// Tries a TCP connection to each candidate for a last resort that is assigned to this node, and
// reports what the log does not have yet (docs/adr/0104). The probes run in rounds at a low rate,
// apart from the schedule of checks, so that a mass failure delays no check.
import { CHECK_REFUSAL_LEVEL, EVIDENCE_LEVEL } from '../../../shared/model/command-levels.ts';
import { CONNECTION_REFUSED, type ProbeOutcome } from '../../ports/prober.ts';
import {
  CANDIDATE_PROBE,
  candidateOf,
  type CheckStatus,
  decodeEndpoint,
  type InstanceRecord,
  isAtOwnAddress,
} from '../../registry/index.ts';
import type { Environment } from '../runtime/environment.ts';
import { type Assignment, instanceHash } from './assignment.ts';
import { type ActiveCheck, type CheckTask, countResult, keyOf, newTask } from './check-task.ts';
import { ProbeQueue } from './probe-queue.ts';
import { MAX_IN_FLIGHT, type ProbeRunnerParts } from './probing.ts';

type Context = Pick<Environment, 'self' | 'registry' | 'clock'>;

interface Parts extends Pick<ProbeRunnerParts, 'lease' | 'probe' | 'report'> {
  /** Unlike `probe`, asks no other member. */
  readonly probeLocally: (task: CheckTask) => Promise<ProbeOutcome>;
  /** The instance's own checks. */
  readonly checksOf: (key: string) => readonly CheckTask[];
}

const CHECK: ActiveCheck = {
  name: CANDIDATE_PROBE,
  target: { kind: 'tcp', port: 0 },
  intervalMs: 1000,
  timeoutMs: 2000,
  failuresToUnhealthy: 1,
  successesToHealthy: 1,
};
/**
 * An address that refuses is probed in every round, because another program may start to listen
 * there while it is still listed.
 */
const ROUND_MS = 200;
const VISITS_PER_TICK = 200;
/** In a tick of 10 ms. With the timeout, this also bounds the connections. */
const STARTS_PER_TICK = 1;
/** One timeout may be a lost packet. */
const MIN_TIMEOUTS = 2;
/** Other members repeat a failed probe that would change the record, and one in this many others. */
const CONFIRMATION_PERIOD = 10;
/** A check's refusal is reported for this long even without a new finding. Results can be lost. */
const REFUSAL_REPORT_MS = 5000;

interface Candidate {
  record: InstanceRecord;
  /** Created for the first probe, because one log entry can fail a thousand instances. */
  task?: CheckTask;
}

export class CandidateProbes {
  readonly #node: Context;
  readonly #parts: Parts;
  /** By `namespace/id`. */
  readonly #candidates = new Map<string, Candidate>();
  #round: Iterator<[string, Candidate], undefined> | undefined;
  #nextRoundMs = Number.NEGATIVE_INFINITY;
  readonly #due = new ProbeQueue(MAX_IN_FLIGHT, (task) => this.#start(task));

  constructor(node: Context, parts: Parts) {
    this.#node = node;
    this.#parts = parts;
  }

  get hasWork(): boolean {
    return this.#candidates.size > 0 && this.#node.registry.level >= EVIDENCE_LEVEL;
  }

  get isInRound(): boolean {
    return (this.#round !== undefined || this.#due.size > 0) && this.hasWork;
  }

  /** `record` is undefined if the instance was removed. */
  update(key: string, record: InstanceRecord | undefined): void {
    const known = this.#candidates.get(key);
    if (record === undefined || candidateOf(record) === undefined) this.#candidates.delete(key);
    else if (known?.record.generation === record.generation) known.record = record;
    else this.#candidates.set(key, { record });
  }

  clear(): void {
    this.#candidates.clear();
  }

  /** Undefined unless the instance is a candidate with a port. */
  taskOf(key: string): CheckTask | undefined {
    const candidate = this.#candidates.get(key);
    if (candidate === undefined) return undefined;
    candidate.task ??= taskFor(candidate.record);
    candidate.task.instance.record = candidate.record;
    return candidate.task.instance.port === 0 ? undefined : candidate.task;
  }

  tick(nowMs: number): void {
    const assignment = this.#parts.lease.at(nowMs);
    if (assignment === undefined || !this.hasWork) this.#round = undefined;
    else this.#advanceRound(nowMs, assignment);
    this.#due.run(nowMs, STARTS_PER_TICK);
  }

  #advanceRound(nowMs: number, assignment: Assignment): void {
    if (this.#round === undefined) {
      if (nowMs < this.#nextRoundMs) return;
      this.#nextRoundMs = nowMs + ROUND_MS;
      this.#round = this.#candidates.entries();
    }
    for (let visits = 0; visits < VISITS_PER_TICK; visits++) {
      const { value } = this.#round.next();
      if (value === undefined) {
        this.#round = undefined;
        return;
      }
      this.#visit(...value, assignment);
    }
  }

  /** Queues the candidate if it is due. */
  #visit(key: string, { record }: Candidate, assignment: Assignment): void {
    const { registry, self, clock } = this.#node;
    if (!registry.protection.isCandidate(record)) this.#candidates.delete(key);
    if (assignment.ownerOf(instanceHash(record)) !== self.nodeId) return;
    const task = this.taskOf(key);
    if (task === undefined || task.inFlight) return;
    if (clock.now() >= task.dueMs + CHECK.intervalMs || candidateOf(record)?.finding === 'refuses')
      this.#due.add(task, clock.now());
  }

  #start(task: CheckTask): Promise<void> | undefined {
    const { self, clock } = this.#node;
    const { record, hash } = task.instance;
    const key = keyOf(record);
    const assignment = this.#parts.lease.at(clock.now());
    if (assignment?.ownerOf(hash) !== self.nodeId || this.taskOf(key) !== task) return undefined;
    task.dueMs = clock.now();
    return this.#probe(key, task, assignment);
  }

  async #probe(key: string, task: CheckTask, assignment: Assignment): Promise<void> {
    task.inFlight = true;
    let outcome = await this.#parts.probeLocally(task);
    const isRoutine = task.failures % CONFIRMATION_PERIOD !== 0 && !this.#isNew(task, outcome);
    if (outcome.result === 'failed' && !isRoutine)
      outcome = await this.#parts.probe(task, assignment);
    task.inFlight = false;
    if (outcome.result === 'unknown' || this.taskOf(key) !== task) return;
    countResult(task, outcome.result);
    const status = statusOf(outcome);
    if (status === 'warning' && task.failures < MIN_TIMEOUTS) return;
    const refusedAtMs = this.#refusalOf(key);
    const isRecent = this.#node.clock.unixNow() < (refusedAtMs ?? -Infinity) + REFUSAL_REPORT_MS;
    if (isRecent || this.#isNew(task, outcome))
      this.#parts.report({ task, status, output: '', refusedAtMs, assignment });
  }

  /** The latest time at which the candidate's address began to refuse one of its checks. */
  #refusalOf(key: string): number | undefined {
    if (this.#node.registry.level < CHECK_REFUSAL_LEVEL) return undefined;
    const timesMs = this.#parts
      .checksOf(key)
      .filter(({ check, instance }) => isAtOwnAddress(check, instance))
      .flatMap(({ refusedAtMs }) => refusedAtMs ?? []);
    return timesMs.length === 0 ? undefined : Math.floor(Math.max(...timesMs));
  }

  #isNew({ instance }: CheckTask, outcome: ProbeOutcome): boolean {
    return this.#node.registry.protection.isNewFinding(instance.record, {
      status: statusOf(outcome),
    });
  }
}

function taskFor(record: InstanceRecord): CheckTask {
  const { host, port } = decodeEndpoint(record.encoded);
  const hash = instanceHash(record);
  const instance = {
    record,
    host,
    port,
    hash,
    deregisterAfterMs: 0,
    recoveryMs: 0,
    startingUntilMs: Number.NEGATIVE_INFINITY,
    awaitedUntilMs: Number.NEGATIVE_INFINITY,
  };
  return newTask(instance, CHECK, { slot: -1, jitterHash: 0, dueMs: Number.NEGATIVE_INFINITY });
}

/** The status that stands for a `Finding`. */
function statusOf({ result, output }: ProbeOutcome): CheckStatus {
  if (result !== 'failed') return 'healthy';
  return output === CONNECTION_REFUSED ? 'unhealthy' : 'warning';
}
