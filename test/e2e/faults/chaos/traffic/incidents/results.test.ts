// Tests the verdict on the requests of an incident (G25).
import { expect, test } from 'vitest';
import type { Call } from '../../../../../support/deployment/calls.ts';
import {
  CALLER_KINDS,
  isWorseProtected,
  judge,
  type MarkedCall,
  tableOf,
  type Trial,
} from './results.ts';

const SECOND = { startMs: 0, endMs: 1000 };
const CALLS: readonly Call[] = CALLER_KINDS.map((kind) => ({
  ...SECOND,
  caller: 0,
  kind,
  instance: 'payment-1',
  problem: undefined,
}));
const FAILED: Call = { ...SECOND, caller: 0, kind: 'Go', instance: '', problem: 'refused' };
const WRONG: MarkedCall = { ...FAILED, instance: 'payment-2', problem: undefined, isWrong: true };
const A: Trial = { incident: 'a', isProtected: true, expectation: 'success', kinds: CALLER_KINDS };
const UNPROTECTED: Trial = { ...A, isProtected: false, expectation: 'anything' };

test('an incident passes if every kind of caller sent requests and none failed', () => {
  expect(judge(A, CALLS, SECOND).problems).toEqual([]);
});

test('one failed request fails the incident', () => {
  expect(judge(A, [...CALLS, FAILED], SECOND).problems).toEqual([
    'Go: 1 of 2, first after 1.0 s: refused',
  ]);
});

test('a caller that sent nothing, or stalled, fails the incident', () => {
  expect(judge(A, CALLS.slice(1), SECOND).problems).toEqual(['SDK sent only 0 requests']);
  expect(judge(A, CALLS, { startMs: 0, endMs: 60_000 }).problems).toHaveLength(9);
});

test.each(['success', 'errors'] as const)(
  'a wrong response fails an incident that expects %s',
  (expectation) => {
    expect(judge({ ...A, expectation }, [...CALLS, WRONG], SECOND).problems).toEqual([
      'Go: 1 of 2, first after 1.0 s: wrong response from payment-2',
    ]);
  },
);

test('requests may fail if no instance is left', () => {
  expect(judge({ ...A, expectation: 'errors' }, [...CALLS, FAILED], SECOND).problems).toEqual([]);
});

test.each([
  ['a failure instead of a success', true, [FAILED], CALLS],
  ['a wrong response instead of a failure', true, [WRONG], [FAILED]],
  ['a failure instead of a wrong response', false, [FAILED], [WRONG]],
  ['the same share of more requests', false, [FAILED, FAILED], [FAILED]],
])('protection is worse with %s: %s', (_, isWorse, on, off) => {
  const results = [judge(A, on, SECOND), judge(UNPROTECTED, off, SECOND)];
  expect(isWorseProtected('a', results)).toBe(isWorse);
});

test('the table sums the seeds, and counts an incident that ended early as failed', () => {
  const results = [
    judge(A, [...CALLS, { ...WRONG, isBeforeDetection: true }], SECOND),
    judge(UNPROTECTED, [...CALLS, FAILED, WRONG], SECOND),
    judge(A, [...CALLS, FAILED], SECOND),
    judge(A, CALLS, SECOND, ['no packet was dropped']),
    judge({ ...A, incident: 'b' }, [FAILED], SECOND),
  ];
  expect(tableOf(['a'], results).split('\n').slice(2)).toEqual([
    `| a | on | 1/3 | 1/1/29 | 0/0/3 | 0/0/3 | 1/1/5 |${' 0/0/3 |'.repeat(6)} 0/1/1 |`,
    `| a | off | 1/1 | 1/1/11 | 0/0/1 | 0/0/1 | 1/1/3 |${' 0/0/1 |'.repeat(6)} - |`,
  ]);
});
