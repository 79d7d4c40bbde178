// The crash checker accepts a prompt detection, and reports a late or missing one.
import { expect, test } from 'vitest';
import { type CrashHistory, checkCrashDetection } from './crash-checker.ts';

const KILLED_MS = 5000;

/** `web` registers, is killed, and then changes once. */
function historyOf(mark: string, status: string, afterMs: number): CrashHistory {
  const put = { kind: 'put', instanceId: 'web' } as const;
  return {
    kills: [{ instanceId: 'web', generation: 0, atMs: KILLED_MS }],
    order: new Map([
      [1, [{ ...put, mark: 'm', content: 'shop HEALTHY 1 1 m serving' }]],
      [2, [{ ...put, mark, content: `shop ${status} 1 2 m serving` }]],
    ]),
    appliedAtMs: [0, KILLED_MS + afterMs],
    calm: [{ fromMs: 0, toMs: 20_000 }],
  };
}

test('accepts and counts a crash that is marked within a second', () => {
  expect(checkCrashDetection(historyOf('crashed', 'UNHEALTHY', 900))).toEqual({
    violations: [],
    crashes: 1,
    timedCrashes: 1,
  });
});

test.for([
  ['is marked late', historyOf('crashed', 'UNHEALTHY', 1200), 'only 1200 ms later'],
  ['only misses its TTL', historyOf('silent', 'UNHEALTHY', 500), 'never'],
  ['is marked, but stays in use', historyOf('crashed', 'HEALTHY', 500), 'never'],
] as const)('reports a killed instance that %s (G30)', ([, history, text]) => {
  expect(checkCrashDetection(history).violations).toMatchObject([
    { guarantee: 'G30', evidence: expect.stringContaining(text) },
  ]);
});

test.for([
  ['ended just before', { fromMs: KILLED_MS - 100, toMs: 20_000 }],
  ['began just after', { fromMs: 0, toMs: KILLED_MS + 100 }],
] as const)('allows a late mark if a fault %s the kill', ([, calm]) => {
  const history = { ...historyOf('crashed', 'UNHEALTHY', 3000), calm: [calm] };
  expect(checkCrashDetection(history)).toEqual({ violations: [], crashes: 1, timedCrashes: 0 });
});
