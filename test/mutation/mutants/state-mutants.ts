// Mutants of the state machine and of the write results returned to clients.
import { chaos, inArea, patch, type Mutant, simulation, tests } from '../mutant.ts';

const deduplication = inArea('deduplication');
const generation = inArea('generation');
const hash = inArea('hash');
const outcomes = inArea('outcomes');

export const stateMutants: readonly Mutant[] = [
  deduplication(
    'the deduplication table is not persisted',
    simulation,
    'core/registry/state/deduplication.ts',
    'addEntry(table, key, stored, entry, addRecord(tracker, key, stored))',
    'addEntry(table, key, stored, entry, hashLoadedRecord(tracker, key, stored))',
  ),
  deduplication(
    'only writes that changed something are deduplicated',
    simulation,
    'core/registry/commands/apply.ts',
    "if (result.kind !== 'unknownCaller')",
    'if (applied.group !== undefined)',
  ),
  deduplication(
    'a retry is applied again',
    simulation,
    'core/registry/commands/apply.ts',
    'if (cached !== undefined) return',
    'if (cached !== undefined && requestId.length > 3) return',
  ),
  deduplication(
    'a request_id is deduplicated without comparing the body',
    tests('unit/core/registry/state/deduplication.test.ts'),
    'core/registry/commands/retries.ts',
    'const isSameBody = first.fingerprint === fingerprint;',
    'const isSameBody = first.fingerprint.length > 0;',
  ),
  deduplication(
    'a snapshot omits the deduplication table',
    chaos(['leaveBehind']),
    'core/registry/registry.ts',
    'Object.assign(state, takeLoadedState(loaded));',
    'const content = takeLoadedState(loaded);\n      content.dedup.byKey.clear();\n      Object.assign(state, content);',
  ),
  generation(
    'a deregister that names an old generation removes the new one',
    simulation,
    'core/registry/commands/dry-run.ts',
    'return generation !== 0 && record.generation !== generation;',
    'return generation !== 0 && record.generation < generation;',
  ),
  generation(
    'a register that names an old generation replaces the new one',
    simulation,
    'core/registry/commands/register-commands.ts',
    'if (ifGeneration !== 0 && record?.generation !== ifGeneration) {',
    'if (ifGeneration !== 0 && record === undefined) {',
  ),
  generation(
    'an expiry removes a newer generation',
    [
      simulation,
      tests('unit/core/registry/semantics.test.ts', 'unit/core/registry/model.thorough.test.ts'),
    ],
    'core/registry/health/health.ts',
    'return record?.generation === ref.generation ? record : undefined;',
    'return record;',
  ),
  hash(
    'deleted records return after a restart',
    simulation,
    'core/registry/catalog/record-tracker.ts',
    'markDirty(tracker, key, undefined, instance);',
    '',
  ),
  hash(
    'deduplication entries are loaded out of order',
    simulation,
    'core/registry/state/deduplication.ts',
    'buckets.get(number)?.forEach((entry) => linkNewest(table, entry));',
    'for (const entry of (buckets.get(number) ?? []).filter(() => true).toReversed()) linkNewest(table, entry);',
  ),
  hash(
    'a status change does not update the state hash',
    simulation,
    'core/registry/catalog/record-tracker.ts',
    'setHash(lastHash, hashRecord(key, after));\n',
    '',
  ),
  hash(
    'a diverged replica keeps running',
    tests('unit/core/node/state/state-hash.thorough.test.ts'),
    'core/node/state/hash-comparison.ts',
    'if (agreeing.length > voters.size / 2) return',
    'if (agreeing.length > voters.size) return',
  ),
  outcomes(
    'an overwritten proposal is reported as applied',
    tests('unit/core/node/loop/writes.thorough.test.ts'),
    'core/node/requests/proposals.ts',
    'if (one.term === term) this',
    'if (one.term <= term) this',
  ),
  outcomes(
    'a write whose response was lost is reported as failed',
    chaos(['isolateLeader', 'pauseLeader'], 40),
    'core/node/requests/request-tracker.ts',
    'if (mayBeInLog(request) || this.#policy.hasPendingAttempt(request.call))\n      request.uncertain = true;\n',
    '',
    patch(
      'core/node/requests/request-tracker.ts',
      'request.uncertain = true;\n    if (this.#policy.isIdempotent(request.call)) this.retry(request);\n    else this.fail(request, this.#unknown());',
      "if (this.#policy.isIdempotent(request.call)) this.retry(request);\n    else this.fail(request, { kind: 'failed', code: 'notLeader', message: this.#policy.leaderChangedMessage });",
    ),
  ),
];
