// A node as the API servers see it. assembly.ts builds its components.
import type { Revision } from '../../shared/lib/ids.ts';
import {
  type InstanceRecord,
  type JournalQuery,
  type PinnedRevision,
  type PinScope,
  type Registry,
  type PresentedCredentials,
  type Authentication,
} from '../registry/index.ts';
import { assemble, type AssemblyOptions, type NodeParts } from './assembly.ts';
import type { Slicer } from '../../shared/scheduling/time-slicing.ts';
import { nodeMetrics } from './status/metrics.ts';
import type { NodeMetrics, HourStats } from '../ports/node-metrics.ts';
import type { Beat, GrantNarrowing, Member, MemberChange } from '../ports/peer-protocol.ts';
import type {
  BackupOptions,
  CallOptions,
  CallerFinder,
  ClusterGrantUses,
  DrainBarrier,
  HeartbeatResult,
  HistoryPage,
  NodeStatus,
  ReadOptions,
  ReadBarrierResult,
  RegistryNode,
  Writer,
} from '../ports/registry-node.ts';
import { requestError, throwIfStopping } from './runtime/request-error.ts';
import { shutDown } from './lifecycle/shutdown.ts';
import { nodeStatus } from './status/status.ts';
import type { ContainerEvidence } from '../ports/container-evidence.ts';
import type { CrashLoops } from '../ports/crash-loops.ts';
import type { Registrants } from '../ports/registrants.ts';
import type { WatchHub } from '../ports/watch-hub.ts';
import type { LookupRecorder } from '../ports/callers.ts';

/**
 * Starts a node on open stores. Resolves once it listens for peers. Cluster formation and log
 * replay continue in the background; status().problems reports what the node is waiting for.
 */
export async function createNode(options: AssemblyOptions): Promise<RegistryNode> {
  const parts = assemble(options);
  await parts.supervisor.start();
  return new Node(parts);
}

class Node implements RegistryNode {
  readonly #parts: NodeParts;
  #stopped: Promise<void> | undefined;

  constructor(parts: NodeParts) {
    this.#parts = parts;
  }

  get registry(): Registry {
    return this.#parts.registry;
  }

  get writes(): Writer {
    return this.#parts.writes;
  }

  get watches(): WatchHub {
    return this.#parts.hub;
  }

  get drains(): DrainBarrier {
    return this.#parts.barrier;
  }

  get callers(): CallerFinder {
    return this.#parts.callers;
  }

  get lookups(): LookupRecorder {
    return this.#parts.lookups;
  }

  get containers(): ContainerEvidence {
    return this.#parts.checks.containers;
  }

  get registrants(): Registrants {
    return this.#parts.registrants;
  }

  get crashLoops(): CrashLoops {
    return this.#parts.crashLoops;
  }

  get slicer(): Slicer {
    return this.#parts.slicer;
  }

  async heartbeat(beats: readonly Beat[], _options: CallOptions): Promise<HeartbeatResult> {
    throwIfStopping(this.#parts);
    return new Promise((resolve, reject) => {
      this.#parts.router.heartbeat(beats, (outcome) => {
        if (outcome.kind === 'failed') reject(requestError(outcome));
        else {
          const { revision, failures, heartbeatIntervalMs } = outcome;
          const membershipIndex = this.#parts.membership.index;
          resolve({ revision, failures, heartbeatIntervalMs, membershipIndex });
        }
      });
    });
  }

  async read(options: ReadOptions): Promise<ReadBarrierResult> {
    throwIfStopping(this.#parts);
    return this.#parts.reads.read(options);
  }

  history(
    query: JournalQuery,
    beforePosition: number,
    max: number,
    team?: string,
  ): Promise<HistoryPage> {
    return this.#parts.history.read(query, beforePosition, max, team);
  }

  pastMaintenance(team?: string): ReturnType<RegistryNode['pastMaintenance']> {
    return this.#parts.history.pastMaintenance(team);
  }

  pinFromJournal(at: Revision, scope: PinScope, team?: string): Promise<PinnedRevision> {
    return this.#parts.history.pin(at, scope, team);
  }

  async lastHeartbeat(
    namespace: string,
    instanceId: string,
    options: CallOptions,
  ): Promise<number | undefined> {
    const { lifecycle, core, dispatcher, leases, self } = this.#parts;
    if (lifecycle.ended) return undefined;
    if (core.isReadyLeader) return leases.lastHeartbeat(namespace, instanceId);
    const { leader } = core;
    if (leader === undefined || leader === self.nodeId) return undefined;
    const deadline = options.deadline ?? Number.POSITIVE_INFINITY;
    return dispatcher.getLastHeartbeat(leader, namespace, instanceId, deadline);
  }

  async checkOverdueMs(record: InstanceRecord): Promise<number> {
    return this.#parts.lifecycle.ended ? 0 : this.#parts.checks.overdueMs(record);
  }

  async authenticate(
    credentials: PresentedCredentials,
    options: CallOptions,
  ): Promise<Authentication | undefined> {
    const { lifecycle, core, dispatcher, self } = this.#parts;
    const { leader } = core;
    if (lifecycle.ended || leader === undefined || leader === self.nodeId) return undefined;
    return dispatcher.requestAuthentication(
      leader,
      credentials,
      options.deadline ?? Number.POSITIVE_INFINITY,
    );
  }

  async grantUses(narrowing: GrantNarrowing): Promise<ClusterGrantUses> {
    throwIfStopping(this.#parts);
    return this.#parts.grantUses.inCluster(narrowing);
  }

  async changeMembers(change: MemberChange, options: CallOptions): Promise<readonly Member[]> {
    throwIfStopping(this.#parts);
    const { signal, deadline: deadlineMs = Number.POSITIVE_INFINITY } = options;
    return new Promise((resolve, reject) => {
      const cancel = this.#parts.members.submit(
        change,
        { origin: 'client', deadlineMs },
        (outcome) => {
          if (outcome.kind === 'done') resolve(outcome.members);
          else reject(requestError(outcome));
        },
      );
      signal?.addEventListener('abort', cancel, { once: true });
      if (signal?.aborted === true) cancel();
    });
  }

  async *backup(options: BackupOptions): AsyncGenerator<Uint8Array, void, undefined> {
    throwIfStopping(this.#parts);
    yield* this.#parts.backups.save(options);
  }

  status(): NodeStatus {
    return nodeStatus(this.#parts);
  }

  metrics(): NodeMetrics {
    return nodeMetrics(this.#parts);
  }

  lastHour(): HourStats {
    return this.#parts.lastHour.read();
  }

  get isCurrent(): boolean {
    return this.#parts.health.current;
  }

  get isOutdated(): boolean {
    return this.#parts.health.outdated;
  }

  markOutdated(): void {
    this.#parts.health.markOutdated();
  }

  onHealthChange(listener: () => void): () => void {
    return this.#parts.health.onChange(listener);
  }

  onGrantsChange(listener: () => void): () => void {
    return this.#parts.grantEvents.onChange(listener);
  }

  stop({ graceMs }: { readonly graceMs: number }): Promise<void> {
    this.#stopped ??= shutDown(this.#parts, this.#parts.supervisor, graceMs);
    return this.#stopped;
  }
}
