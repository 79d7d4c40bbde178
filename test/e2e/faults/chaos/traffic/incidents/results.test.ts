// Tests the verdict on the requests of an incident (G25).
import { expect, test } from 'vitest';
import type { Call } from '../../../../../support/deployment/calls.ts';
import { CALLER_KINDS, judge, tableOf } from './results.ts';

const SECOND = { startMs: 0, endMs: 1000 };
const CALLS: readonly Call[] = CALLER_KINDS.map((kind) => ({
  ...SECOND,
  caller: 0,
  kind,
  instance: 'payment-1',
  problem: undefined,
}));
const FAILED: Call = { ...SECOND, caller: 0, kind: 'Go', instance: '', problem: 'refused' };

test('an incident passes if every kind of caller sent requests and none failed', () => {
  expect(judge('a', CALLS, SECOND).problems).toEqual([]);
});

test('one failed request fails the incident', () => {
  expect(judge('a', [...CALLS, FAILED], SECOND).problems).toEqual([
    'Go: 1 of 2, first after 1.0 s: refused',
  ]);
});

test('a caller that sent nothing, or stalled, fails the incident', () => {
  expect(judge('a', CALLS.slice(1), SECOND).problems).toEqual(['SDK sent only 0 requests']);
  expect(judge('a', CALLS, { startMs: 0, endMs: 60_000 }).problems).toHaveLength(8);
});

test('the table sums the seeds, and counts an incident that ended early as failed', () => {
  const results = [
    judge('a', CALLS, SECOND),
    judge('a', [...CALLS, FAILED], SECOND),
    judge('a', CALLS, SECOND, ['no packet was dropped']),
    judge('b', [FAILED], SECOND),
  ];
  expect(tableOf(['a'], results).split('\n').at(-1)).toBe(
    '| a | 1/3 | 0/3 | 0/3 | 1/4 | 0/3 | 0/3 | 0/3 | 0/3 | 0/3 |',
  );
});
