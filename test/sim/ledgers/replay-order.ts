// Derives the changes of each revision by replaying the committed log, independently of what
// watchers received. The reference model in test/unit/core/registry runs alongside, to catch bugs
// that affect all nodes equally (G2, G4, G10, G22).
import { isDeepStrictEqual } from 'node:util';
import { FIRST_LEVEL } from '../../../src/shared/model/levels/command-levels.ts';
import {
  JOURNAL_LEVEL,
  SPARED_EXPIRY_LEVEL,
} from '../../../src/shared/model/levels/replay-levels.ts';
import { entryCommand, entryLevel } from '../../../src/core/ports/entry-content.ts';
import type { LogEntry } from '../../../src/core/raft/index.ts';
import {
  type ApplyResult,
  type Change,
  CANDIDATE_PROBE,
  candidateOf,
  type Command,
  CONNECTION_CHANGE,
  type CommandBody,
  failureOf,
  isLastResort,
  ownStatus,
  type Registry,
  createRegistry,
  decodeCommand,
} from '../../../src/core/registry/index.ts';
import { differences } from '../../support/checkers/definition-checker.ts';
import type { ChangeRecord, Violation } from '../../support/checkers/history.ts';
import { removeRecord } from '../../support/checkers/instance-text.ts';
import { NaiveRegistry } from '../../unit/core/registry/naive-registry.ts';
import type { Counter } from '../coverage.ts';
import { contentOf, putRecord } from '../clients/record-text.ts';
import type { Parameters } from '../plan/parameters.ts';
import { seenIn, viewOf } from './definitions.ts';
import { isGuarded, ProtectionLedger } from './protection-ledger.ts';

export interface ReplayedOrder {
  readonly order: readonly (readonly ChangeRecord[])[];
  readonly violations: readonly Violation[];
  readonly forgotten: ReadonlySet<string>;
  /** The first revision in the journal. */
  readonly journalFrom: number;
  /** Revisions that changed only grants. */
  readonly empty: readonly number[];
  /** One counter for each command that changed an instance's health or a defined service. */
  readonly counters: readonly Counter[];
}

const MAX_VIOLATIONS = 5;

export function replayOrder(committed: readonly LogEntry[], { limits }: Parameters): ReplayedOrder {
  const registry = createRegistry(limits);
  const protection = new ProtectionLedger(registry);
  const hasLastResort = (): boolean => registry.protection.lastResorts().length > 0;
  const naive = new NaiveRegistry(limits);
  const order: (readonly ChangeRecord[])[] = [];
  const violations: Violation[] = [];
  const forgotten = new Set<string>();
  const counters: Counter[] = [];
  const empty: number[] = [];
  let journalFrom = Infinity;
  let hasDefinitions = false;
  const fail = (evidence: string): void => {
    if (violations.length < MAX_VIOLATIONS) violations.push({ guarantee: 'meaning', evidence });
  };
  for (const entry of committed) {
    const { index } = entry;
    registry.raiseLevel(entryLevel(entry));
    naive.level = registry.level;
    const command = entryCommand(entry);
    if (command === undefined) continue;
    const hadLastResort = hasLastResort();
    const isProtected = registry.protection.isOn || hasCandidates(registry);
    const { result, group } = protection.observe(command.body, () => registry.apply(command));
    const usesLastResort = hadLastResort || hasLastResort();
    naive.decide = (body, predict) => {
      // The model has no shares, which apply with or without protection.
      if (limits.reserveShares === true && exceedsShare(result)) return result;
      return isProtected ? withProtection(body, predict, result, usesLastResort) : predict();
    };
    const expected = naive.apply(withoutSpared(registry, decodeCommand(entry.payload)));
    if (group !== undefined)
      counters.push(...countersOf(command), ...derivedCounters(group.changes));
    if (command.body.kind === 'allocateVirtualAddresses') counters.push('allocations');
    // Virtual addresses are checked on the nodes, in addresses.ts.
    const isModelled = command.body.kind !== 'allocateVirtualAddresses';
    if (isModelled && !isDeepStrictEqual(plain(result), plain(expected))) {
      const evidence = `entry ${index} returned ${JSON.stringify(result)}, but the model returned ${JSON.stringify(expected)}`;
      fail(evidence);
    }
    if (exceedsShare(result)) counters.push('sharesExceeded');
    hasDefinitions ||= command.body.kind === 'putDefinition';
    if (hasDefinitions) {
      const seen = seenIn(registry);
      const resolved = naive.definitions.resolve(naive.instances.values(), viewOf(registry, seen));
      for (const text of differences(seen, resolved)) fail(`entry ${index}: ${text}`);
    }
    if (group !== undefined) {
      order.push(group.changes.flatMap((change) => changesOf(change, command.header.from)));
      if (group.changes.length === 0) empty.push(group.revision);
      if (registry.level >= JOURNAL_LEVEL) journalFrom = Math.min(journalFrom, group.revision);
    }
    for (const { before, after } of registry.level === FIRST_LEVEL ? (group?.changes ?? []) : []) {
      if (after === undefined && before?.maintenance === true) forgotten.add(before.instanceId);
    }
    if (registry.revision !== naive.revision) {
      fail(`entry ${index} leads to revision ${registry.revision} instead of ${naive.revision}`);
    }
  }
  for (const evidence of finalDifferences(registry, naive, hasDefinitions)) fail(evidence);
  violations.push(...protection.violations);
  counters.push(...protection.counters);
  return { order, violations, forgotten, journalFrom, empty, counters };
}

function* finalDifferences(
  registry: Registry,
  naive: NaiveRegistry,
  hasDefinitions: boolean,
): Generator<string> {
  if (registry.instanceCount !== naive.instances.size)
    yield `${registry.instanceCount} instances are left instead of ${naive.instances.size}`;
  for (const { namespace, instanceId, generation, status } of naive.instances.values()) {
    const record = registry.get(namespace, instanceId);
    const actual = record && isLastResort(record) ? ownStatus(record) : record?.status;
    // With definitions, the statuses were compared after each entry.
    if (record?.generation !== generation || !(hasDefinitions || actual === status))
      yield `${instanceId} is left in generation ${record?.generation}, ${record?.status}`;
  }
}

/** Candidates outlast the protection that an operator turns off. */
const hasCandidates = (registry: Registry): boolean =>
  [...registry.records()].some((record) => candidateOf(record) !== undefined);

const exceedsShare = (result: ApplyResult): boolean =>
  result.kind === 'tooManyInstances' && result.namespace !== undefined;

/**
 * The model has no guard, candidate probes or last resorts. It takes from the `actual`
 * result only what those change.
 */
function withProtection(
  body: CommandBody,
  predict: () => ApplyResult,
  actual: ApplyResult,
  usesLastResort: boolean,
): ApplyResult {
  if (actual.kind === 'wouldEmpty' && isGuarded(body)) return actual;
  const expected = predict();
  const isProbe =
    body.kind === 'recordChecks' &&
    body.items.some(({ check }) => check === CANDIDATE_PROBE || check === CONNECTION_CHANGE);
  if (isProbe || (usesLastResort && body.kind === 'resolveDefinitions')) return actual;
  if (!usesLastResort || expected.kind !== 'definitionWritten' || actual.kind !== expected.kind)
    return expected;
  return { ...actual, version: expected.version };
}

/** Omits the candidates that an applied expiry has skipped, which the model does not know. */
function withoutSpared(registry: Registry, command: Command): Command {
  const { body } = command;
  if (body.kind !== 'expire' || registry.level < SPARED_EXPIRY_LEVEL) return command;
  const items = body.items.filter(
    ({ namespace, instanceId }) => failureOf(registry.get(namespace, instanceId)) === undefined,
  );
  return { ...command, body: { ...body, items } };
}

/** Ignores the human-readable text of a denial. */
const plain = (result: ApplyResult): object =>
  result.kind === 'denied' ? { ...result, permission: '', resource: '' } : { ...result };

function countersOf({ body }: Command): readonly Counter[] {
  if (body.kind === 'recordChecks')
    return [
      body.items.some(({ check }) => check === CONNECTION_CHANGE)
        ? 'connectionChanges'
        : 'verdicts',
    ];
  if (body.kind === 'markMissedTtl' && body.items.some((one) => one.connection === 'crashed'))
    return ['crashesRecorded'];
  return body.kind === 'expire' && body.reason !== undefined ? ['checksFailed'] : [];
}

const DERIVED = {
  definition: 'redefinitions',
  split: 'reweightings',
  failover: 'failovers',
} as const;

const derivedCounters = (changes: readonly Change[]): readonly Counter[] =>
  Object.entries(DERIVED).flatMap(([cause, counter]) =>
    changes.some(({ reason }) => reason === cause) ? [counter] : [],
  );

/**
 * The changes as an unfiltered watcher receives them. A move between services is a removal and a
 * put.
 */
function changesOf(
  { before, after, reason, actor }: Change,
  from: string,
): readonly ChangeRecord[] {
  const instanceId = after?.instanceId ?? before?.instanceId ?? '';
  const by = { actor, from, was: before === undefined ? '' : contentOf(before) };
  if (after === undefined) return [{ ...removeRecord(instanceId, reason), ...by }];
  const put = { ...putRecord(after, reason), ...by };
  const moved = before !== undefined && before.serviceName !== after.serviceName;
  return moved ? [removeRecord(instanceId, 'moved'), put] : [put];
}
