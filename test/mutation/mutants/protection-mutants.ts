// Protection mutants: a running service is emptied, or failed instances stay in use wrongly.
import { inArea, type Mutant, patch, simulation, tests } from '../mutant.ts';

const protection = inArea('protection');
const recomputed = tests('unit/core/registry/protection/random-incidents.thorough.test.ts');
const onNodes = tests('unit/core/node/leases/protection.thorough.test.ts');
const cases = tests('unit/core/registry/health/evidence.test.ts');
const roles = tests('unit/core/registry/health/roles.test.ts');
const probed = tests('unit/core/node/checks/candidate-probes.thorough.test.ts');
const containers = tests('unit/core/node/checks/container-addresses.thorough.test.ts');
const CONTAINERS = 'core/node/checks/container-addresses.ts';
const EVIDENCE = 'core/registry/health/evidence.ts';
const ADDRESS_REUSE = 'core/registry/health/address-reuse.ts';
const ROLES = 'core/registry/health/roles.ts';
const LAST_RESORT = 'core/registry/protection/last-resort.ts';

export const protectionMutants: readonly Mutant[] = [
  protection(
    'an instance that failed long ago becomes a last resort',
    [recomputed, simulation],
    LAST_RESORT,
    'candidateUntilMs(failure) < sinceMs',
    'sinceMs === Infinity',
  ),
  protection(
    'only the instance that failed last stays in use',
    recomputed,
    LAST_RESORT,
    'candidateUntilMs(failure) < sinceMs',
    'failure.atMs < sinceMs',
  ),
  protection(
    'a last resort overrides maintenance',
    tests('unit/core/registry/protection/last-resort.thorough.test.ts'),
    'core/registry/health/failures.ts',
    '  !maintenance &&\n',
    '',
  ),
  protection(
    'a last resort outlasts its time limit',
    [recomputed, simulation],
    LAST_RESORT,
    'const untilMs = sinceMs + limitMsOf',
    'const untilMs = sinceMs + 2 * limitMsOf',
  ),
  protection(
    'the guard ignores the copies of an instance',
    recomputed,
    'core/registry/protection/guard.ts',
    '[entry, ...copiesOf(catalog, namespace, instanceId)]',
    '[entry]',
  ),
  protection(
    'the leader proposes to remove a last resort',
    onNodes,
    'core/node/leases/lease-expirer.ts',
    'registry.protection.mustKeep(record)',
    'false',
  ),
  protection(
    'an expiry removes a last resort',
    simulation,
    'core/node/leases/lease-expirer.ts',
    'registry.protection.mustKeep(record)',
    'false',
    patch('core/registry/commands/instance-commands.ts', 'mustKeep(state, record)', 'false'),
  ),
  protection(
    'elections stop the clock of a last resort',
    onNodes,
    'core/registry/definitions/follow-up.ts',
    '|| isClockDue ',
    '',
  ),
  protection(
    'a candidate that accepts is not preferred',
    [recomputed, simulation],
    LAST_RESORT,
    '? best : all',
    '? all : all',
  ),
  protection(
    'a candidate that refuses stays for a recovery',
    recomputed,
    LAST_RESORT,
    "[] : (['refuses'] as const)",
    '[] : []',
  ),
  protection(
    'an address is used again after a refusal',
    recomputed,
    EVIDENCE,
    "return failure.finding === 'refuses';",
    'return false;',
  ),
  protection(
    'the refusal of a firewall ends a last resort',
    recomputed,
    EVIDENCE,
    ' && failure.wasReached === true',
    '',
  ),
  protection(
    'an instance that has stopped stays a candidate',
    recomputed,
    EVIDENCE,
    'failure.wasReached === true',
    'false',
  ),
  protection(
    'running candidates are forgotten after one TTL',
    recomputed,
    EVIDENCE,
    'if (!isMost ||',
    'if (true ||',
  ),
  protection(
    'a single failure stays a candidate',
    recomputed,
    EVIDENCE,
    'failed > Math.max(1, healthy)',
    'failed > 0',
  ),
  protection(
    'a failure of an earlier incident starts a recovery',
    recomputed,
    'core/registry/protection/follow-failures.ts',
    'if (isEarlier &&',
    'if (false &&',
  ),
  protection(
    'a delayed expiry hides a reused address',
    recomputed,
    'core/registry/health/failures.ts',
    'aliveAtMs ?? ',
    '',
  ),
  protection(
    'a registration in the same service supersedes nothing',
    recomputed,
    ADDRESS_REUSE,
    ": 'instanceId'",
    ": 'serviceName'",
  ),
  protection(
    'a named port supersedes nothing',
    recomputed,
    ADDRESS_REUSE,
    ': allPortsOf(body)',
    ': [mainPortOf(body)]',
  ),
  protection(
    'a registration leaves the candidate at its address in use',
    simulation,
    'core/registry/protection/follow-failures.ts',
    'if (state.catalog.failures === 0) return changes;',
    'if (state.catalog.failures >= 0) return changes;',
  ),
  protection(
    'a restore trusts the heartbeats in its backup',
    simulation,
    'core/storage/offline/restored-state.ts',
    'batch.filter(({ ttlMs }) => ttlMs > 0)',
    'batch.filter(({ ttlMs }) => ttlMs < 0)',
  ),
  protection(
    'an expired lease holds its id',
    cases,
    'core/registry/commands/register-commands.ts',
    ' && holdsId(state, record)',
    '',
  ),
  protection(
    'a mirrored last resort counts as healthy',
    cases,
    'core/registry/health/failures.ts',
    'hasMetadataKey(after, LAST_RESORT_KEY)',
    'false',
  ),
  protection(
    'the leader removes a running candidate',
    probed,
    'core/registry/protection/retention.ts',
    '(isExtended &&',
    '(false &&',
  ),
  protection(
    'a restarted node trusts stored container addresses',
    containers,
    CONTAINERS,
    'this.#startRevision ??= registry.revision',
    'this.#startRevision ??= 0',
  ),
  protection(
    "another engine's DNS fails a container",
    containers,
    CONTAINERS,
    'container.isGone = container.hasResolved &&',
    'container.isGone =',
  ),
  protection(
    "a late report overrides the engine's DNS",
    containers,
    CONTAINERS,
    'if (container.hasResolved) return;',
    '',
  ),
  protection(
    'an unconfirmed container is a last resort',
    probed,
    'core/registry/health/apply-health.ts',
    'observed && usesEvidence ?',
    'false ?',
  ),
  protection(
    'the refusal of a check does not count',
    recomputed,
    EVIDENCE,
    'refusedAtMs !== undefined &&',
    'false &&',
  ),
  protection(
    'the refusal of a check counts at an address that was never reached',
    recomputed,
    EVIDENCE,
    'undefined && failure.wasReached)',
    'undefined)',
  ),
  protection(
    'a heartbeat does not disprove a refusal',
    recomputed,
    EVIDENCE,
    '(sendsHeartbeats(record) && {',
    '(false && {',
  ),
  protection(
    'a demoted primary is a last resort',
    recomputed,
    'core/registry/health/failures.ts',
    'return timeMs > 0 &&',
    'return false &&',
  ),
  protection(
    'instances that fail together count as roles',
    recomputed,
    'core/registry/health/failures.ts',
    ' && timeMs > checkCycleMs(state, before, health)',
    '',
  ),
  protection('a wrong check path counts as a role', roles, ROLES, '(?!3|40)', ''),
  protection(
    'a spreading fault counts as a role at once',
    recomputed,
    ROLES,
    '? 0 : SPREAD_MS',
    '? 0 : 0',
  ),
  protection(
    'a demotion applies below its command level',
    roles,
    'core/registry/health/failures.ts',
    'state.level < ROLE_CHECK_LEVEL || ',
    '',
  ),
];
