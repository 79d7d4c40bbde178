// The rules of docs/design/health.md#ttls, one by one.
import { describe, expect, test } from 'vitest';
import { beatInRound, LeaseFixture, leaderWith } from './lease-host.ts';

const acknowledged = expect.objectContaining({ kind: 'acknowledged', failures: [] });

/** Expects the instance to survive `afterMs`, and to be gone `withinMs` later. */
function expectExpiry(env: LeaseFixture, id: string, time: { afterMs: number; withinMs: number }) {
  env.advance(time.afterMs, true);
  expect(env.has(id)).toBe(true);
  env.advance(time.withinMs, true);
  expect(env.has(id)).toBe(false);
}

describe('rule 1: a heartbeat is acknowledged only after a round that began after it arrived (G7)', () => {
  test('there is no response before the round is confirmed', () => {
    const { env, results } = beatInRound();
    expect(env.rounds).toHaveLength(1);
    expect(results).toEqual([]);
    env.decideRounds();
    expect(results).toEqual([acknowledged]);
  });

  test('a round that began before the heartbeat does not count for it', () => {
    const env = leaderWith('a', 'b');
    const first = env.beat('a');
    env.clock.flush();
    const second = env.beat('b');
    env.decideRounds();
    expect(first).toEqual([acknowledged]);
    expect(second).toEqual([]);
    env.confirmRound();
    expect(second).toEqual([acknowledged]);
  });

  test('more calls share each round as the rate rises, down to one round per 100 ms', () => {
    const env = leaderWith('a', 'b');
    const results: ReturnType<typeof env.beat>[] = [];
    const roundsOf = (ms: number): number => {
      const before = env.roundCount;
      for (let passed = 0; passed < ms; passed++) {
        results.push(env.beat(passed % 2 === 0 ? 'a' : 'b'));
        env.clock.flush();
        env.clock.advance(1);
        env.decideRounds();
      }
      return env.roundCount - before;
    };
    // The first 20 calls are few enough for rounds of their own.
    expect(roundsOf(20)).toBe(20);
    expect(roundsOf(80)).toBeLessThan(4);
    expect(roundsOf(1000)).toBe(10);
    env.clock.advance(100);
    env.decideRounds();
    expect(results.flat()).toEqual(results.map(() => acknowledged));
  });

  test.for([20, 25])('%i calls a second are answered immediately', (perSecond) => {
    const env = leaderWith('a');
    for (let call = 0; call < 100; call++) {
      expect(env.confirmedBeat('a')).toEqual([acknowledged]);
      env.clock.advance(1000 / perSecond);
    }
  });

  test('all calls of one iteration share one round', () => {
    const env = leaderWith('a', 'b', 'c');
    const results = ['a', 'b', 'c', 'a'].map((id) => env.beat(id));
    env.clock.flush();
    expect(env.roundCount).toBe(1);
    env.decideRounds();
    expect(results.flat()).toHaveLength(4);
  });

  test('a node that does not lead yet acknowledges none', () => {
    const env = new LeaseFixture();
    env.catalogue.register({ id: 'a' });
    expect(env.beat('a')).toEqual([expect.objectContaining({ code: 'notLeader' })]);
    expect(env.roundCount).toBe(0);
  });

  test('a round without a quorum fails the call with noQuorum', () => {
    const { env, results } = beatInRound();
    env.decideRounds(false);
    expect(results).toEqual([expect.objectContaining({ code: 'noQuorum' })]);
  });

  test('a call whose round never ends fails with noQuorum after 2 s, and is answered once', () => {
    const env = leaderWith('a');
    const results = env.beat('a');
    env.advance(1950);
    expect(results).toEqual([]);
    env.advance(100);
    expect(results).toEqual([expect.objectContaining({ code: 'noQuorum' })]);
    env.decideRounds();
    expect(results).toHaveLength(1);
  });

  test('the deadline counts from the arrival, not from the round', () => {
    const { env, results } = beatInRound();
    env.clock.advance(1000);
    env.decideRounds();
    expect(results).toEqual([acknowledged]);
    env.advance(1900);
    expect(env.rounds).toHaveLength(0);
    env.advance(300, true);
    expect(env.has('a')).toBe(false);
  });
});

describe('rule 2: an expiry needs a leadership confirmed after the deadline', () => {
  test('nothing is proposed before a round that began after the deadline is confirmed', () => {
    const env = leaderWith('a');
    env.advance(2950);
    expect(env.roundCount).toBe(0);
    env.advance(100);
    expect(env.roundCount).toBe(1);
    expect(env.proposals).toEqual([]);
    env.decideRounds();
    expect(env.proposals.map(({ body }) => body.items)).toEqual([
      [{ namespace: 'default', instanceId: 'a', generation: 1 }],
    ]);
  });

  test('an unconfirmed leadership expires nothing, and retries', () => {
    const env = leaderWith('a');
    env.advance(3100);
    env.decideRounds(false);
    expect(env.proposals).toEqual([]);
    env.advance(100);
    env.decideRounds();
    expect(env.proposals).toHaveLength(1);
  });

  test('an unproposed expiry is dropped when the leadership ends', () => {
    const env = leaderWith('a');
    env.advance(3100);
    env.leases.stepDown();
    env.decideRounds();
    env.advance(5000, true);
    expect(env.has('a')).toBe(true);
    expect(env.leases.size).toBe(0);
  });

  test('a heartbeat during the round saves the instance (G7)', () => {
    const env = leaderWith('a');
    env.advance(3100);
    expect(env.confirmedBeat('a')).toEqual([acknowledged]);
    expect(env.proposals).toEqual([]);
    expectExpiry(env, 'a', { afterMs: 2900, withinMs: 400 });
  });

  test('a silent instance expires within TTL + 1 s + 1% (G8), a live one stays', () => {
    const env = leaderWith('silent', 'beating');
    for (let second = 0; second < 3; second++) {
      env.beat('beating');
      env.advance(990, true);
    }
    expect(env.has('silent')).toBe(true);
    env.advance(230, true);
    expect(env.has('silent')).toBe(false);
    expect(env.has('beating')).toBe(true);
  });

  test('3500 overdue leases expire in entries of at most 1000', () => {
    const env = new LeaseFixture();
    for (let batch = 0; batch < 7; batch++) {
      const ids = Array.from({ length: 500 }, (_, at) => ({ id: `i${batch}-${at}`, ttlMs: 2000 }));
      env.catalogue.register(...ids);
    }
    env.lead();
    env.advance(2100);
    env.decideRounds();
    expect(env.proposals.map(({ body }) => body.items.length)).toEqual([1000, 1000, 1000, 500]);
    env.applyProposals();
    expect(env.catalogue.registry.instanceCount).toBe(0);
    expect(env.leases.size).toBe(0);
  });

  test('a lease beyond the horizon of the wheel expires on time', () => {
    const env = leaderWith({ id: 'long', ttlMs: 250_000 });
    expectExpiry(env, 'long', { afterMs: 249_900, withinMs: 300 });
  });
});

/** `a` is overdue and its expiry is proposed. `b` sent a heartbeat in time. */
function expiring(): LeaseFixture {
  const env = leaderWith('a', 'b');
  env.beat('b');
  env.advance(1000, true);
  env.beat('b');
  env.advance(2100);
  env.decideRounds();
  expect(env.proposals).toHaveLength(1);
  return env;
}

describe('rule 3: a heartbeat that meets a proposed expiry waits for its outcome', () => {
  test('it answers unknown when the instance was expired', () => {
    const env = expiring();
    const results = env.confirmedBeat('b', 'a');
    expect(results).toEqual([]);
    env.applyProposals();
    expect(results).toEqual([
      expect.objectContaining({ failures: [{ position: 1, reason: 'unknown' }] }),
    ]);
  });

  test('it is acknowledged when the expiry was lost, and the lease runs from its arrival', () => {
    const env = expiring();
    const results = env.confirmedBeat('a');
    for (const proposal of env.proposals.splice(0)) proposal.lose();
    expect(results).toEqual([acknowledged]);
    env.advance(2900, true);
    expect(env.has('a')).toBe(true);
  });

  test('a lost expiry of a silent instance is confirmed and proposed again', () => {
    const env = expiring();
    for (const proposal of env.proposals.splice(0)) proposal.lose();
    env.advance(100, true);
    expect(env.has('a')).toBe(false);
  });

  test('calls without the expiring instance do not wait', () => {
    const env = expiring();
    expect(env.confirmedBeat('b')).toEqual([acknowledged]);
  });

  test('an unchanged registration is not acknowledged while its expiry is proposed', () => {
    const env = expiring();
    expect(env.leases.renew('default', 'a')).toBe(false);
    expect(env.leases.renew('default', 'b')).toBe(true);
  });

  test('a registration that precedes the expiry in the log survives it (G10)', () => {
    const env = expiring();
    env.publish(env.catalogue.register({ id: 'a', ttlMs: 3000, port: 81 }));
    env.applyProposals();
    expect(env.has('a')).toBe(true);
    expect(env.confirmedBeat('a')).toEqual([acknowledged]);
  });
});

describe('rule 4: a new leader grants every lease a full TTL (G9)', () => {
  test('heartbeats missed before the election cause no expiry', () => {
    const env = leaderWith('a');
    env.advance(2900, true);
    env.leases.stepDown();
    env.clock.advance(60_000);
    env.lead();
    expectExpiry(env, 'a', { afterMs: 2900, withinMs: 300 });
  });

  test('the TTL starts only once clients can connect to the leader', () => {
    const env = leaderWith('a', 'forwarded');
    env.isListening = false;
    env.lead();
    const results = env.beat('forwarded');
    env.advance(10_000, true);
    expect(results).toEqual([acknowledged]);
    env.isListening = true;
    env.advance(2900, true);
    expect([env.has('a'), env.has('forwarded')]).toEqual([true, true]);
    env.advance(400, true);
    expect([env.has('a'), env.has('forwarded')]).toEqual([false, false]);
  });

  test('calls in flight at the end of a leadership fail with notLeader, once', () => {
    const env = leaderWith('a');
    const inRound = env.beat('a');
    env.clock.flush();
    const arriving = env.beat('a');
    env.leases.stepDown();
    env.confirmRound();
    const failed = [expect.objectContaining({ code: 'notLeader' })];
    expect([inRound, arriving, env.beat('a')]).toEqual([failed, failed, failed]);
    expect(env.leases.leading).toBe(false);
  });
});

describe('rule 5: a pause of the node shifts every deadline (G9)', () => {
  test('a pause causes no expiry, and delays every expiry by its length', () => {
    const env = leaderWith('a');
    env.advance(2900, true);
    env.clock.advance(60_000);
    env.leases.pause(60_000);
    env.leases.tick(env.clock.now());
    env.clock.flush();
    expect(env.roundCount).toBe(0);
    expectExpiry(env, 'a', { afterMs: 50, withinMs: 300 });
  });

  test('a heartbeat handled before the pause is noticed renews for one TTL, not for the pause as well (G8)', () => {
    const env = leaderWith('a');
    env.advance(100, true);
    env.clock.advance(60_000);
    const results = env.beat('a');
    env.leases.pause(60_000);
    env.leases.tick(env.clock.now());
    env.confirmRound();
    expect(results).toEqual([acknowledged]);
    expectExpiry(env, 'a', { afterMs: 2900, withinMs: 500 });
  });

  test('a heartbeat read late from the backlog of a short pause renews for a full TTL (G7)', () => {
    const env = leaderWith('a', 'b');
    env.advance(100, true);
    env.clock.advance(650);
    for (let read = 0; read < 4; read++) {
      env.clock.advance(100);
      env.beat(read === 3 ? 'a' : 'b');
    }
    env.leases.pause(600);
    env.leases.tick(env.clock.now());
    env.confirmRound();
    expectExpiry(env, 'a', { afterMs: 2900, withinMs: 200 });
  });

  test('pending input is read before an overdue lease is expired', () => {
    const env = leaderWith('a');
    env.clock.advance(3050);
    env.leases.tick(env.clock.now());
    // A single-node leader would confirm the round immediately.
    expect(env.roundCount).toBe(0);
    env.beat('a');
    env.confirmRound();
    expect(env.proposals).toEqual([]);
  });
});
