// Active check mutants: which node's result counts, and for which instance.
import { chaos, inArea, type Mutant, simulation, tests } from '../mutant.ts';

const checks = inArea('checks');

export const checkMutants: readonly Mutant[] = [
  checks(
    'a result counts after its node lost the assignment',
    tests('unit/node/checks/checks.test.ts'),
    'node/checks/assignment-dispatcher.ts',
    'return assignment?.matches(spec) === true && assignment.ownerOf(instance) === node;',
    "return assignment !== undefined && node !== '' && instance >= 0 && spec.term > 0;",
  ),
  checks(
    'an instance keeps the check results of its old address',
    tests('unit/registry/health.test.ts', 'unit/registry/model.test.ts'),
    'registry/health.ts',
    'const PROBED_FIELDS = new Set([4, 5, 14]);',
    'const PROBED_FIELDS = new Set([14]);',
  ),
  checks(
    'a check result clears missed heartbeats',
    tests('unit/registry/health.test.ts'),
    'registry/health.ts',
    'return { ...health, checks, failingSinceMs };',
    'return { ...health, removeAtMs: undefined, checks, failingSinceMs };',
  ),
  checks(
    'a check that passed once never fails',
    [tests('unit/node/checks/checks.test.ts'), simulation, chaos(['killFollower'])],
    'node/checks/check-task.ts',
    "if (task.failures >= failuresToUnhealthy && recorded !== 'unhealthy') return 'unhealthy';",
    "if (task.failures >= failuresToUnhealthy && recorded === undefined) return 'unhealthy';",
  ),
];
