// Tests the lease and response checkers on histories with one injected violation each.
import { describe, expect, test } from 'vitest';
import { beat as fixtureBeat } from './history-fixture.ts';
import { checkResponses } from './response-checker.ts';
import type {
  HeartbeatRecord,
  ChangeRecord,
  History,
  LeaseHistory,
  WriteRecord,
} from './history.ts';
import { checkLeases } from './lease-checker.ts';

const registered = (generation: number): ChangeRecord => ({
  kind: 'put',
  instanceId: 'a',
  mark: 'm',
  content: 'pay m',
  generation,
  ttlMs: 1000,
});
const put = (mark: string, status: string): ChangeRecord => ({
  ...registered(1),
  mark,
  content: `pay ${status} 1 2 m`,
});
const expired: ChangeRecord = {
  kind: 'remove',
  instanceId: 'a',
  mark: '',
  content: '',
  expired: true,
};
const beat = (sentAtMs: number, more: Partial<HeartbeatRecord> = {}): HeartbeatRecord =>
  fixtureBeat(sentAtMs, { instanceId: 'a', ...more });

/** Registered at 100 ms; changed at 1100 ms; expired, if at all, at `expiredAtMs`. */
function check(
  expiredAtMs: number | undefined,
  more: Partial<LeaseHistory> = {},
  changes: readonly ChangeRecord[] = [],
): string[] {
  const leases: LeaseHistory = {
    beats: [],
    keeps: [],
    appliedAtMs: [
      100,
      ...changes.map(() => 1100),
      ...(expiredAtMs === undefined ? [] : [expiredAtMs]),
    ],
    stable: undefined,
    clockDrift: 0,
    ...more,
  };
  const events = [registered(1), ...changes, ...(expiredAtMs === undefined ? [] : [expired])];
  const order = new Map(events.map((change, at) => [at + 1, [change]]));
  const history: History = { writes: [], watches: [], finals: [], leases };
  return checkLeases(history, order).map(({ guarantee }) => guarantee);
}

describe('the lease checker', () => {
  test('passes an expiry one TTL after the last acknowledged heartbeat', () => {
    expect(check(1100)).toEqual([]);
    expect(check(2600, { beats: [beat(1000), beat(1600)] })).toEqual([]);
  });

  test('passes an expiry despite unacknowledged heartbeats or those for another generation', () => {
    const beats = [beat(1000, { outcome: 'failed' }), beat(1000, { generation: 9 })];
    expect(check(1150, { beats })).toEqual([]);
  });

  test('detects an expiry less than a TTL after registration (G7)', () => {
    expect(check(1050)).toEqual(['G7']);
  });

  test('detects an expiry less than a TTL after an acknowledged heartbeat (G7)', () => {
    expect(check(1900, { beats: [beat(1000)] })).toEqual(['G7']);
  });

  test('detects an acknowledged heartbeat for a generation known to be removed (G7)', () => {
    expect(check(1100, { beats: [beat(1101, { generation: 1 })] })).toEqual(['G7']);
    expect(check(1100, { beats: [beat(1099, { generation: 1, endedAtMs: 1200 })] })).toEqual([
      'G7',
    ]);
    expect(check(2100, { beats: [beat(1099, { generation: 1, endedAtMs: 2200 })] })).toEqual([]);
    expect(check(1100, { beats: [beat(1101, { generation: 1, outcome: 'fenced' })] })).toEqual([]);
  });

  test('tolerates clock drift up to the limit', () => {
    expect(check(1092, { clockDrift: 0.005 })).toEqual([]);
    expect(check(1080, { clockDrift: 0.005 })).toEqual(['G7']);
  });

  test('detects the expiry of an instance that never stopped sending heartbeats (G9)', () => {
    const keeps = [{ instanceId: 'a', fromMs: 50, toMs: 5000 }];
    expect(check(3000, { keeps })).toEqual(['G9']);
    expect(check(6100, { keeps })).toEqual([]);
  });

  test('passes an instance that the registry retains without heartbeats, whatever its status', () => {
    const stable = { fromMs: 0, toMs: 9000 };
    expect(check(undefined, { stable }, [put('silent', 'draining')])).toEqual([]);
    expect(check(undefined, { stable }, [put('m', 'UNHEALTHY')])).toEqual([]);
    const silent = put('silent', 'unhealthy');
    expect(check(undefined, { stable }, [silent, put('heard', 'draining')])).toEqual(['G8']);
    expect(check(undefined, { stable }, [silent, put('why', 'draining')])).toEqual([]);
  });

  test('detects an instance that is marked as having missed its TTL too early (G7, G9)', () => {
    const marked = [put('silent', 'unhealthy')];
    expect(check(undefined, { beats: [beat(500)] }, marked)).toEqual(['G7']);
    expect(check(undefined, { beats: [beat(1050, { endedAtMs: 1150 })] }, marked)).toEqual([]);
    const keeps = [{ instanceId: 'a', fromMs: 50, toMs: 5000 }];
    expect(check(undefined, { keeps }, marked)).toEqual(['G9']);
  });

  test('detects an instance that outlives its lease under a stable leader (G8)', () => {
    expect(check(undefined, { stable: { fromMs: 0, toMs: 2150 } })).toEqual([]);
    expect(check(undefined, { stable: { fromMs: 0, toMs: 2300 } })).toEqual(['G8']);
    expect(check(undefined, { stable: { fromMs: 500, toMs: 2300 } })).toEqual([]);
    const renewed = { beats: [beat(400, { outcome: 'failed' })] };
    expect(check(undefined, { ...renewed, stable: { fromMs: 0, toMs: 2300 } })).toEqual([]);
  });
});

const write = (more: Partial<WriteRecord>): WriteRecord => ({
  kind: 'deregister',
  instanceId: 'a',
  mark: 'm2',
  invokedAtMs: 0,
  returnedAtMs: 1,
  outcome: 'acknowledged',
  revision: 3,
  changed: true,
  ...more,
});
const checkWrite = (more: Partial<WriteRecord>): string[] => {
  const removed: ChangeRecord = { kind: 'remove', instanceId: 'a', mark: 'm2', content: '' };
  const groups = [[registered(1)], [registered(2)], [removed]];
  const order = new Map(groups.map((changes, at) => [at + 1, changes]));
  return checkResponses({ writes: [write(more)], watches: [], finals: [] }, order).map(
    ({ guarantee }) => guarantee,
  );
};

describe('the response checker', () => {
  test('passes equal responses and a write to the current generation', () => {
    expect(checkWrite({ generation: 2, answers: ['x', 'x'] })).toEqual([]);
  });

  test('detects a different response to the same request (G4)', () => {
    expect(checkWrite({ answers: ['x', 'x', 'y'] })).toEqual(['G4']);
  });

  test('detects a stale generation removing a newer one (G10)', () => {
    expect(checkWrite({ generation: 1 })).toEqual(['G10']);
  });
});

test.for([
  ['while it ran', undefined, 2200, ['G30']],
  ['before its kill', 1200, 2200, ['G30']],
  ['and removed within a TTL', 1050, 1500, ['G30']],
  ['after its kill, and removed a TTL later', 1050, 2100, []],
] as const)('an instance that is marked as crashed %s', ([, atMs, removedAtMs, expected]) => {
  const kills = atMs === undefined ? [] : [{ instanceId: 'a', generation: 1, atMs }];
  expect(check(removedAtMs, { kills }, [put('crashed', 'unhealthy')])).toEqual(expected);
});
