// Drain mutants: a drain completes while clients are still calling the instance.
import { chaos, inArea, type Mutant, tests } from '../mutant.ts';

const drains = inArea('drains');
const barrier = tests('unit/core/node/drains/barrier.thorough.test.ts');
const lastInstance = tests('unit/core/node/drains/last-instance.thorough.test.ts');

export const drainMutants: readonly Mutant[] = [
  drains(
    'a barrier ignores the watchers of a dead leader',
    [barrier, chaos(['killLeader'])],
    'core/node/drains/barrier.ts',
    'pending += count?.pending ?? ASSUMED_PENDING;',
    'pending += count?.pending ?? (this.#node.peers.isConnected(member) ? ASSUMED_PENDING : 0);',
  ),
  drains(
    'a barrier misses a watcher that moves during a leader change',
    barrier,
    'core/node/drains/pending-watchers.ts',
    'if (!this.#isPending(request, holder)) continue;',
    'if (request.reported === 0) continue;',
  ),
  drains(
    'a disconnected watcher gets no grace period',
    barrier,
    'core/node/watches/holders.ts',
    'if (this.#connected.delete(holder)) this.#startGrace(holder, GRACE_MS);',
    'this.#connected.delete(holder);',
  ),
  drains(
    'a restarted node does not wait for its former watchers',
    barrier,
    'core/node/watches/holders.ts',
    'if (restarted) this.#startGrace',
    'if (!restarted) this.#startGrace',
  ),
  drains(
    'a node responds before it has applied the change',
    tests('unit/core/node/drains/pending-watchers.test.ts'),
    'core/node/drains/pending-watchers.ts',
    'if (!health.serving || registry.revision < revision) return undefined;',
    'if (!health.serving) return undefined;',
  ),
  drains(
    'a drain takes every instance for the last one',
    lastInstance,
    'core/node/drains/drain-subject.ts',
    'if (registry.hasHealthy(namespace, name) || registry',
    'if (registry',
  ),
  drains(
    'the drain of a last instance does not wait for reports of requests in flight',
    lastInstance,
    'core/node/drains/drain-rule.ts',
    'return mayReport || drain',
    'return drain',
  ),
];
