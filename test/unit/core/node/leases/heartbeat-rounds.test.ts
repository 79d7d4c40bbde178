// Heartbeat responses, and the effect of heartbeats on leases.
import { describe, expect, test } from 'vitest';
import { revision } from '../../../../../src/shared/lib/ids.ts';
import { beatInRound, beatOf, LeaseFixture, leaderWith } from './lease-host.ts';

const acknowledged = expect.objectContaining({ kind: 'acknowledged', failures: [] });

describe('a heartbeat response', () => {
  test('lists failures in request order, with their reasons', () => {
    const env = leaderWith('a');
    env.publish(env.catalogue.register({ id: 'a', ttlMs: 3000, port: 81 }));
    const results = env.confirmedBeat(
      'no such id',
      beatOf('a', 1),
      'a',
      beatOf('a', 2),
      '../../..',
    );
    expect(results).toEqual([
      {
        kind: 'acknowledged',
        revision: 2,
        failures: [
          { position: 0, reason: 'unknown' },
          { position: 1, reason: 'fenced' },
          { position: 4, reason: 'unknown' },
        ],
        heartbeatIntervalMs: 1000,
      },
    ]);
  });

  test('reports a generation that was never issued as unknown, so the client registers again', () => {
    const env = leaderWith('a');
    const results = env.confirmedBeat(beatOf('a', 7));
    expect(results).toMatchObject([{ failures: [{ position: 0, reason: 'unknown' }] }]);
  });

  test('an old generation does not renew a newer one (G10)', () => {
    const env = leaderWith('a');
    env.publish(env.catalogue.register({ id: 'a', ttlMs: 3000, port: 81 }));
    for (let second = 0; second < 4; second++) {
      env.beat(beatOf('a', 1));
      env.advance(1000, true);
    }
    expect(env.has('a')).toBe(false);
  });

  test('sets the interval to a third of the smallest TTL, or 10 s without one', () => {
    const env = leaderWith('a');
    env.publish(env.catalogue.register({ id: 'long', ttlMs: 60_000 }));
    const results = [env.beat('long', 'a'), env.beat('long'), env.beat(), env.beat('none')];
    env.confirmRound();
    const intervals = results.flat().map((result) => 'heartbeatIntervalMs' in result && result);
    expect(intervals).toMatchObject([
      { heartbeatIntervalMs: 1000 },
      { heartbeatIntervalMs: 20_000 },
      { heartbeatIntervalMs: 10_000 },
      { heartbeatIntervalMs: 10_000 },
    ]);
  });

  test('reports an instance removed before the round as unknown, and does not renew the reused slot', () => {
    const { env, results } = beatInRound();
    env.publish(env.catalogue.deregister('a'));
    env.publish(env.catalogue.register({ id: 'successor', ttlMs: 3000 }));
    env.clock.advance(10);
    const registeredMs = env.leases.lastHeartbeat('default', 'successor');
    env.decideRounds();
    expect(results).toEqual([
      expect.objectContaining({ failures: [{ position: 0, reason: 'unknown' }] }),
    ]);
    expect(env.leases.lastHeartbeat('default', 'successor')).toBe(registeredMs);
  });

  test('acknowledges an instance registered between arrival and round', () => {
    const env = leaderWith('a');
    const results = env.beat('late');
    env.clock.flush();
    env.publish(env.catalogue.register({ id: 'late', ttlMs: 3000 }));
    env.decideRounds();
    expect(results).toEqual([acknowledged]);
  });
});

describe('a lease', () => {
  test('without a TTL never expires', () => {
    const env = leaderWith({ id: 'a', ttlMs: 0 });
    env.publish(env.catalogue.register({ id: 'b', ttlMs: 0 }));
    const results = env.beat('a', 'b');
    env.advance(500_000, true);
    expect(results).toMatchObject([{ failures: [], heartbeatIntervalMs: 10_000 }]);
    expect(env.catalogue.registry.instanceCount).toBe(2);
  });

  test('is renewed by a registration, not by a status change', () => {
    const env = leaderWith('a', 'b');
    env.advance(2000, true);
    env.publish(env.catalogue.setLifecycle('a', 'draining'));
    expect(env.leases.renew('default', 'b')).toBe(true);
    env.advance(1200, true);
    expect([env.has('a'), env.has('b')]).toEqual([false, true]);
  });

  test('expires earlier when re-registered with a shorter TTL', () => {
    const env = leaderWith({ id: 'a', ttlMs: 60_000 });
    env.publish(env.catalogue.register({ id: 'a', ttlMs: 2000 }));
    env.advance(2200, true);
    expect(env.has('a')).toBe(false);
  });

  test('records the Unix time at which its last heartbeat arrived', () => {
    const env = leaderWith('a');
    env.clock.advance(500);
    const arrivedUnixMs = env.clock.unixNow();
    env.beat('a');
    env.clock.advance(500);
    env.confirmRound();
    expect(env.leases.lastHeartbeat('default', 'a')).toBe(arrivedUnixMs);
    expect(env.leases.lastHeartbeat('default', 'none')).toBeUndefined();
    env.leases.stepDown();
    expect(env.leases.lastHeartbeat('default', 'a')).toBeUndefined();
  });
});

describe('pending beats are bounded (G17)', () => {
  test('accepts up to the limit, rejects the next naming the limit, and frees capacity afterwards', () => {
    const env = new LeaseFixture({ maxPendingBeats: 4 });
    env.catalogue.register({ id: 'a' });
    env.lead();
    const accepted = env.beat('a', 'a', 'a');
    const rejected = env.beat();
    expect(accepted).toEqual([]);
    expect(rejected).toEqual([
      expect.objectContaining({ code: 'resourceExhausted', message: expect.stringMatching(/4$/) }),
    ]);
    env.confirmRound();
    expect(accepted).toEqual([acknowledged]);
    expect(env.beat('a', 'a', 'a')).toEqual([]);
  });
});

test('the revision in a response is never older than the state it is based on (G11)', () => {
  const { env, results } = beatInRound();
  env.publish(env.catalogue.register({ id: 'b' }));
  env.decideRounds();
  expect(results).toMatchObject([{ revision: revision(2) }]);
});
