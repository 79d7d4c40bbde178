// Health state in the state machine: check verdicts and missed TTLs.
import { describe, expect, test } from 'vitest';
import type { CheckResultItem } from '../../../../../src/core/registry/index.ts';
import {
  checkOf,
  expire,
  hex,
  register,
  registerBatch,
  type Session,
  sessionOf,
  setStatus,
  silence,
  verdict,
  verdicts,
} from '../fixtures.ts';

const CHECKS = { instanceId: 'a', checks: [checkOf('tcp')] };

function withCheck(): Session {
  const session = sessionOf({}, undefined, 3);
  session.apply(register(CHECKS), { unixTimeMs: 500 });
  return session;
}
const statusOf = ({ registry }: Session): string | undefined =>
  registry.get('default', 'a')?.status;
const reasonOf = ({ groups }: Session): string | undefined => groups.at(-1)?.changes[0]?.reason;

describe('verdicts', () => {
  test('determine the status and give watchers a reason', () => {
    const session = withCheck();
    expect(statusOf(session)).toBe('starting');
    const steps = [
      ['healthy', 'healthy', 'checks_passed'],
      ['unhealthy', 'unhealthy', 'checks_failed'],
      ['healthy', 'healthy', 'checks_passed'],
    ] as const;
    for (const [given, status, reason] of steps) {
      const { result } = session.apply(verdicts(verdict('a', 1, given)));
      expect(result).toMatchObject({ kind: 'updated', count: 1 });
      expect([statusOf(session), reasonOf(session)]).toEqual([status, reason]);
    }
    // A verdict does not count as a heartbeat.
    expect(session.registry.get('default', 'a')).toMatchObject({
      generation: 1,
      revision: 4,
      lastHeartbeatMs: 500,
    });
  });

  test('that change nothing use no revision', () => {
    const session = withCheck();
    session.apply(verdicts(verdict('a', 1, 'unhealthy')));
    const noop = verdicts(
      verdict('a', 1, 'unhealthy', { sinceMs: 7, checkedAtMs: 8, nodeId: 'n3' }),
      verdict('a', 2, 'healthy'),
      verdict('a', 1, 'healthy', { check: 'other' }),
      verdict('b', 1, 'healthy'),
    );
    expect(session.apply(noop)).toEqual({
      result: { kind: 'updated', revision: 2, count: 0 },
      group: undefined,
    });
  });

  test('keep the time of the last status change when only the output changes', () => {
    const session = withCheck();
    session.apply(verdicts(verdict('a', 1, 'unhealthy')));
    session.apply(
      verdicts(verdict('a', 1, 'unhealthy', { output: '503', sinceMs: 9, checkedAtMs: 9 })),
    );
    expect(session.registry.get('default', 'a')?.health?.checks).toEqual([
      {
        name: 'tcp',
        result: {
          status: 'unhealthy',
          output: '503',
          sinceMs: 1_000,
          checkedAtMs: 9,
          nodeId: 'n2',
        },
      },
    ]);
  });

  test('of two checks form one change, and the failure timer runs until both pass', () => {
    const session = sessionOf({}, undefined, 3);
    session.apply(register({ instanceId: 'a', checks: [checkOf('tcp'), checkOf('b')] }));
    const at = (registryTimeMs: number, ...items: readonly CheckResultItem[]): unknown => {
      const { group } = session.apply(verdicts(...items), { registryTimeMs });
      expect(group?.changes).toHaveLength(1);
      return session.registry.get('default', 'a')?.health?.failingSinceMs;
    };
    const b = { check: 'b' };
    expect(at(5, verdict('a', 1, 'unhealthy'), verdict('a', 1, 'healthy', b))).toBe(5);
    expect(at(6, verdict('a', 1, 'unhealthy', b))).toBe(5);
    expect(at(7, verdict('a', 1, 'healthy'))).toBe(5);
    expect(at(8, verdict('a', 1, 'healthy', b))).toBeUndefined();
  });

  test('survive a re-registration with the same checks and address', () => {
    const session = withCheck();
    session.apply(verdicts(verdict('a', 1, 'healthy')));
    session.apply(register({ ...CHECKS, tags: ['t'], serviceName: 'orders' }));
    expect(statusOf(session)).toBe('healthy');
    const changes = [
      { port: 9 },
      { host: '10.0.0.9' },
      { checks: [checkOf('tcp', { intervalMs: 500 })] },
      { checks: [checkOf('tcp'), checkOf('b')] },
    ];
    for (const change of changes) {
      const { registry } = session;
      session.apply(register(CHECKS));
      const generation = registry.get('default', 'a')?.generation ?? 0;
      session.apply(verdicts(verdict('a', generation, 'healthy')));
      expect(statusOf(session)).toBe('healthy');
      session.apply(register({ ...CHECKS, ...change }));
      expect(statusOf(session)).toBe('starting');
    }
    session.apply(register({ instanceId: 'a' }));
    expect(statusOf(session)).toBe('healthy');
  });
});

describe('an expiry for failed checks', () => {
  test('removes instances that are still failing, with a reason', () => {
    const session = withCheck();
    const failed = { ...expire(['a', 1]), reason: 'checks_failed' } as const;
    session.apply(verdicts(verdict('a', 1, 'unhealthy')));
    session.apply(verdicts(verdict('a', 1, 'healthy')));
    expect(session.apply(failed).result).toEqual({ kind: 'expired', revision: 3, count: 0 });
    session.apply(verdicts(verdict('a', 1, 'unhealthy')));
    expect(session.apply(failed).result).toEqual({ kind: 'expired', revision: 5, count: 1 });
    expect([statusOf(session), reasonOf(session)]).toEqual([undefined, 'checks_failed']);
  });

  test('skips instances that entered maintenance after it was proposed', () => {
    const session = withCheck();
    session.apply(verdicts(verdict('a', 1, 'unhealthy')));
    session.apply(setStatus('a', { maintenance: true }));
    const failed = { ...expire(['a', 1]), reason: 'checks_failed' } as const;
    expect(session.apply(failed).result).toMatchObject({ kind: 'expired', count: 0 });
  });
});

describe('a missed TTL', () => {
  test('takes an instance out of rotation until its next heartbeat', () => {
    const session = sessionOf({}, undefined, 3);
    session.apply(register({ instanceId: 'a' }), { unixTimeMs: 5 });
    const [plain] = session.contents().records;
    session.apply(silence(['a', 1, true], ['b', 1, true], ['a', 7, false]), { unixTimeMs: 6 });
    expect([statusOf(session), reasonOf(session)]).toEqual(['unhealthy', 'silent']);
    expect(session.registry.get('default', 'a')?.lastHeartbeatMs).toBe(5);
    expect(session.apply(silence(['a', 1, true])).result).toMatchObject({ revision: 2, count: 0 });
    session.apply(setStatus('a', { lifecycle: 'starting' }));
    session.apply(setStatus('a', { lifecycle: 'serving' }));
    expect(statusOf(session)).toBe('unhealthy');
    session.apply(silence(['a', 1, false]), { unixTimeMs: 7 });
    expect([statusOf(session), reasonOf(session)]).toEqual(['healthy', 'heard']);
    expect(session.registry.get('default', 'a')).toMatchObject({
      health: undefined,
      lastHeartbeatMs: 7,
    });
    // The stored record is as before, except for revision and time.
    const [resumed] = session.contents().records;
    expect(resumed?.value).toHaveLength(plain?.value?.length ?? 0);
  });

  test('is not cleared by a passing check', () => {
    const session = withCheck();
    session.apply(silence(['a', 1, true]));
    session.apply(verdicts(verdict('a', 1, 'healthy')));
    expect(session.registry.get('default', 'a')?.health?.checks[0]?.result?.status).toBe('healthy');
    expect(statusOf(session)).toBe('unhealthy');
  });

  test('set and cleared in one command changes nothing', () => {
    const session = sessionOf({}, undefined, 3);
    session.apply(register({ instanceId: 'a' }));
    const { result, group } = session.apply(silence(['a', 1, true], ['a', 1, false]));
    expect([result, group]).toEqual([{ kind: 'updated', revision: 1, count: 0 }, undefined]);
  });

  test('is cleared by an unchanged registration, which keeps its generation', () => {
    const session = sessionOf({}, undefined, 3);
    const both = [{ instanceId: 'a' }, { instanceId: 'b' }] as const;
    session.apply(registerBatch(...both));
    session.apply(silence(['a', 1, true], ['b', 1, true]));
    expect(session.registry.resultIfUnchanged(register(both[0]))).toBeUndefined();
    const resumed = session.apply(register(both[0]), { unixTimeMs: 9 });
    expect(resumed.result).toEqual({ kind: 'registered', revision: 3, generations: [1] });
    expect([statusOf(session), reasonOf(session)]).toEqual(['healthy', 'heard']);
    expect(session.registry.get('default', 'a')?.lastHeartbeatMs).toBe(9);
    const { result, group } = session.apply(registerBatch(...both));
    expect(result).toEqual({ kind: 'registered', revision: 4, generations: [1, 1] });
    expect(group?.changes.map(({ after }) => after?.instanceId)).toEqual(['b']);
    expect(session.apply(registerBatch(...both)).group).toBeUndefined();
  });

  test('is reported during maintenance, although the status stays the same', () => {
    const session = sessionOf({}, undefined, 3);
    session.apply(register({ instanceId: 'a' }));
    session.apply(setStatus('a', { maintenance: true }));
    for (const silent of [true, false]) {
      session.apply(silence(['a', 1, silent]));
      expect([statusOf(session), reasonOf(session)]).toEqual([
        'unhealthy',
        silent ? 'silent' : 'heard',
      ]);
    }
  });

  test('is cleared by a new registration', () => {
    const session = withCheck();
    session.apply(verdicts(verdict('a', 1, 'healthy')));
    session.apply(silence(['a', 1, true]));
    session.apply(register({ ...CHECKS, tags: ['t'] }));
    expect(statusOf(session)).toBe('healthy');
  });
});

function bytes({ stored, contents }: Session): string {
  contents();
  return hex(stored.get('i/default/a') ?? new Uint8Array());
}

test('health state survives a restart byte for byte', () => {
  const session = withCheck();
  session.apply(verdicts(verdict('a', 1, 'unhealthy')), { registryTimeMs: 40 });
  session.apply(silence(['a', 1, true]));
  const restarted = sessionOf({}, session.contents());
  expect(restarted.registry.get('default', 'a')).toEqual(session.registry.get('default', 'a'));
  const next = verdicts(verdict('a', 1, 'healthy'));
  for (const one of [session, restarted]) one.apply(next);
  expect(bytes(restarted)).toBe(bytes(session));
});
