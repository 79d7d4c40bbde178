// Crash mutants: a running instance is marked as crashed, a crash is missed, or an instance without a
// connection becomes a last resort.
import { inArea, type Mutant, simulation, tests } from '../mutant.ts';

const crashes = inArea('crashes');
const onNodes = tests('unit/core/node/crashes/crashes.thorough.test.ts');
const recomputed = tests('unit/core/registry/protection/random-incidents.thorough.test.ts');
const cases = tests('unit/core/registry/protection/connections.test.ts');
const DETECTOR = 'core/node/crashes/crash-detector.ts';
const LINKS = 'core/node/crashes/registrant-links.ts';
const EVIDENCE = 'core/registry/health/evidence.ts';
const LAST_RESORT = 'core/registry/protection/last-resort.ts';

export const crashMutants: readonly Mutant[] = [
  crashes(
    'a refusal needs no confirmation',
    [onNodes, simulation],
    DETECTOR,
    'others.length === 0 ||',
    'true ||',
  ),
  crashes(
    'a port that was never reached counts',
    [onNodes, simulation],
    DETECTOR,
    '!connection?.wasReached ||',
    '!connection ||',
  ),
  crashes(
    'a close is a crash without a refusal',
    simulation,
    DETECTOR,
    'isRefused && connection.isClosed',
    'connection.isClosed',
  ),
  crashes(
    'a refusal is a crash without a close',
    onNodes,
    DETECTOR,
    'isRefused && connection.isClosed',
    'isRefused',
  ),
  crashes(
    'the close of a replaced connection counts',
    [onNodes, simulation],
    'core/node/leases/connection-table.ts',
    '.filter(({ member }) => member === (renewal.via ?? member))',
    '.filter(({ isClosed }, _, all) => isClosed || !all.some((one) => one.isClosed))',
  ),
  crashes(
    'a new leader counts an old close',
    onNodes,
    LINKS,
    ' && clock.now() < closedAtMs + ttlMs',
    '',
  ),
  crashes(
    'a close is not reported',
    simulation,
    LINKS,
    'for (const link of connection.links) this.#report(link);',
    '',
  ),
  crashes(
    'a new leader is not told the connections',
    onNodes,
    LINKS,
    'this.#reportedTerm !== raftStatus?.term',
    'false',
  ),
  crashes(
    'a wall clock that was ahead hides a crash',
    onNodes,
    'core/node/leases/heartbeat-rounds.ts',
    'isLatest || ',
    '',
  ),
  crashes(
    'a crash frees the lease of an election',
    onNodes,
    DETECTOR,
    ' || isElectionLease(record)',
    '',
  ),
  crashes(
    'a crashed instance is removed at once',
    simulation,
    'core/node/leases/lease-expirer.ts',
    'now() + this.#slots.ttl(slot)',
    'now() + 1',
  ),
  crashes(
    'a lone instance without a connection is a last resort',
    [recomputed, simulation],
    LAST_RESORT,
    'isLoneFailure(state, best) ? healthy : best',
    'best',
  ),
  crashes(
    'a lone instance outranks a connected one',
    cases,
    LAST_RESORT,
    ' && !isLoneFailure(state, best)',
    '',
  ),
  crashes(
    'an instance without a connection is used after a failed probe',
    recomputed,
    LAST_RESORT,
    "finding !== 'accepts' || ",
    '',
  ),
  crashes(
    'the guard counts a lone instance',
    cases,
    'core/registry/protection/guard.ts',
    '!isLoneFailure(state, membership)',
    'true',
  ),
  crashes(
    'an extension needs no second instance that runs',
    recomputed,
    EVIDENCE,
    'running.every((id) => id === instanceId)',
    'false',
  ),
  crashes(
    'a second last resort follows the time limit',
    cases,
    EVIDENCE,
    'atMs + windowMs < sinceMs || hasEndedFor(state, service, failure)',
    'false',
  ),
];
