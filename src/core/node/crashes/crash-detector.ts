// On the leader, probes the self-registered instances whose connection has closed or whose heartbeat
// is overdue. A close and a confirmed refusal are a crash (docs/guides/protection.md#crashes).
import type { NodeId } from '../../../shared/lib/ids.ts';
import { CONNECTION_LEVEL } from '../../../shared/model/levels/command-levels.ts';
import type { ConnectionReport } from '../../ports/peer-protocol.ts';
import {
  afterConnectionChange,
  type Change,
  CONNECTION_CHANGE,
  hasCrashed,
  hasMissedTtl,
  heartbeatInterval,
  type InstanceRecord,
  isElectionLease,
} from '../../registry/index.ts';
import { type CheckTask, keyOf } from '../checks/check-task.ts';
import type { Checks } from '../checks/checks.ts';
import { isRefusal, portProbeOf } from '../checks/port-probe.ts';
import { ProbeQueue } from '../checks/probe-queue.ts';
import { MAX_IN_FLIGHT } from '../checks/probing.ts';
import type { ReportedConnection } from '../leases/connection-table.ts';
import type { Leases } from '../leases/lease-table.ts';
import type { Peers } from '../peers/peers.ts';
import type { Component, LeaderChange } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';

interface Context extends Pick<Environment, 'clock' | 'self' | 'registry' | 'lifecycle'> {
  readonly core: RaftHandle;
  readonly peers: Peers;
  readonly leases: Leases;
  readonly checks: Checks;
}

/** A process closes its sockets one by one, and the program of `run` dies just after `run`. */
const RETRY_DELAYS_MS = [20, 60, 200, 400] as const;
/** Every instance is visited this often, which gives a suspect its further probes. */
const SWEEP_MS = 1000;
/** How late a heartbeat may be before it counts as missed. */
const HEARTBEAT_SLACK_MS = 1000;
/** In a tick of 10 ms. */
const VISITS_PER_TICK = 1000;
const STARTS_AFTER_CLOSE = 20;
const STARTS_OF_SWEEP = 1;
/** The first to be refused confirms, so that one frozen member delays nothing. */
const MAX_CONFIRMERS = 2;

export class CrashDetector implements Component {
  readonly needsRaft = true;
  readonly #node: Context;
  /** Separate queues, so that the timeouts of a partition delay no crash. */
  readonly #afterClose = this.#newQueue();
  readonly #ofSweep = this.#newQueue();
  /** The instances whose probe is queued or in flight, with its number since the close. */
  readonly #attempts = new Map<CheckTask, number>();
  readonly #swept = new Set<string>();
  #sweep: Iterator<ReportedConnection, undefined> | undefined;
  #nextSweepMs = Number.NEGATIVE_INFINITY;

  constructor(node: Context) {
    this.#node = node;
  }

  onReport(from: NodeId, { items }: ConnectionReport): void {
    const { leases, registry, clock, core, self } = this.#node;
    if (core.leader !== self.nodeId) return;
    for (const item of items) {
      const record = registry.get(item.namespace, item.instanceId);
      leases.connections.put(from, item, clock.unixNow());
      if (record?.generation !== item.generation || !this.#isActive) continue;
      this.#recordConnection(record);
      if (item.isClosed) this.#queueAfterClose(record, 0);
    }
  }

  /** Called for every change, immediately after it is applied. */
  applied({ before, after }: Change): void {
    if (before !== undefined && after === undefined) this.#node.leases.connections.delete(before);
  }

  onStepDown(): void {
    this.#node.leases.connections.clear();
  }

  onLeaderChange({ leader }: LeaderChange): void {
    if (leader !== this.#node.self.nodeId) this.onStepDown();
  }

  get busy(): boolean {
    return this.#sweep !== undefined || this.#afterClose.size + this.#ofSweep.size > 0;
  }

  tick(nowMs: number): void {
    const { connections } = this.#node.leases;
    if (this.#sweep === undefined && connections.size > 0 && nowMs >= this.#nextSweepMs) {
      this.#nextSweepMs = nowMs + SWEEP_MS;
      this.#sweep = connections.instances();
    }
    for (let visits = 0; this.#sweep !== undefined && visits < VISITS_PER_TICK; visits++) {
      const { value } = this.#sweep.next();
      if (value === undefined || !this.#isActive) this.#sweep = undefined;
      else this.#visit(value);
    }
    this.#afterClose.run(nowMs, STARTS_AFTER_CLOSE);
    this.#ofSweep.run(nowMs, STARTS_OF_SWEEP);
  }

  get #isActive(): boolean {
    const { leases, registry, lifecycle } = this.#node;
    return leases.leading && registry.level >= CONNECTION_LEVEL && !lifecycle.ended;
  }

  #visit(report: ReportedConnection): void {
    const { registry, leases, clock } = this.#node;
    const record = registry.get(report.namespace, report.instanceId);
    if (record === undefined) return leases.connections.delete(report);
    this.#recordConnection(record);
    // From its TTL on, the probes of candidates take over.
    if (hasMissedTtl(record) || this.#suspectOf(record) === undefined) return;
    const task = this.#swept.has(keyOf(record)) ? undefined : portProbeOf(record);
    if (task === undefined) return;
    this.#swept.add(keyOf(record));
    this.#ofSweep.add(task, clock.now());
  }

  /** Until a candidate has missed its TTL, its library may still reconnect. */
  #recordConnection(record: InstanceRecord): void {
    if (record.health === undefined) return;
    const { leases, checks, clock } = this.#node;
    const connection = leases.connections.stateOf(record);
    const isLost = hasMissedTtl(record) && leases.connections.find(record) !== undefined;
    if (connection === undefined && !isLost) return;
    if (afterConnectionChange(record, connection) === undefined) return;
    const { namespace, instanceId, generation } = record;
    const times = { sinceMs: clock.unixNow(), checkedAtMs: clock.unixNow() };
    const result = { status: 'healthy', output: '', nodeId: '', ...times } as const;
    checks.propose({
      namespace,
      instanceId,
      generation,
      check: CONNECTION_CHANGE,
      connection,
      ...result,
    });
  }

  /** The instance's connection, if a refusal at its port would now mean that its process has ended. */
  #suspectOf(record: InstanceRecord): ReportedConnection | undefined {
    const { leases, clock } = this.#node;
    const { connection, heartbeatMs = 0 } = leases.connections.find(record) ?? {};
    if (!connection?.wasReached || record.ttlMs === 0 || hasCrashed(record)) return undefined;
    if (connection.refusedAtMs > heartbeatMs) return undefined;
    // The holder of a lease may work until its TTL, so nothing may free the lease earlier.
    if (connection.isClosed)
      return heartbeatMs > connection.reportedAtMs || isElectionLease(record)
        ? undefined
        : connection;
    const lastMs = Math.max(heartbeatMs, connection.reportedAtMs);
    const overdueMs = lastMs + heartbeatInterval(record.ttlMs) + HEARTBEAT_SLACK_MS;
    return clock.unixNow() > overdueMs ? connection : undefined;
  }

  #queueAfterClose(record: InstanceRecord, attempt: number): void {
    const task = this.#suspectOf(record) && portProbeOf(record);
    if (task === undefined) return;
    this.#attempts.set(task, attempt);
    this.#afterClose.add(task, this.#node.clock.now());
    this.#node.core.wake();
  }

  #newQueue(): ProbeQueue {
    return new ProbeQueue(MAX_IN_FLIGHT, (task) => {
      const attempt = this.#attempts.get(task);
      const key = keyOf(task.instance.record);
      this.#attempts.delete(task);
      const probe = this.#examine(task, attempt);
      if (attempt === undefined) void probe.finally(() => this.#swept.delete(key));
      return probe;
    });
  }

  async #examine(task: CheckTask, attempt: number | undefined): Promise<void> {
    const suspect = this.#current(task);
    if (suspect === undefined) return;
    const isRefused = await this.#isRefused(task, suspect.connection.member);
    // A heartbeat or a new connection has cleared the instance meanwhile.
    const { record, connection } = this.#current(task) ?? {};
    if (record === undefined || connection !== suspect.connection) return;
    const { leases, clock } = this.#node;
    const delayMs = attempt === undefined ? undefined : RETRY_DELAYS_MS[attempt];
    if (isRefused && connection.isClosed) leases.markCrashed(record);
    else if (isRefused) connection.refusedAtMs = clock.unixNow();
    else if (delayMs !== undefined)
      clock.after(delayMs, () => this.#queueAfterClose(record, (attempt ?? 0) + 1));
  }

  #current(
    task: CheckTask,
  ): { readonly record: InstanceRecord; readonly connection: ReportedConnection } | undefined {
    const { namespace, instanceId, generation } = task.instance.record;
    const record = this.#node.registry.get(namespace, instanceId);
    if (!this.#isActive || record?.generation !== generation) return undefined;
    const connection = this.#suspectOf(record);
    return connection && { record, connection };
  }

  /** Whether the port refuses the member that has reached it before, and then a second member. */
  async #isRefused(task: CheckTask, member: NodeId): Promise<boolean> {
    const { checks, peers, self } = this.#node;
    if (!isRefusal(await checks.probePort(task, member))) return false;
    const voters = peers.members().flatMap(({ nodeId, learner }) => (learner ? [] : nodeId));
    const others = [...new Set([self.nodeId, ...voters])].filter((one) => one !== member);
    const confirmations = others
      .filter((one) => checks.canAsk(one))
      .slice(0, MAX_CONFIRMERS)
      .map(async (one) => isRefusal(await checks.probePort(task, one)));
    return others.length === 0 || (await anyIsTrue(confirmations));
  }
}

function anyIsTrue(results: readonly Promise<boolean>[]): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>();
  for (const result of results) void result.then((isTrue) => isTrue && resolve(true));
  void Promise.all(results).then((all) => resolve(all.includes(true)));
  return promise;
}
