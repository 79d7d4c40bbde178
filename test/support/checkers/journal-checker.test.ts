// Tests for the journal checker.
import { expect, test } from 'vitest';
import { putOf, removalOf } from './change-records.ts';
import type { ChangeRecord, FinalList, JournalRecord } from './history.ts';
import { checkJournals } from './journal-checker.ts';

const by = { actor: 'ann', from: '10.0.0.7' };
const put = (id: string): ChangeRecord => ({ ...by, ...putOf(id, '', 'c'), was: '' });
const remove = (id: string): ChangeRecord => ({ ...by, ...removalOf(id, 'why'), was: 'c' });
/** No client observed revision 3. */
const order = new Map([
  [1, [put('a')]],
  [2, [put('b'), remove('a')]],
  [4, [remove('b')]],
]);
const journal: readonly JournalRecord[] = [
  { revision: 1, ...put('a') },
  { revision: 2, ...remove('a') },
  { revision: 2, ...put('b') },
  { revision: 3, ...put('b') },
  { revision: 4, ...remove('b') },
];
const finalOf = (node: string, own: readonly JournalRecord[]): FinalList => ({
  node,
  revision: 4,
  instances: new Map(),
  journal: own,
});
const evidence = (...journals: readonly (readonly JournalRecord[])[]): readonly string[] => {
  const finals = journals.map((own, at) => finalOf(`n${at + 1}`, own));
  return checkJournals({ finals, journalFrom: 1 }, order).map((one) => one.evidence);
};

test('equal journals that match the revision order pass, even if one starts later', () => {
  expect(evidence(journal, journal)).toEqual([]);
  const late = { finals: [finalOf('n1', journal.slice(2))] };
  expect(checkJournals(late, order)).toEqual([]);
  const unread = { finals: [{ node: 'n1', revision: 4, instances: new Map<string, string>() }] };
  expect(checkJournals(unread, order)).toEqual([]);
});

test.for([
  [
    'a change that is missing',
    journal.slice(0, -1),
    'has <> at revision 4, expected <remove b, mark why, actor ann',
  ],
  ['all of it missing', [], 'has <> at revision 1, expected <put a, content c, actor ann'],
  [
    'a change twice',
    [...journal.slice(0, 1), ...journal],
    'has <put a, content c, actor ann, from 10.0.0.7; put a,',
  ],
  ['a wrong order', journal.toReversed(), 'has revision 3 after 4'],
] as const)('detects %s', ([, own, expected]) => {
  expect(evidence(own)[0]).toContain(expected);
});

test('detects two nodes that differ at an unobserved revision', () => {
  const other = journal.filter(({ revision }) => revision !== 3);
  expect(evidence(journal, other)).toEqual([
    'the journal of n2 has <> at revision 3, that of n1 <put b, content c, actor ann, from 10.0.0.7>',
  ]);
});

test.for([
  ['the actor', { actor: 'bob' }],
  ['the source address', { from: '10.0.0.8' }],
  ['the reason', { mark: 'because' }],
  ['the previous content', { was: 'd' }],
  ['expiry', { expired: true }],
] as const)('detects a journal that is wrong about %s', ([, wrong]) => {
  const own = journal.map((one) => (one.revision === 4 ? { ...one, ...wrong } : one));
  expect(evidence(own)).toHaveLength(1);
  // An unobserved revision is compared with the other node's journal.
  const hidden = journal.map((one) => (one.revision === 3 ? { ...one, ...wrong } : one));
  expect(evidence(journal, hidden)).toHaveLength(1);
});

test('compares only the fields that were observed', () => {
  const expected = new Map([
    [1, [{ kind: 'put', instanceId: 'a', mark: '', content: 'c' } as const]],
  ]);
  const first = journal.slice(0, 1);
  const check = (own: readonly JournalRecord[]): number =>
    checkJournals({ finals: [{ ...finalOf('n1', own), revision: 1 }], journalFrom: 1 }, expected)
      .length;
  expect(check(first)).toBe(0);
  expect(check(first.map((one) => ({ ...one, content: 'd' })))).toBe(1);
});
