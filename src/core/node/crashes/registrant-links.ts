// Links each self-registered instance to the connection on which it last renewed its lease at this
// node, and reports the links to the leader. A heartbeat on a known link sends nothing.
import { CONNECTION_REPORT_FRAME, type ConnectionItem } from '../../ports/peer-protocol.ts';
import type { Registrants } from '../../ports/registrants.ts';
import type { Change, InstanceRecord, RegistrationRef } from '../../registry/index.ts';
import { type CheckTask, keyOf } from '../checks/check-task.ts';
import type { Checks } from '../checks/checks.ts';
import { hasPassed } from '../checks/peer-probes.ts';
import { portProbeOf } from '../checks/port-probe.ts';
import { ProbeQueue } from '../checks/probe-queue.ts';
import { MAX_IN_FLIGHT } from '../checks/probing.ts';
import type { Peers } from '../peers/peers.ts';
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Health } from '../runtime/health.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';
import type { CrashDetector } from './crash-detector.ts';

interface Context extends Pick<Environment, 'clock' | 'self' | 'registry' | 'transport'> {
  readonly core: RaftHandle;
  readonly peers: Peers;
  readonly health: Health;
  readonly checks: Checks;
  readonly crashDetector: CrashDetector;
}

interface Connection {
  readonly links: Set<Link>;
  isClosed: boolean;
  closedAtMs: number;
}

interface Link extends RegistrationRef {
  connection: Connection;
  renewedAtMs: number;
  /** This node has connected to the port, so a later refusal is not that of a firewall. */
  wasReached: boolean;
  /** When the port may be probed next, while it has not been reached. */
  probeAtMs: number;
  retryMs: number;
}

const MAX_ITEMS_PER_FRAME = 500;
/** In a tick of 10 ms. */
const STARTS_PER_TICK = 5;
const VISITS_PER_TICK = 2000;
const SWEEP_MS = 1000;
const FIRST_RETRY_MS = 500;
const MAX_RETRY_MS = 600_000;

export class RegistrantLinks implements Component, Registrants {
  readonly needsRaft = true;
  readonly #node: Context;
  readonly #connections = new WeakMap<object, Connection>();
  /** By `namespace/id`. A link outlives its connection, because a new leader needs it too. */
  readonly #links = new Map<string, Link>();
  readonly #unreported = new Set<Link>();
  readonly #unreached = new Set<Link>();
  readonly #probes = new ProbeQueue(MAX_IN_FLIGHT, (task) => this.#probe(task));
  /** The term whose leader has received the links that are not in `#unreported`. */
  #reportedTerm: number | undefined;
  #sweep: Iterator<Link, undefined> | undefined;
  #nextSweepMs = Number.NEGATIVE_INFINITY;

  constructor(node: Context) {
    this.#node = node;
  }

  link(handle: object, { namespace, instanceId, generation: given }: RegistrationRef): void {
    const { registry, clock } = this.#node;
    const generation = given || registry.get(namespace, instanceId)?.generation;
    const known = this.#links.get(keyOf({ namespace, instanceId }));
    if (generation === undefined || generation < (known?.generation ?? 0)) return;
    const connection = this.#connectionOf(handle);
    const link =
      known?.generation === generation
        ? known
        : this.#add({ namespace, instanceId, generation }, connection);
    link.renewedAtMs = clock.unixNow();
    // The leader discards a close that a renewal has followed, so such a close is reported again.
    if (link === known && link.connection === connection && !connection.isClosed) return;
    link.connection.links.delete(link);
    link.connection = connection;
    connection.links.add(link);
    this.#report(link);
  }

  onClientClose(handle: object): void {
    // The clients of a node that stops close their connections because it has asked them to.
    if (this.#node.health.stopping) return;
    const connection = this.#connectionOf(handle);
    connection.isClosed = true;
    connection.closedAtMs = this.#node.clock.now();
    for (const link of connection.links) this.#report(link);
  }

  /** Called for every change, immediately after it is applied. */
  applied({ before, after }: Change): void {
    const record = after ?? before;
    const link = this.#links.size > 0 && record && this.#links.get(keyOf(record));
    if (link) this.#review(link);
  }

  /** Call after the registry's state has been replaced. */
  reset(): void {
    for (const link of this.#links.values()) this.#review(link);
  }

  /** Call when reports to the leader may have been lost. */
  reportAgain(): void {
    this.#reportedTerm = undefined;
  }

  get busy(): boolean {
    const hasReports = this.#unreported.size > 0 && this.#canReport;
    return hasReports || this.#probes.size > 0 || this.#sweep !== undefined;
  }

  tick(nowMs: number): void {
    if (this.#links.size === 0) return;
    if (this.#sweep === undefined && nowMs >= this.#nextSweepMs) {
      this.#nextSweepMs = nowMs + SWEEP_MS;
      this.#sweep = this.#unreached.values();
    }
    for (let visits = 0; this.#sweep !== undefined && visits < VISITS_PER_TICK; visits++) {
      const { value: link } = this.#sweep.next();
      if (link === undefined) this.#sweep = undefined;
      else if (nowMs >= link.probeAtMs) this.#review(link);
    }
    this.#probes.run(nowMs, STARTS_PER_TICK);
    this.#sendReports();
  }

  #connectionOf(handle: object): Connection {
    return this.#connections.getOrInsertComputed(handle, newConnection);
  }

  #add(instance: RegistrationRef, connection: Connection): Link {
    const replaced = this.#links.get(keyOf(instance));
    if (replaced !== undefined) this.#remove(replaced);
    const probing = { wasReached: false, probeAtMs: 0, retryMs: FIRST_RETRY_MS };
    const link = { ...instance, connection, renewedAtMs: 0, ...probing };
    this.#links.set(keyOf(link), link);
    this.#unreached.add(link);
    this.#review(link);
    return link;
  }

  #remove(link: Link): void {
    this.#links.delete(keyOf(link));
    link.connection.links.delete(link);
    this.#unreported.delete(link);
    this.#unreached.delete(link);
  }

  /** Removes the link if its registration has ended, or queues its first probe if that is due. */
  #review(link: Link): void {
    const { registry, clock, core } = this.#node;
    const record = registry.get(link.namespace, link.instanceId);
    if (record?.generation !== link.generation) {
      // A follower can acknowledge a registration before it has applied it.
      if (registry.revision >= link.generation) this.#remove(link);
      return;
    }
    const isDue = !link.wasReached && !link.connection.isClosed && clock.now() >= link.probeAtMs;
    if (!isDue || record.lifecycle !== 'serving') return;
    link.probeAtMs = Number.POSITIVE_INFINITY;
    const task = portProbeOf(record);
    if (task === undefined) return void this.#unreached.delete(link);
    this.#probes.add(task, clock.now());
    core.wake();
  }

  #probe(task: CheckTask): Promise<void> | undefined {
    const { checks, clock } = this.#node;
    const link = this.#linkOf(task.instance.record);
    if (link === undefined) return undefined;
    return checks.probePort(task).then((verdict) => {
      if (this.#linkOf(task.instance.record) !== link) return;
      link.probeAtMs = clock.now() + link.retryMs;
      link.retryMs = Math.min(MAX_RETRY_MS, 2 * link.retryMs);
      if (!hasPassed(verdict)) return;
      link.wasReached = true;
      this.#unreached.delete(link);
      this.#report(link);
    });
  }

  #linkOf(record: InstanceRecord): Link | undefined {
    const link = this.#links.get(keyOf(record));
    return link?.generation === record.generation ? link : undefined;
  }

  #report(link: Link): void {
    if (this.#links.get(keyOf(link)) !== link) return;
    if (this.#unreported.add(link).size === 1) this.#node.core.wake();
  }

  get #canReport(): boolean {
    const { core, peers } = this.#node;
    const { leader } = core;
    return (
      core.isReadyLeader ||
      (leader !== undefined && peers.supports(leader, CONNECTION_REPORT_FRAME))
    );
  }

  #sendReports(): void {
    const { core, self, transport, crashDetector } = this.#node;
    const { leader, raftStatus } = core;
    if (leader === undefined || !this.#canReport) return;
    if (this.#reportedTerm !== raftStatus?.term)
      for (const link of this.#links.values()) this.#unreported.add(link);
    this.#reportedTerm = raftStatus?.term;
    const links = this.#unreported.values().take(MAX_ITEMS_PER_FRAME).toArray();
    if (links.length === 0) return;
    const frame = {
      kind: 'connectionReport',
      items: links.map((link) => this.#itemOf(link)),
    } as const;
    if (leader === self.nodeId) crashDetector.onReport(leader, frame);
    else if (!transport.send(leader, [frame])) return;
    for (const link of links) this.#unreported.delete(link);
  }

  #itemOf({ namespace, instanceId, generation, ...link }: Link): ConnectionItem {
    const { registry, clock } = this.#node;
    const { isClosed, closedAtMs } = link.connection;
    // An instance that outlives a close by its TTL has another connection, which a new leader may
    // not know yet. Without `wasReached`, the old close cannot count as a crash.
    const ttlMs = registry.get(namespace, instanceId)?.ttlMs ?? Number.POSITIVE_INFINITY;
    const wasReached = link.wasReached && clock.now() < closedAtMs + ttlMs;
    return {
      namespace,
      instanceId,
      generation,
      isClosed,
      wasReached,
      renewedAtMs: link.renewedAtMs,
    };
  }
}

const newConnection = (): Connection => ({
  links: new Set(),
  isClosed: false,
  closedAtMs: Number.POSITIVE_INFINITY,
});
