// Active health checks, run by the members (docs/design/health.md). Every node tracks all instances
// with checks and their schedule, and probes the instances assigned to it.
import { defined } from '../../../shared/lib/assert.ts';
import { plural } from '../../../shared/text/plural.ts';
import type { NodeId } from '../../../shared/lib/ids.ts';
import { seededRandom } from '../../../shared/lib/random.ts';
import { durationText } from '../../../shared/text/time-text.ts';
import { ADDRESS_CHECK } from '../../../shared/model/health/condition.ts';
import type {
  CheckResults,
  CheckerStatus,
  CheckAssignment,
  PeerFrame,
  ProbeRequest,
  ProbeResponse,
} from '../../ports/peer-protocol.ts';
import type { ProbeOutcome } from '../../ports/prober.ts';
import {
  CANDIDATE_PROBE,
  candidateOf,
  type Change,
  type CheckResultItem,
  decodeWithoutMetadata,
  type HealthCheck,
  type InstanceRecord,
} from '../../registry/index.ts';
import {
  type ActiveCheck,
  type CheckedInstance,
  type CheckTask,
  hostOf,
  isActive,
  keyOf,
  newTask,
  recoveryTimeMs,
  restartDeadlines,
  passesChecks,
} from './check-task.ts';
import { CandidateProbes } from './candidate-probes.ts';
import { Confirmation } from './confirmation.ts';
import { Connectivity } from './connectivity.ts';
import { ContainerAddresses } from './container-addresses.ts';
import { CheckResultQueue } from './check-results.ts';
import { loopbackTest } from './loopback.ts';
import { PeerProbes, QUEUE_QUERY, type Verdict } from './peer-probes.ts';
import { portProbeOf } from './port-probe.ts';
import { type CheckCounts, ProbeRunner, type ProbeRunnerParts } from './probing.ts';
import { Removals } from './removals.ts';
import { hashKey, instanceHash, type Assignment } from './assignment.ts';
import { REPORT_INTERVAL_MS, AssignmentDispatcher } from './assignment-dispatcher.ts';
import { CheckSchedule } from './schedule.ts';
import type { Leases } from '../leases/lease-table.ts';
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Health } from '../runtime/health.ts';
import type { Proposals } from '../requests/proposals.ts';
import type { MembershipView } from '../runtime/membership.ts';
import type { PeerOutbox } from '../peers/peer-outbox.ts';
import type { Peers } from '../peers/peers.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';

interface Context
  extends Pick<Environment, 'options' | 'clock' | 'log' | 'self' | 'registry' | 'firstId'> {
  readonly core: RaftHandle;
  readonly proposals: Proposals;
  readonly membership: MembershipView;
  readonly peers: Peers;
  readonly outbox: PeerOutbox;
  readonly health: Health;
  readonly leases: Leases;
}

/**
 * Limits for one 10 ms tick of a full scan. Only records with checks are decoded, and most records
 * have none.
 */
const MAX_SCANNED = 2000;
const MAX_DECODED = 100;
/** A check that has been queued for longer is reported as overdue. */
const BEHIND_MS = 5000;

interface Entry {
  readonly instance: CheckedInstance;
  readonly tasks: readonly CheckTask[];
  /** The address and the checks, serialized for comparison. */
  readonly signature: string;
}

export class Checks implements Component {
  readonly containers: ContainerAddresses;
  readonly #node: Context;
  readonly #schedule: CheckSchedule<CheckTask>;
  readonly #dispatcher: AssignmentDispatcher;
  readonly #connectivity: Connectivity;
  readonly #peerProbes: PeerProbes;
  readonly #confirmation: Confirmation;
  readonly #runner: ProbeRunner;
  readonly #candidates: CandidateProbes;
  readonly #results: CheckResultQueue;
  readonly #removals: Removals;
  /** The instances that have checks, by `namespace/id`. */
  readonly #entries = new Map<string, Entry>();
  /** Iterator for the initial scan of existing records. Undefined until the scan starts. */
  #scan: Iterator<InstanceRecord> | undefined;
  #isScanned = false;
  /** Incremented whenever an instance is added or removed, which invalidates `#countCache`. */
  #changeCount = 0;
  #countCache = { assignment: undefined as Assignment | undefined, changes: 0, owned: 0 };
  /** Whether probes may target loopback addresses. */
  readonly #allowsLoopback: () => boolean;

  constructor(node: Context) {
    this.#node = node;
    const { clock, options } = node;
    this.#allowsLoopback = loopbackTest(clock, () => node.peers.members());
    const probe = (task: CheckTask): Promise<ProbeOutcome> => this.#probe(task);
    const schedule = new CheckSchedule<CheckTask>(clock);
    this.#schedule = schedule;
    this.#dispatcher = new AssignmentDispatcher(node);
    this.#connectivity = new Connectivity(node, schedule, probe, seededRandom(options.seed));
    this.#results = new CheckResultQueue(node, this.#dispatcher);
    this.#peerProbes = new PeerProbes(node, probe);
    this.#confirmation = new Confirmation(node, {
      probe,
      peerProbes: this.#peerProbes,
      connectivity: this.#connectivity,
    });
    this.#removals = new Removals(node, (instance) => this.#confirmRemoval(instance));
    const parts: ProbeRunnerParts = {
      schedule,
      lease: this.#dispatcher.lease,
      connectivity: this.#connectivity,
      probe: (task, assignment) => this.#confirmation.probe(task, assignment),
      report: (result) => {
        this.#results.add(result);
        node.core.wake();
      },
    };
    this.#runner = new ProbeRunner(node, parts);
    this.#candidates = new CandidateProbes(node, { ...parts, probeLocally: probe });
    this.containers = new ContainerAddresses(node, {
      askLeader: (record) => this.#peerProbes.confirmsAddress(node.core.leader, record),
      propose: (result) => this.propose(result),
    });
  }

  /** As leader, records a result that needs no check assignment. */
  propose(result: CheckResultItem): void {
    this.#results.addAsLeader(result);
    this.#node.core.wake();
  }

  /** Whether `probePort` can get a verdict from the member. */
  canAsk(member: NodeId): boolean {
    return this.#node.options.prober !== undefined && this.#peerProbes.canAsk(member);
  }

  /** Runs a task of `portProbeOf` on one member. Never rejects. */
  probePort(task: CheckTask, member = this.#node.self.nodeId): Promise<Verdict> {
    return this.#peerProbes.ask(this.canAsk(member) ? [member] : [], task);
  }

  get counts(): CheckCounts {
    return this.#runner.counts;
  }

  /** The number of checks that are due and queued. */
  get overdue(): number {
    return this.#runner.overdue;
  }

  /** The number of instances assigned to this node. Recounted only when it may have changed. */
  get instances(): number {
    const { clock, self } = this.#node;
    const assignment = this.#dispatcher.lease.at(clock.now());
    const changes = this.#changeCount;
    if (assignment !== this.#countCache.assignment || changes !== this.#countCache.changes) {
      let owned = 0;
      for (const { instance } of this.#entries.values()) {
        if (assignment?.ownerOf(instance.hash) === self.nodeId) owned++;
      }
      this.#countCache = { assignment, changes, owned };
    }
    return this.#countCache.owned;
  }

  /** One sentence for each problem. */
  problems(): readonly string[] {
    const { clock } = this.#node;
    const backlog = this.#runner.backlog(clock.now());
    const problems: string[] = [];
    const allPartitioned = this.#dispatcher.lease.at(clock.now())?.spec.allPartitioned === true;
    const { problem } = this.#confirmation;
    if (this.#connectivity.isPartitioned)
      problems.push(allPartitioned ? ALL_PARTITIONED : PARTITIONED);
    else if (problem !== undefined) problems.push(problem);
    if (backlog !== undefined && backlog.ms > BEHIND_MS) {
      const { ms, namespace, serviceName } = backlog;
      problems.push(
        `this node is behind with its checks: ${plural(this.overdue, 'check')} overdue, by up to ${durationText(ms)}. The namespace ${namespace} has the most probes, above all for ${serviceName}`,
      );
    }
    return problems;
  }

  /** Asks the member that checks the instance how long a check is overdue. 0 if none is. */
  async overdueMs(record: InstanceRecord): Promise<number> {
    const { clock, self, health } = this.#node;
    const owner = this.#dispatcher.lease.at(clock.now())?.ownerOf(instanceHash(record));
    const hasTasks = (this.#entries.get(keyOf(record))?.tasks.length ?? 0) > 0;
    if (!hasTasks || !health.serving || owner === undefined || !this.#peerProbes.canAsk(owner))
      return 0;
    const waitedMs =
      owner === self.nodeId
        ? this.#waitedMs(keyOf(record))
        : await this.#peerProbes.waitedMs(owner, record);
    return waitedMs > BEHIND_MS ? waitedMs : 0;
  }

  /** Drops everything tracked and rescans, after the registry's state has been replaced. */
  reset(): void {
    for (const key of this.#entries.keys()) this.#untrack(key);
    this.#candidates.clear();
    this.#scan = undefined;
    this.#isScanned = false;
  }

  /** Called for every change, immediately after it is applied. */
  applied({ before, after }: Change): void {
    if (before !== undefined && after === undefined) this.containers.forget(before);
    // The scan has not started yet, and will see this change.
    if (this.#scan === undefined) return;
    const candidate = before && candidateOf(before) ? before : after;
    if (candidate && candidateOf(candidate)) this.#candidates.update(keyOf(candidate), after);
    if (after !== undefined && needsTracking(after)) this.#track(after, true);
    else if (before !== undefined && needsTracking(before)) this.#untrack(keyOf(before));
  }

  /**
   * Called on an unchanged re-registration. Restarts the instance's `deregister_after_ms`
   * countdown. Returns false if its removal was already proposed.
   */
  renew(namespace: string, instanceId: string): boolean {
    const entry = this.#entries.get(keyOf({ namespace, instanceId }));
    return entry === undefined || this.#removals.renew(entry.instance);
  }

  /** The time until the next check may be due on this node, capped at `maxMs`. */
  idleMs(nowMs: number, maxMs: number): number {
    if (!this.#isScanned || this.#results.busy || this.overdue > 0) return 0;
    if (this.#candidates.isInRound) return 0;
    // A node that runs checks must report again before its check assignment expires.
    const capMs = this.#hasTargets ? Math.min(maxMs, REPORT_INTERVAL_MS) : maxMs;
    return this.#schedule.idleMs(nowMs, capMs);
  }

  tick(nowMs: number): void {
    const { options, health, core } = this.#node;
    if (!health.serving) return;
    this.#scanStep();
    // A follower that is behind would leave the newer instances among its share unchecked.
    const hasRecentState = health.current || core.isReadyLeader;
    const runsChecks = options.prober !== undefined && this.#hasTargets && hasRecentState;
    this.#dispatcher.tick(
      nowMs,
      runsChecks ? !this.#connectivity.isPartitioned && !health.stopping : undefined,
    );
    this.#connectivity.tick(nowMs);
    this.#peerProbes.tick(nowMs);
    this.#runner.tick(nowMs);
    this.#candidates.tick(nowMs);
    this.#results.tick(nowMs);
    // Pause removals if no member reaches any instance, because the instances may be healthy.
    this.#removals.tick(nowMs, this.#dispatcher.lease.at(nowMs)?.spec.allPartitioned === false);
  }

  onFrame(
    from: NodeId,
    frame: CheckerStatus | CheckAssignment | CheckResults | ProbeRequest | ProbeResponse,
    reply: (frame: PeerFrame) => void,
  ): void {
    switch (frame.kind) {
      case 'checkerStatus':
        return this.#dispatcher.onReport(from, frame, reply);
      case 'checkAssignment':
        return this.#dispatcher.onAssignment(from, frame);
      case 'checkResults':
        return this.#results.onResults(from, frame);
      case 'probeRequest':
        return this.#serve(frame, reply);
      case 'probeResponse':
        return this.#peerProbes.onResponse(frame);
    }
  }

  get #hasTargets(): boolean {
    return this.#entries.size > 0 || this.#candidates.hasWork;
  }

  #serve(request: ProbeRequest, reply: (frame: PeerFrame) => void): void {
    const { id, check } = request;
    if (check === ADDRESS_CHECK) {
      const result = this.containers.isConfirmed(request) ? 'passed' : 'unknown';
      reply({ kind: 'probeResponse', id, result, output: '' });
    } else if (check === QUEUE_QUERY) {
      const output = String(Math.round(this.#waitedMs(keyOf(request))));
      reply({ kind: 'probeResponse', id, result: 'unknown', output });
    } else void this.#peerProbes.serve(request, this.#requestedTask(request), reply);
  }

  #waitedMs(key: string): number {
    const nowMs = this.#node.clock.now();
    const tasks = this.#entries.get(key)?.tasks ?? [];
    return Math.max(0, ...tasks.map((task) => this.#runner.waitedMs(task, nowMs)));
  }

  #requestedTask(request: ProbeRequest): CheckTask | undefined {
    if (this.#node.options.prober === undefined) return undefined;
    const record = this.#node.registry.get(request.namespace, request.instanceId);
    const task =
      request.check === CANDIDATE_PROBE
        ? record && portProbeOf(record)
        : this.#entries
            .get(keyOf(request))
            ?.tasks.find(({ check }) => check.name === request.check);
    return task?.instance.record.generation === request.generation ? task : undefined;
  }

  async #confirmRemoval(instance: CheckedInstance): Promise<boolean> {
    const assignment = this.#dispatcher.lease.at(this.#node.clock.now());
    const entry = this.#entries.get(keyOf(instance.record));
    if (assignment === undefined || entry === undefined) return false;
    return this.#confirmation.confirmRemoval(instance, entry.tasks, assignment);
  }

  #scanStep(): void {
    if (this.#isScanned) return;
    this.#scan ??= this.#node.registry.records()[Symbol.iterator]();
    let decoded = 0;
    for (let scanned = 0; scanned < MAX_SCANNED && decoded < MAX_DECODED; scanned++) {
      const { done, value } = this.#scan.next();
      if (done === true) {
        this.#isScanned = true;
        return;
      }
      if (candidateOf(value)) this.#candidates.update(keyOf(value), value);
      if (!needsTracking(value)) continue;
      this.#track(value, false);
      decoded++;
    }
  }

  #track(record: InstanceRecord, isNew: boolean): void {
    const key = keyOf(record);
    const known = this.#entries.get(key);
    if (known?.instance.record.generation === record.generation) {
      known.instance.record = record;
      if (passesChecks(record)) known.instance.startingUntilMs = Number.NEGATIVE_INFINITY;
      return this.#removals.track(known.instance);
    }
    const { host, port, checks, deregisterAfterMs } = decodeWithoutMetadata(record.encoded);
    const deadlines = restartDeadlines(record, this.#node.clock.now(), isNew);
    if (known !== undefined && known.signature === signatureOf(host, port, checks)) {
      // Re-registered with the same address and checks, so the consecutive counts remain valid.
      Object.assign(known.instance, { record, deregisterAfterMs }, deadlines);
      return this.#removals.track(known.instance);
    }
    this.#untrack(key);
    const hash = instanceHash(record);
    const recoveryMs = recoveryTimeMs(checks);
    const instance = { record, host, port, hash, deregisterAfterMs, recoveryMs, ...deadlines };
    const tasks = checks.filter(isActive).map((check) => this.#addTask(instance, check));
    this.#changeCount++;
    this.#entries.set(key, { instance, tasks, signature: signatureOf(host, port, checks) });
    this.#removals.track(instance);
  }

  #addTask(instance: CheckedInstance, check: ActiveCheck): CheckTask {
    const jitterHash = hashKey(`${keyOf(instance.record)}/${check.name}`);
    const dueMs = this.#node.clock.now();
    const task = this.#schedule.add((slot) =>
      newTask(instance, check, { slot, jitterHash, dueMs }),
    );
    this.#runner.addTask(task);
    return task;
  }

  #untrack(key: string): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    this.#entries.delete(key);
    this.#changeCount++;
    this.#removals.forget(entry.instance);
    for (const task of entry.tasks) {
      this.#schedule.remove(task);
      this.#runner.removeTask(task);
      this.#confirmation.forget(task);
    }
  }

  #probe(task: CheckTask): Promise<ProbeOutcome> {
    const host = hostOf(task);
    const { port, record } = task.instance;
    const { name, target, timeoutMs } = task.check;
    const registeredFrom = record.health?.checks.find((one) => one.name === name)?.registeredFrom;
    const loopback = this.#allowsLoopback();
    const prober = defined(this.#node.options.prober, 'only a node with a prober runs checks');
    return prober.probe({ host, port, target, timeoutMs, loopback, registeredFrom });
  }
}

const PARTITIONED =
  'this node cannot reach any instance, although some are known to be healthy: the other members take over its checks';

const ALL_PARTITIONED =
  'no node can reach any instance: the instances count as unhealthy, but none is removed for failed checks until one responds';

/** Reported checks need no probes, so they matter here only if they may cause a removal. */
const needsTracking = ({ health }: InstanceRecord): boolean =>
  health?.checks.some(
    ({ ttlMs, removal, result }) =>
      ttlMs === undefined || removal !== undefined || result?.status === 'unhealthy',
  ) === true;

/** Serializes the address and the checks. Earlier results remain valid while this is unchanged. */
function signatureOf(host: string, port: number, checks: readonly HealthCheck[]): string {
  return JSON.stringify([host, port, checks], mapsAsLists);
}

const mapsAsLists = (_: string, value: unknown): unknown =>
  value instanceof Map ? [...value] : value;
