// Tries a TCP connection to each candidate for a last resort that is assigned to this node, and
// reports what the log does not have yet (docs/design/health.md). The probes run in rounds at a low
// rate, apart from the schedule of checks, so that a mass failure delays no check.
import type { ProbeOutcome } from '../../ports/prober.ts';
import { candidateOf, type CheckStatus, type InstanceRecord } from '../../registry/index.ts';
import type { Environment } from '../runtime/environment.ts';
import { type Assignment, instanceHash } from './assignment.ts';
import { type CheckTask, countResult, keyOf } from './check-task.ts';
import { isRefusal, PORT_PROBE, portProbeOf } from './port-probe.ts';
import { ProbeQueue } from './probe-queue.ts';
import { MAX_IN_FLIGHT, type ProbeRunnerParts } from './probing.ts';

type Context = Pick<Environment, 'self' | 'registry' | 'clock'>;

interface Parts extends Pick<ProbeRunnerParts, 'lease' | 'probe' | 'report'> {
  /** Unlike `probe`, asks no other member. */
  readonly probeLocally: (task: CheckTask) => Promise<ProbeOutcome>;
}

/** The longest wait for the first probe, until which a candidate is used without evidence. */
const ROUND_MS = 200;
const VISITS_PER_TICK = 200;
/** In a tick of 10 ms. With the timeout, this also bounds the connections. */
const STARTS_PER_TICK = 1;
/** One timeout may be a lost packet. */
const MIN_TIMEOUTS = 2;
/** Other members repeat a failed probe that would change the record, and one in this many others. */
const CONFIRMATION_PERIOD = 10;

interface Candidate {
  record: InstanceRecord;
  /** Created for the first probe, because one log entry can fail a thousand instances. */
  task?: CheckTask | undefined;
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
    return this.#candidates.size > 0;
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
  #taskOf(key: string): CheckTask | undefined {
    const candidate = this.#candidates.get(key);
    if (candidate === undefined) return undefined;
    candidate.task ??= portProbeOf(candidate.record);
    if (candidate.task !== undefined) candidate.task.instance.record = candidate.record;
    return candidate.task;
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
    const task = this.#taskOf(key);
    if (task === undefined || task.inFlight) return;
    if (clock.now() >= task.dueMs + PORT_PROBE.intervalMs) this.#due.add(task, clock.now());
  }

  #start(task: CheckTask): Promise<void> | undefined {
    const { self, clock } = this.#node;
    const { record, hash } = task.instance;
    const key = keyOf(record);
    const assignment = this.#parts.lease.at(clock.now());
    if (assignment?.ownerOf(hash) !== self.nodeId || this.#taskOf(key) !== task) return undefined;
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
    if (outcome.result === 'unknown' || this.#taskOf(key) !== task) return;
    countResult(task, outcome.result);
    const status = statusOf(outcome);
    if (status === 'warning' && task.failures < MIN_TIMEOUTS) return;
    if (this.#isNew(task, outcome)) this.#parts.report({ task, status, output: '', assignment });
  }

  #isNew({ instance }: CheckTask, outcome: ProbeOutcome): boolean {
    return this.#node.registry.protection.isNewFinding(instance.record, {
      status: statusOf(outcome),
    });
  }
}

/** The status that stands for a `Finding`. */
function statusOf(outcome: ProbeOutcome): CheckStatus {
  if (outcome.result !== 'failed') return 'healthy';
  return isRefusal(outcome) ? 'unhealthy' : 'warning';
}
