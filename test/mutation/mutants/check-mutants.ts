// Active check mutants: which node's result counts, and for which instance.
import { chaos, inArea, type Mutant, simulation, tests } from '../mutant.ts';

const checks = inArea('checks');

export const checkMutants: readonly Mutant[] = [
  checks(
    'a result counts after its node lost the assignment',
    tests('unit/core/node/checks/checks.thorough.test.ts'),
    'core/node/checks/assignment-dispatcher.ts',
    'return assignment?.matches(spec) === true && assignment.ownerOf(instance) === node;',
    "return assignment !== undefined && node !== '' && instance >= 0 && spec.term > 0;",
  ),
  checks(
    'an instance keeps the check results of its old address',
    tests('unit/core/registry/health/health.test.ts', 'unit/core/registry/model.thorough.test.ts'),
    'core/registry/commands/registered-health.ts',
    'const isSameAddress = old.host === now.host && old.port === now.port;',
    'const isSameAddress = true;',
  ),
  checks(
    'a check result clears missed heartbeats',
    tests('unit/core/registry/health/health.test.ts'),
    'core/registry/health/health.ts',
    'return withChecks(health, checks, registryTimeMs) ?? health;',
    'return withChecks({ ...health, removeAtMs: undefined }, checks, registryTimeMs) ?? health;',
  ),
  checks(
    'a report that races with the expiry of its check is lost',
    tests('unit/core/node/leases/check-ttls.thorough.test.ts'),
    'core/node/leases/lease-table.ts',
    'return !renewed.some((slot) => slots.hasPendingProposal(slot));',
    'return !slots.hasPendingProposal(lease);',
  ),
  checks(
    'a new leader starts no timers for reported checks',
    tests('unit/core/node/leases/check-ttls.thorough.test.ts'),
    'core/node/leases/lease-table.ts',
    ', ...grantChecks(leadership, record, fromMs)',
    '',
  ),
  checks(
    'a check that passed once never fails',
    // Chaos judges checks only after 5 s without a disturbance, so the fault must be harmless.
    [tests('unit/core/node/checks/checks.thorough.test.ts'), simulation, chaos(['wallClock'], 40)],
    'core/node/checks/check-task.ts',
    "if (hasFailed && recorded !== 'unhealthy') return 'unhealthy';",
    "if (hasFailed && recorded === undefined) return 'unhealthy';",
  ),
  checks(
    'hung probes take all capacity',
    tests('unit/core/node/checks/probe-queue.test.ts'),
    'core/node/checks/probe-limit.ts',
    'own < thresholdOf(this.#limit + reserve, own, this.#total)',
    'this.#total < this.#limit',
  ),
  checks(
    'a first result waits behind checks that have long been failing',
    tests('unit/core/node/checks/probe-queue.test.ts'),
    'core/node/checks/check-task.ts',
    "return 'failing';",
    "return 'new';",
  ),
];
