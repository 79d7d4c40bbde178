// Instance explanations: whether it gets traffic, why, since when, and how to restore traffic.
import { describe, expect, test } from 'vitest';
import { describeInstance, shortReason } from '../../../../src/core/explain/instance-sentence.ts';
import { EMPTY_HTTP_TARGET, type CommandBody } from '../../../../src/core/registry/index.ts';
import {
  checkOf,
  type ItemFields,
  register,
  sessionOf,
  setStatus,
  silence,
  verdict,
  verdicts,
} from '../registry/fixtures.ts';

const NOW_MS = Date.UTC(2026, 11, 23, 19, 32, 1);
const MINUTE_MS = 60_000;
const http = checkOf('http', {
  target: {
    ...EMPTY_HTTP_TARGET,
    path: '/up',
    method: 'GET',
  },
});

/** Registers `a` with these fields, applies the commands, and returns its explanation. */
function explain(fields: ItemFields, ...commands: readonly CommandBody[]) {
  const session = sessionOf({}, undefined, 5);
  session.apply(register(fields));
  for (const body of commands) session.apply(body);
  const record = session.registry.get(fields.namespace ?? 'default', 'a');
  if (record === undefined) throw new Error('it is registered');
  const context = { nowMs: NOW_MS, heartbeatMs: NOW_MS - 4000, changes: [] };
  return [describeInstance(record, context), shortReason(record)];
}

const EARLIER_MS = NOW_MS - 12 * MINUTE_MS;
const checked = (
  status: 'healthy' | 'unhealthy',
  output: string,
  check = 'http',
  checkedAtMs = EARLIER_MS,
): CommandBody =>
  verdicts(verdict('a', 1, status, { check, output, sinceMs: EARLIER_MS, checkedAtMs }));

describe('an instance that gets traffic', () => {
  test('is described with its last heartbeat and its TTL', () => {
    expect(explain({})).toEqual([
      'a gets traffic: it is healthy. It sent its last heartbeat 4 s ago (19:31:57 UTC), and is removed after 30 s without a heartbeat.',
      undefined,
    ]);
  });

  test('is described with an extension once its TTL has passed', () => {
    expect(explain({ ttlMs: 2000 })[0]).toContain('UTC), and its TTL of 2 s is extended, because');
  });

  test('is described with how long its checks have passed', () => {
    expect(explain({ checks: [http], ttlMs: 0 }, checked('healthy', '200'))).toEqual([
      'a gets traffic: it is healthy. Its check /up has passed for 12 min.',
      undefined,
    ]);
  });
});

describe('an instance without traffic', () => {
  test('fails a check: reports the output, node, time and remedy', () => {
    const fields = { checks: [http], ttlMs: 0, deregisterAfterMs: 10 * MINUTE_MS };
    expect(explain(fields, checked('unhealthy', '503'))).toEqual([
      'a gets no traffic: its check /up fails (503), checked by n2, failing since 12 min ago (19:20:01 UTC). Traffic resumes after 2 consecutive successful checks. It is removed once a check has failed for 10 min.',
      'failing /up (503)',
    ]);
  });

  test('fails a check whose output has changed', () => {
    const later = checked('unhealthy', '503', 'http', NOW_MS - 2 * MINUTE_MS);
    const first = checked('unhealthy', 'connection refused');
    expect(explain({ checks: [http], ttlMs: 0 }, first, later)).toEqual([
      'a gets no traffic: its check /up fails (503), checked by n2, failing since 12 min ago (19:20:01 UTC). Traffic resumes after 2 consecutive successful checks.',
      'failing /up (503)',
    ]);
  });

  test('has checks without a result yet', () => {
    const one = checkOf('tcp', { successesToHealthy: 1 });
    expect(explain({ checks: [one], ttlMs: 0 })).toEqual([
      'a gets no traffic: its check "tcp" has no result yet. It gets traffic after one successful check.',
      'starting',
    ]);
  });

  test('is in maintenance, in another namespace', () => {
    const on = { ...setStatus('a', { maintenance: true }), namespace: 'blue' } as CommandBody;
    expect(explain({ namespace: 'blue' }, on)).toEqual([
      'a gets no traffic: it is in maintenance. To end maintenance, run rollcall maintenance off a --namespace blue.',
      'in maintenance',
    ]);
  });

  test('is draining and also fails a check', () => {
    const drain = setStatus('a', { lifecycle: 'draining' });
    expect(explain({ checks: [http] }, checked('unhealthy', '503'), drain)).toEqual([
      'a gets no traffic: it is draining. To restore traffic, run rollcall set-status a healthy. Also, its check /up fails (503), checked by n2, failing since 12 min ago (19:20:01 UTC). Traffic resumes after 2 consecutive successful checks.',
      'draining',
    ]);
  });

  test('reports that it is starting', () => {
    expect(explain({ lifecycle: 'starting' })).toEqual([
      'a gets no traffic: it is starting. It gets traffic once it reports healthy, or after rollcall set-status a healthy.',
      'starting',
    ]);
  });

  test('missed heartbeats together with many others', () => {
    expect(explain({}, silence(['a', 1, true]))).toEqual([
      'a gets no traffic: it sent no heartbeat within its TTL of 30 s, last heartbeat 4 s ago (19:31:57 UTC). A heartbeat restores traffic. Many instances missed heartbeats at once, so the expiry brake keeps it for up to two minutes.',
      'without heartbeats',
    ]);
  });
});
