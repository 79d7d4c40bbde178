// Tests the drain checker: a drained instance can stop without failing any call (G19).
import { expect, test } from 'vitest';
import { putOf } from './change-records.ts';
import { checkDrains, type AckingWatcher, withoutLastInstances } from './drain-checker.ts';
import type { ChangeRecord, WatchMessageRecord } from './history.ts';

const put = (status: string, id = 'a') => putOf(id, 'm', `orders ${status} 1 1 m serving`);
const removal: ChangeRecord = { kind: 'remove', instanceId: 'a', mark: 'm', content: '' };

type Message = Partial<WatchMessageRecord> & Pick<WatchMessageRecord, 'atMs'>;
const watcherOf = (messages: readonly Message[], absences: AckingWatcher['absences'] = []) => ({
  watcher: 'w',
  absences,
  messages: messages.map((one) => ({
    revision: one.atMs,
    reset: false,
    more: false,
    changes: [],
    ...one,
  })),
});
const drained = (returnedAtMs: number, pending = 0) => [
  { instanceId: 'a', invokedAtMs: 100, returnedAtMs, pending },
];
const known = { atMs: 10, reset: true, changes: [put('HEALTHY')] };

test.for([
  ['a removal', { changes: [removal] }],
  ['another status', { changes: [put('DRAINING')] }],
  ['a state without it', { reset: true, changes: [put('HEALTHY', 'b')] }],
] as const)('a watcher releases the instance on %s, not earlier', ([, message]) => {
  const watchers = [watcherOf([known, { atMs: 120, ...message }])];
  expect(checkDrains(drained(121), watchers)).toEqual([]);
  expect(checkDrains(drained(119), watchers)).toMatchObject([{ guarantee: 'G19' }]);
  expect(checkDrains(drained(119, 1), watchers)).toEqual([]);
});

test('a multi-part state takes effect with its last part', () => {
  const parts = [
    { atMs: 110, reset: true, more: true },
    { atMs: 120, changes: [put('HEALTHY', 'b')] },
  ];
  const watchers = [watcherOf([known, ...parts])];
  expect(checkDrains(drained(115), watchers)).toMatchObject([{ guarantee: 'G19' }]);
  expect(checkDrains(drained(121), watchers)).toEqual([]);
});

test('a watcher that never releases the instance, or learns of it late, considers it healthy', () => {
  expect(checkDrains(drained(1000), [watcherOf([known])])[0]?.evidence).toContain('indefinitely');
  const late = [
    { ...known, atMs: 130 },
    { atMs: 140, changes: [removal] },
  ];
  expect(checkDrains(drained(120), [watcherOf(late)])).toHaveLength(1);
});

test('a watcher that was disconnected during the drain is exempt', () => {
  const messages = [known, { atMs: 150, changes: [removal] }];
  const absent = (fromMs: number, toMs: number) => [watcherOf(messages, [{ fromMs, toMs }])];
  expect(checkDrains(drained(120), absent(110, 140))).toEqual([]);
  expect(checkDrains(drained(120), absent(50, 90))).toHaveLength(1);
  expect(checkDrains(drained(120), absent(125, 140))).toHaveLength(1);
});

test('a watcher that still holds a copy of the instance is a violation', () => {
  const copy = { atMs: 10, reset: true, changes: [put('HEALTHY', 'a@web')] };
  const watcher = watcherOf([copy, { atMs: 200, changes: [{ ...removal, instanceId: 'a@web' }] }]);
  expect(checkDrains(drained(199), [watcher])).toMatchObject([{ guarantee: 'G19' }]);
  expect(checkDrains(drained(200), [watcher])).toEqual([]);
});

test('a drain is exempt only if its service was empty before it returned', () => {
  const order = [
    [put('HEALTHY'), put('HEALTHY', 'b')],
    [removal],
    [put('DRAINING', 'b')],
    [put('HEALTHY', 'c')],
  ];
  const covered = (returnedAtMs: number, revision = 2) =>
    withoutLastInstances(
      drained(returnedAtMs).map((drain) => Object.assign(drain, { revision })),
      order,
      [10, 100, 200, 300],
    );
  expect(covered(199)).toHaveLength(1);
  expect(covered(200)).toEqual([]);
  expect(covered(400)).toEqual([]);
  expect(covered(400, 4)).toHaveLength(1);
});
