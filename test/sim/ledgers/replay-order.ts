// Derives the changes of each revision by replaying the committed log, independently of what
// watchers received. The reference model in test/unit/core/registry runs alongside, to catch bugs
// that affect all nodes equally (G2, G4, G10, G22).
import { isDeepStrictEqual } from 'node:util';
import { FIRST_LEVEL, JOURNAL_LEVEL } from '../../../src/shared/model/command-levels.ts';
import { entryCommand, entryLevel } from '../../../src/core/ports/entry-content.ts';
import type { LogEntry } from '../../../src/core/raft/index.ts';
import {
  type ApplyResult,
  type Change,
  type Command,
  createRegistry,
  decodeCommand,
} from '../../../src/core/registry/index.ts';
import { differences } from '../../support/checkers/definition-checker.ts';
import type { ChangeRecord, Violation } from '../../support/checkers/history.ts';
import { removeRecord } from '../../support/checkers/instance-text.ts';
import { type NaiveLimits, NaiveRegistry } from '../../unit/core/registry/naive-registry.ts';
import type { Counter } from '../coverage.ts';
import { contentOf, putRecord } from '../clients/record-text.ts';
import { seenIn } from './definitions.ts';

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

export function replayOrder(
  committed: readonly LogEntry[],
  limits: NaiveLimits & { readonly ringChanges: number },
): ReplayedOrder {
  const registry = createRegistry(limits);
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
    const { result, group } = registry.apply(command);
    const expected = naive.apply(decodeCommand(entry.payload));
    if (group !== undefined)
      counters.push(...countersOf(command), ...derivedCounters(group.changes));
    if (command.body.kind === 'allocateVirtualAddresses') counters.push('allocations');
    // Virtual addresses are checked on the nodes, in addresses.ts.
    const isModelled = command.body.kind !== 'allocateVirtualAddresses';
    if (isModelled && !isDeepStrictEqual(plain(result), plain(expected))) {
      const evidence = `entry ${index} returned ${JSON.stringify(result)}, but the model returned ${JSON.stringify(expected)}`;
      fail(evidence);
    }
    hasDefinitions ||= command.body.kind === 'putDefinition';
    if (hasDefinitions) {
      const resolved = naive.definitions.resolve(naive.instances.values());
      for (const text of differences(seenIn(registry), resolved)) fail(`entry ${index}: ${text}`);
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
  if (registry.instanceCount !== naive.instances.size) {
    fail(`${registry.instanceCount} instances are left instead of ${naive.instances.size}`);
  }
  for (const { namespace, instanceId, generation, status } of naive.instances.values()) {
    // With definitions, the statuses were compared after each entry.
    const record = registry.get(namespace, instanceId);
    if (record?.generation === generation && (hasDefinitions || record.status === status)) continue;
    fail(`${instanceId} is left in generation ${record?.generation}, ${record?.status}`);
  }
  return { order, violations, forgotten, journalFrom, empty, counters };
}

/** Ignores the human-readable text of a denial. */
const plain = (result: ApplyResult): object =>
  result.kind === 'denied' ? { ...result, permission: '', resource: '' } : { ...result };

function countersOf({ body }: Command): readonly Counter[] {
  if (body.kind === 'recordChecks') return ['verdicts'];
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
