// The wording and search of changes: each fact is stated once.
import { expect, test } from 'vitest';
import {
  feedOf,
  findChanges,
  itemOfEntry,
  itemOfEvent,
} from '../../../../src/programs/console/model/changes.ts';
import type { HistoryEntry } from '../../../../src/programs/console/model/messages.ts';
import { instanceOf, put, remove } from './instance-of.ts';

const failing = instanceOf('a', { status: 'unhealthy', revision: '2' });
const FAILS = 'check /up fails (503), checked by n3, now unhealthy';
const itemOf = (more: Partial<HistoryEntry>) =>
  itemOfEntry({
    revision: '2',
    at_ms: '1',
    actor: 'node n2',
    from: '',
    reason: '',
    change: put(failing),
    what: '',
    ...more,
  });

test.for<readonly [Partial<HistoryEntry>, readonly string[]]>([
  [{ what: FAILS, reason: 'checks_failed' }, ['check /up fails (503), checked by n3, now failing']],
  [
    { what: 'removed', reason: 'checks_failed', change: remove(failing) },
    ['removed', 'a check failed'],
  ],
  [
    { what: 'reported draining, now draining', reason: 'constructor', actor: 'ann' },
    ['reported draining', 'constructor', 'by ann'],
  ],
  [
    { what: 'in maintenance, now unhealthy', from: '10.0.0.7' },
    ['in maintenance', 'by node n2', 'from 10.0.0.7'],
  ],
])('a journal entry states its cause once and names one node: %j', ([entry, texts]) => {
  const { what, details } = itemOf(entry);
  expect([what, ...details]).toEqual(texts);
});

test('a live change does not name the leader that recorded it', () => {
  const cause = { reason: 'checks_failed', actor: 'node n2' };
  const event = { id: 1, atMs: 1, instance: failing, before: instanceOf('a'), isGone: false };
  expect(itemOfEvent({ ...event, ...cause })).toMatchObject({
    what: 'healthy → failing',
    details: ['a check failed'],
  });
});

test('a warning is marked as one, unless the instance also fails', () => {
  const what = 'check "queue" warns (long)';
  expect(itemOf({ what, change: put(instanceOf('a')) }).variant).toBe('warning');
  expect(itemOf({ what }).variant).toBe('unhealthy');
});

test('a search matches names, summaries, reasons and actors', () => {
  const items = [itemOf({ what: FAILS }), itemOf({ reason: 'Disk swap', actor: 'ann' })];
  expect(findChanges(items, 'payment 503')).toEqual([items[0]]);
  expect(findChanges(items, ' ANN  disk')).toEqual([items[1]]);
  expect(findChanges(items, 'failing 503')).toEqual([items[0]]);
  expect(findChanges(items, 'ann 503')).toEqual([]);
});

const entryOf = (id: string, what: string, atMs = 20_000): HistoryEntry => ({
  revision: '2',
  at_ms: String(atMs),
  actor: 'node n2',
  from: '',
  reason: '',
  change: put(instanceOf(id, { status: 'unhealthy' })),
  what,
});

test('the feed states a change once for all instances of a service, and omits probes', () => {
  const probe = { id: 1, atMs: 20_000, instance: failing, before: failing, isGone: false };
  const feed = feedOf(
    [{ ...probe, reason: '', actor: 'node n2' }],
    [
      entryOf('b', 'accepts connections, a candidate until the time limit'),
      entryOf('a', 'accepts connections, now a last resort'),
      entryOf('b', 'check /up fails (503), checked by n1, now a last resort'),
      entryOf('a', FAILS),
      entryOf('a', FAILS),
      entryOf('c', FAILS, 1000),
    ],
  );
  expect(feed.map(({ what, instanceIds }) => `${instanceIds?.join()}: ${what}`)).toEqual([
    'a,b: now a last resort',
    'b,a: check /up fails (503), now failing',
    'a: check /up fails (503), now failing',
    'c: check /up fails (503), now failing',
  ]);
});
