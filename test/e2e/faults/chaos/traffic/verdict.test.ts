// Tests the verdict on the calls of a traffic run (G24, G25).
import { expect, test } from 'vitest';
import type { Call } from '../../../../support/deployment/calls.ts';
import { type CpuWait, judge, type Verdict } from './verdict.ts';

/** Judges one call, by default to an instance that was withdrawn at 1000 ms. */
function judgeCall(call: Partial<Call>, waits: readonly CpuWait[] = []): Verdict {
  const usual = { caller: 0, kind: 'SDK', startMs: 0, endMs: 0, instance: 'a', problem: undefined };
  const withdrawnAtMs = new Map([['a', 1000]]);
  return judge({ calls: [{ ...usual, ...call }], withdrawnAtMs, waits, nameOf: () => 'n1' });
}

test('a failed call violates G25, however busy the host is', () => {
  const { violations } = judgeCall({ problem: 'status 502' }, [{ atMs: 0, waitedMs: 60_000 }]);
  expect(violations).toMatchObject([{ guarantee: 'G25' }]);
});

test.each([
  ['SDK', 5000],
  ['proxy', 5000],
  ['xDS', 10_000],
])('%s may call an instance for %d ms after its withdrawal', (kind, boundMs) => {
  expect(judgeCall({ kind, startMs: 1000 + boundMs }).violations).toEqual([]);
  expect(judgeCall({ kind, startMs: 1001 + boundMs }).violations).toMatchObject([
    { guarantee: 'G24' },
  ]);
  expect(judgeCall({ kind, startMs: 60_000, instance: 'b' }).violations).toEqual([]);
});

test('waits for a CPU since the withdrawal are excused, but still reported as staleness', () => {
  expect(judgeCall({ startMs: 8000 }, [{ atMs: 3000, waitedMs: 2000 }])).toMatchObject({
    violations: [],
    stalenessMs: { SDK: 7000, proxy: 0 },
  });
  expect(judgeCall({ startMs: 8000 }, [{ atMs: 900, waitedMs: 2000 }]).violations).toHaveLength(1);
});

test('an SDK that understates the age of its list violates G24', () => {
  expect(judgeCall({ startMs: 4000, ageMs: 3000 }).violations).toEqual([]);
  expect(judgeCall({ startMs: 4000, ageMs: 500 }).violations).toMatchObject([{ guarantee: 'G24' }]);
});
