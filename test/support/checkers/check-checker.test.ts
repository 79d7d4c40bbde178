// Tests the checker of active health checks: failures and recoveries must be detected.
import { expect, test } from 'vitest';
import { checkHealthReports } from './check-checker.ts';
import type { UpDownRecord } from './history.ts';

const calm = [{ fromMs: 0, toMs: 60_000 }];
const served: readonly UpDownRecord[] = [
  { instanceId: 'a', atMs: 0, up: true },
  { instanceId: 'a', atMs: 20_000, up: false },
];
const GONE = 'gone';
/** A full state without the instance, and the first of several parts without it. */
const OMITTED = 'omitted';
const FIRST_PART = 'first part';

/** Takes the statuses that the watcher received, with their times. */
function check(
  statuses: readonly (readonly [number, string])[],
  times = calm,
  records = served,
): readonly string[] {
  const messages = statuses.map(([atMs, status]) => {
    if (status === OMITTED || status === FIRST_PART)
      return { atMs, revision: atMs, reset: true, more: status === FIRST_PART, changes: [] };
    const put = {
      kind: 'put',
      instanceId: 'a',
      mark: '',
      content: `orders ${status} 1 1`,
    } as const;
    const change = status === GONE ? ({ ...put, kind: 'remove' } as const) : put;
    return { atMs, revision: atMs, reset: false, more: false, changes: [change] };
  });
  const found = checkHealthReports({
    served: records,
    messages,
    calm: times,
    removedAfterMs: 15_000,
  });
  return found.map(({ evidence }) => evidence);
}

const startup = [
  [100, 'STARTING'],
  [1200, 'HEALTHY'],
] as const;

test('a failed service is detected within the documented time and removed when due', () => {
  expect(check([...startup, [22_000, 'UNHEALTHY'], [35_500, GONE]])).toEqual([]);
  expect(check([...startup, [27_000, 'UNHEALTHY']])[0]).toContain(
    'down since 20000 ms, but HEALTHY',
  );
  expect(check([...startup, [22_000, 'UNHEALTHY'], [30_000, GONE]])[0]).toContain(
    'removed at 30000',
  );
});

test('a running service is healthy and stays registered', () => {
  expect(check([[100, 'STARTING']])[0]).toContain('up since 0 ms, but STARTING');
  const down = [22_000, 'UNHEALTHY'] as const;
  expect(check([...startup, [9000, 'UNHEALTHY'], [9500, 'HEALTHY'], down])).toHaveLength(1);
  expect(check([...startup, [9000, GONE]])[0]).toContain('up since 0 ms, but removed');
});

test('during faults, only the removal of a running service is a violation', () => {
  const short = [{ fromMs: 8000, toMs: 13_000 }];
  expect(check([...startup, [9000, 'UNHEALTHY']], short)).toEqual([]);
  expect(check([...startup, [9000, GONE]], short)).toHaveLength(1);
});

test('a service that was up only during a fault counts as continuously down', () => {
  const back = [
    { instanceId: 'a', atMs: 26_000, up: true },
    { instanceId: 'a', atMs: 30_000, up: false },
  ];
  const statuses = [...startup, [22_000, 'UNHEALTHY'], [36_000, GONE]] as const;
  expect(check(statuses, [{ fromMs: 0, toMs: 25_000 }], [...served, ...back])).toEqual([]);
  // Nor is it known to be up at its removal, and it is not registered again.
  const recovered = [...back, { instanceId: 'a', atMs: 35_000, up: true }];
  expect(check(statuses, [{ fromMs: 0, toMs: 25_000 }], [...served, ...recovered])).toEqual([]);
  expect(check(statuses, [...calm], [...served, ...recovered.slice(0, 1)])).toHaveLength(1);
  const longer = [{ instanceId: 'a', atMs: 23_000, up: true }, ...back.slice(1)];
  expect(check(statuses, calm, [...served, ...longer]).join(' ')).toContain('removed at 36000');
});

test('a full state without the instance reports its removal', () => {
  const down = [...startup, [22_000, 'UNHEALTHY']] as const;
  const back = [...served, { instanceId: 'a', atMs: 40_000, up: true }];
  expect(check([...down, [36_000, OMITTED]], calm, back)).toEqual([]);
  expect(check([...down, [30_000, OMITTED]])[0]).toContain('removed at 30000');
  expect(check([[50, OMITTED], ...down])).toEqual([]);
  expect(check([...down, [30_000, FIRST_PART], [30_001, 'UNHEALTHY']])).toEqual([]);
});
