// Protection mutants: a running service is emptied, or failed instances stay in use wrongly.
import { inArea, type Mutant, tests } from '../mutant.ts';

const protection = inArea('protection');
const recomputed = tests('unit/core/registry/protection/random-incidents.thorough.test.ts');
const onNodes = tests('unit/core/node/leases/protection.thorough.test.ts');
const LAST_RESORT = 'core/registry/protection/last-resort.ts';

export const protectionMutants: readonly Mutant[] = [
  protection(
    'an instance that failed long ago becomes a last resort',
    recomputed,
    LAST_RESORT,
    'failure.atMs + failure.windowMs >= sinceMs',
    'sinceMs < Infinity',
  ),
  protection(
    'only the instance that failed last stays in use',
    recomputed,
    LAST_RESORT,
    'failure.atMs + failure.windowMs >= sinceMs',
    'failure.atMs >= sinceMs',
  ),
  protection(
    'a last resort overrides maintenance',
    tests('unit/core/registry/protection/last-resort.thorough.test.ts'),
    'core/registry/protection/failures.ts',
    '  !maintenance &&\n',
    '',
  ),
  protection(
    'a last resort outlasts its time limit',
    recomputed,
    LAST_RESORT,
    'stored.definition.protection?.lastResortMs || protection.settings.lastResortMs;',
    '2 * (stored.definition.protection?.lastResortMs || protection.settings.lastResortMs);',
  ),
  protection(
    'the guard ignores the copies of an instance',
    recomputed,
    'core/registry/protection/guard.ts',
    '[entry, ...copiesOf(catalog, namespace, instanceId)]',
    '[entry]',
  ),
  protection(
    'the leader removes a last resort',
    onNodes,
    'core/node/leases/lease-expirer.ts',
    'registry.protection.isInUse(record)',
    'false',
  ),
  protection(
    'elections stop the clock of a last resort',
    onNodes,
    'core/registry/definitions/follow-up.ts',
    '|| isClockDue ',
    '',
  ),
];
