// Handles leader changes: where writes, reads and heartbeats are routed, and the leases that this
// node tracks while it leads.
import type { NodeId, Term } from '../../../shared/lib/ids.ts';
import type { RaftView } from '../../raft/index.ts';
import {
  type ApplyOutcome,
  type Change,
  type CommandBody,
  registerItems,
} from '../../registry/index.ts';
import type { Checks } from '../checks/checks.ts';
import type { Components } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { HeartbeatRouter } from '../leases/heartbeat-router.ts';
import type { Leases } from '../leases/lease-table.ts';
import type { RegistryTime } from '../runtime/registry-time.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';

interface Context extends Pick<Environment, 'registry' | 'log' | 'counters'> {
  readonly core: RaftHandle;
  readonly registryTime: RegistryTime;
  readonly leases: Leases;
  readonly checks: Checks;
  readonly router: HeartbeatRouter;
  readonly components: Components;
}

const isNewInstance = ({ before }: Change): boolean => before === undefined;

export class LeadershipTracker {
  readonly #node: Context;
  #leader: NodeId | undefined;
  /** The last known leader. Unlike `#leader`, it is kept while there is no leader. */
  #lastLeader: NodeId | undefined;

  constructor(node: Context) {
    this.#node = node;
  }

  /**
   * Called once this node's own no-op, and thus every earlier committed entry, is applied. `nowMs`
   * is monotonic time, capped to exclude a process pause that the loop has not accounted for yet.
   */
  onElected(term: Term, nowMs: number): void {
    const { core, registry, registryTime, leases, router } = this.#node;
    core.leaderTerm = term;
    registryTime.onElected(registry.meta().registryTimeMs);
    leases.onElected(nowMs);
    router.flush();
    core.wake();
  }

  /** Called at the end of each loop iteration. */
  observe({ role, term, leader }: RaftView): void {
    const { core, components, log, counters } = this.#node;
    if (core.leaderTerm !== undefined && (role !== 'leader' || term !== core.leaderTerm)) {
      core.leaderTerm = undefined;
      log.info({ event: 'stepped_down', term });
      components.onStepDown();
    }
    if (leader === this.#leader) return;
    this.#leader = leader;
    const isNew = leader !== undefined && leader !== this.#lastLeader;
    if (isNew) {
      counters.leaderChanges++;
      this.#lastLeader = leader;
    }
    components.onLeaderChange({ leader, term, isNew });
    core.wake();
  }

  /** A registration that changed nothing still counts as a heartbeat. */
  renewUnchanged(body: CommandBody, { result, group }: ApplyOutcome): void {
    if (result.kind !== 'registered') return;
    const items = registerItems(body);
    // New instances have just been given a lease.
    const changes = group?.isDerived === true ? [] : (group?.changes ?? []);
    if (changes.length === items.length && changes.every(isNewInstance)) return;
    const { registry, leases, checks } = this.#node;
    for (const [position, { namespace, instanceId }] of items.entries()) {
      const current = registry.get(namespace, instanceId)?.generation;
      if (current !== result.generations[position]) continue;
      checks.renew(namespace, instanceId);
      // A registration that replaced another has just been given a lease too.
      if (current !== group?.revision) leases.renew(namespace, instanceId);
    }
  }
}
