// The grant audit log: from command level 8 on it is identical on all nodes, bounded and free of
// secrets.
import { expect, test } from 'vitest';
import { GRANT_CHANGES_LEVEL } from '../../../../../src/shared/model/levels/replay-levels.ts';
import type { CommandBody, GrantChange, Registry } from '../../../../../src/core/registry/index.ts';
import { parseRules, ruleText } from '../../../../../src/shared/input/access-rules.ts';
import { bootstrapGrant, makeGrant, fixtureOf } from '../access-fixture.ts';
import { type Session, sessionOf } from '../fixtures.ts';

const ALL = { name: '', sinceMs: 0, beforeRevision: Infinity, limit: 100_000 };
const changesOf = ({ grants }: Registry, query = {}): readonly GrantChange[] =>
  grants.changes({ ...ALL, ...query });
const change = (name: string, allow: string): CommandBody => ({
  kind: 'changeGrant',
  name,
  rules: parseRules('allow', [allow]),
  expiresAtMs: undefined,
});
const revoke = (name: string): CommandBody => ({ kind: 'revokeGrant', name });
const at = (level: number): Session => sessionOf({}, undefined, level);

/** [grant, actor, source address, time, before, after] */
const rowOf = ({ name, actor, from, atMs, before, after }: GrantChange): readonly unknown[] => [
  name,
  actor,
  from,
  atMs,
  ...[before, after].map((grant) => grant?.rules.map(ruleText).join(' ')),
];

test('records who created, changed and revoked a grant, with the rules before and after', () => {
  const { send, registry, contents } = fixtureOf({}, at(GRANT_CHANGES_LEVEL));
  const header = { from: '10.0.0.7', unixTimeMs: 5 };
  send('bootstrap', makeGrant('ci', 'read:*', { requestId: 'guess' }), header);
  send('bootstrap', change('ci', 'read:shop/*'), header);
  send('bootstrap', revoke('ci'), header);
  // No-ops are not recorded.
  send('bootstrap', revoke('ci'), header);
  send('bootstrap', change('ci', 'read:*'), header);
  const by = ['ci', 'bootstrap', '10.0.0.7', 5];
  expect(changesOf(registry).map(rowOf)).toEqual([
    [...by, 'read:shop/*', undefined],
    [...by, 'read:*', 'read:shop/*'],
    [...by, undefined, 'read:*'],
    ['bootstrap', '', '', 0, undefined, 'all:*'],
  ]);
  const stored = [...contents().records].filter(({ key }) => key.startsWith('a/change/'));
  expect(stored).toHaveLength(4);
  for (const { value } of stored) {
    expect(Buffer.from(value ?? []).toString('latin1')).not.toMatch(/digest of|guess/);
  }
});

test('filters by name, time and revision', () => {
  const { send, registry } = fixtureOf({ a: 'read:*', b: 'read:*' }, at(GRANT_CHANGES_LEVEL));
  send('bootstrap', revoke('a'), { unixTimeMs: 9 });
  const found = (query: object): readonly number[] =>
    changesOf(registry, query).map(({ revision }) => revision);
  expect(found({})).toEqual([4, 3, 2, 1]);
  expect(found({ name: 'a' })).toEqual([4, 2]);
  expect(found({ sinceMs: 9 })).toEqual([4]);
  expect(found({ beforeRevision: 4, limit: 2 })).toEqual([3, 2]);
});

test('records nothing below level 8, so older logs produce the same state', () => {
  const { send, registry, contents } = fixtureOf({ ci: 'read:*' }, at(GRANT_CHANGES_LEVEL - 1));
  send('bootstrap', change('ci', 'read:shop/*'));
  expect(changesOf(registry)).toEqual([]);
  expect([...contents().records].map(({ key }) => key)).toEqual([
    'a/access/closed',
    'a/grant/bootstrap',
    'a/grant/ci',
  ]);
  registry.raiseLevel(GRANT_CHANGES_LEVEL);
  send('bootstrap', revoke('ci'));
  expect(changesOf(registry).map(rowOf)).toEqual([
    ['ci', 'bootstrap', '', 0, 'read:shop/*', undefined],
  ]);
});

test('evicts the oldest beyond 10,000 entries, also after a restart', () => {
  const session = at(GRANT_CHANGES_LEVEL);
  session.apply(makeGrant('ci', 'read:*'));
  const again = change('ci', 'read:*');
  for (let n = 0; n < 10_050; n++) session.apply(again, { unixTimeMs: n });
  const contents = session.contents();
  // Records may be loaded in any order.
  const older = [...contents.records];
  const records = [...older.splice(5000), ...older];
  const restarted = sessionOf({}, { ...contents, records }, GRANT_CHANGES_LEVEL);
  expect(restarted.registry.meta()).toEqual(session.registry.meta());
  for (const one of [session, restarted]) {
    one.apply(revoke('ci'), { unixTimeMs: 20_000 });
    const entries = changesOf(one.registry);
    expect(entries).toHaveLength(10_000);
    expect([entries[0]?.atMs, entries.at(-1)?.atMs]).toEqual([20_000, 51]);
    expect(one.registry.grants.changesSinceMs).toBe(51);
    expect(one.registry.scrub(100_000)).toBe(0);
  }
  expect(restarted.registry.meta()).toEqual(session.registry.meta());
  expect([...session.contents().records]).toHaveLength(10_000);
});

test('evicts earlier if the entries are large', () => {
  const session = at(GRANT_CHANGES_LEVEL);
  const long = 'x'.repeat(60);
  const scopes = Array.from({ length: 64 }, (_, n) => `read:${long}${n}/${long}${n}`).join(' ');
  session.apply(makeGrant('ci', scopes));
  const again = change('ci', scopes);
  for (let n = 0; n < 1050; n++) session.apply(again);
  const records = [...session.contents().records].filter(({ key }) => key.startsWith('a/change/'));
  const bytes = records.reduce((sum, { value }) => sum + (value?.length ?? 0), 0);
  expect(bytes).toBeLessThanOrEqual(16 << 20);
  expect(bytes).toBeGreaterThan(15 << 20);
});

test('G12: the scrubber detects a corrupt byte in memory', () => {
  const session = at(GRANT_CHANGES_LEVEL);
  session.apply(bootstrapGrant);
  const entries = [...session.contents().records].find(({ key }) => key.startsWith('a/change/'));
  // The in-memory entry shares these bytes.
  entries?.value?.fill(0, -1);
  expect(session.registry.scrub(100)).toBe(1);
});

test('G12: an entry that differs on one node changes the state hash', () => {
  const hashes = ['10.0.0.7', '10.0.0.8'].map((from) => {
    const session = at(GRANT_CHANGES_LEVEL);
    session.apply(bootstrapGrant, { from });
    return session.registry.meta().hash;
  });
  expect(hashes[0]).not.toBe(hashes[1]);
});
