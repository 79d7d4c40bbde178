// Property tests of leases under random schedules, with an independent check of every
// acknowledgement and expiry.
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { forAll } from '../../../../support/properties.ts';
import { beatOf, LeaseFixture } from './lease-host.ts';

const TTL_MS = 2000;
const IDS = ['a', 'b', 'c'] as const;

type Step =
  | { readonly kind: 'pass'; readonly byMs: number }
  | { readonly kind: 'pause'; readonly byMs: number }
  | { readonly kind: 'beat'; readonly ids: readonly string[]; readonly stale: boolean }
  | { readonly kind: 'register'; readonly id: string }
  | { readonly kind: 'deregister'; readonly id: string }
  | { readonly kind: 'turn' }
  | { readonly kind: 'round'; readonly confirmed: boolean }
  | { readonly kind: 'apply' }
  | { readonly kind: 'lose' }
  | { readonly kind: 'newLeader' };

const kind = <K extends Step['kind']>(name: K) => fc.constant(name);
const id = fc.constantFrom(...IDS);
const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 12,
    arbitrary: fc.record({ kind: kind('pass'), byMs: fc.integer({ min: 1, max: 900 }) }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ kind: kind('pause'), byMs: fc.integer({ min: 601, max: 5000 }) }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      kind: kind('beat'),
      ids: fc.subarray([...IDS], { minLength: 1 }),
      stale: fc.boolean(),
    }),
  },
  { weight: 2, arbitrary: fc.record({ kind: kind('register'), id }) },
  { weight: 1, arbitrary: fc.record({ kind: kind('deregister'), id }) },
  { weight: 5, arbitrary: fc.record({ kind: kind('turn') }) },
  {
    weight: 5,
    arbitrary: fc.record({
      kind: kind('round'),
      confirmed: fc.oneof({ weight: 4, arbitrary: fc.constant(true) }, fc.constant(false)),
    }),
  },
  { weight: 5, arbitrary: fc.record({ kind: kind('apply') }) },
  { weight: 1, arbitrary: fc.record({ kind: kind('lose') }) },
  { weight: 1, arbitrary: fc.record({ kind: kind('newLeader') }) },
);

/** Records every heartbeat and checks each acknowledgement and expiry against that record. */
class Audit {
  readonly env = new LeaseFixture();
  /** Time without the node's own pauses. */
  pausedMs = 0;
  /** Per id: the last heartbeat that was, or may yet be, acknowledged. */
  readonly alive = new Map<string, number>();
  expired = 0;
  acknowledged = 0;
  port = 1;

  leaseNow(): number {
    return this.env.clock.now() - this.pausedMs;
  }

  register(instance: string): void {
    this.port++;
    this.env.publish(this.env.catalogue.register({ id: instance, ttlMs: TTL_MS, port: this.port }));
    this.alive.set(instance, this.leaseNow());
  }

  beat(ids: readonly string[], stale: boolean): void {
    const arrivedMs = this.leaseNow();
    const priorRounds = this.env.roundCount;
    const beats = ids.map((instance) => beatOf(instance, stale ? 1 : 0));
    this.env.leases.heartbeat(beats, (outcome) => {
      if (outcome.kind === 'failed') return;
      this.acknowledged++;
      // G7, rule 1: there was a round after the arrival.
      expect(this.env.roundCount).toBeGreaterThan(priorRounds);
      for (const [position, instance] of ids.entries()) {
        if (outcome.failures.some((failure) => failure.position === position)) continue;
        // Rule 3: a removed instance is never acknowledged.
        expect(this.env.has(instance)).toBe(true);
        this.alive.set(instance, Math.max(this.alive.get(instance) ?? 0, arrivedMs));
      }
    });
  }

  /**
   * Applies the oldest proposal. Each item that takes effect must have had no heartbeat for a TTL,
   * with a round begun after that.
   */
  apply(): void {
    const proposal = this.env.proposals.shift();
    const group = proposal?.apply().group;
    for (const { before } of group?.changes ?? []) {
      this.expired++;
      const silentMs = this.leaseNow() - (this.alive.get(before?.instanceId ?? '') ?? 0);
      expect(
        silentMs,
        `${before?.instanceId} had a recent heartbeat (G7, G9)`,
      ).toBeGreaterThanOrEqual(TTL_MS);
    }
  }

  newLeader(): void {
    // The old leader's proposals may still be applied. A new leader grants every lease a full TTL.
    this.env.leases.stepDown();
    for (const proposal of this.env.proposals.splice(0)) {
      this.env.catalogue.apply(proposal.body);
    }
    this.env.rounds = [];
    this.env.lead();
    for (const instance of IDS)
      if (this.env.has(instance)) this.alive.set(instance, this.leaseNow());
  }

  run(move: Step): void {
    const { env } = this;
    switch (move.kind) {
      case 'pass':
        env.clock.advance(move.byMs);
        return env.leases.tick(env.clock.now());
      case 'pause':
        env.clock.advance(move.byMs);
        this.pausedMs += move.byMs;
        env.leases.pause(move.byMs);
        return env.leases.tick(env.clock.now());
      case 'beat':
        return this.beat(move.ids, move.stale);
      case 'register':
        return this.register(move.id);
      case 'deregister':
        env.publish(env.catalogue.deregister(move.id));
        return undefined;
      case 'turn':
        return env.clock.step();
      case 'round':
        return env.rounds.shift()?.(move.confirmed);
      case 'apply':
        return this.apply();
      case 'lose':
        return env.proposals.shift()?.lose();
      case 'newLeader':
        return this.newLeader();
    }
  }
}

test('G7 to G9: on a host that pauses repeatedly, silent instances expire in time and live ones stay', async () => {
  const cycle = fc.record({
    runsMs: fc.integer({ min: 20, max: 300 }),
    stopsMs: fc.integer({ min: 60, max: 600 }),
  });
  await forAll([fc.array(cycle, { minLength: 1, maxLength: 8 })], { numRuns: 300 }, (cycles) => {
    const env = new LeaseFixture();
    env.lead();
    for (const instance of ['silent', 'beating']) {
      env.publish(env.catalogue.register({ id: instance, ttlMs: TTL_MS, port: 1 }));
    }
    const startMs = env.clock.now();
    let beatAtMs = startMs;
    const awake = (): void => {
      // Sent during the pause, or just now.
      if (env.clock.now() >= beatAtMs + TTL_MS / 3) {
        env.beat('beating');
        beatAtMs = env.clock.now();
      }
    };
    for (let at = 0; env.clock.now() < startMs + 3 * TTL_MS; at++) {
      const { runsMs, stopsMs } = cycles[at % cycles.length] ?? { runsMs: 20, stopsMs: 60 };
      for (let ranMs = 0; ranMs < runsMs; ranMs += 10) {
        awake();
        env.clock.advance(10);
        env.leases.tick(env.clock.now());
        env.confirmRound();
        env.applyProposals();
        const silentMs = env.clock.now() - startMs;
        expect(env.has('beating')).toBe(true);
        if (silentMs < TTL_MS) expect(env.has('silent')).toBe(true);
        if (silentMs > TTL_MS * 1.01 + 1000) expect(env.has('silent')).toBe(false);
      }
      env.clock.advance(stopsMs);
      awake();
      env.leases.pause(stopsMs);
      env.leases.tick(env.clock.now());
    }
  });
});

test('G7, G9: under any schedule nothing expires within a TTL of an acknowledged heartbeat; G8: silent instances expire in time', async () => {
  let expired = 0;
  let acknowledged = 0;
  await forAll([fc.array(step, { minLength: 60, maxLength: 160 })], { numRuns: 1500 }, (steps) => {
    const audit = new Audit();
    audit.env.lead();
    for (const instance of IDS) audit.register(instance);
    for (const move of steps) audit.run(move);
    expired += audit.expired;
    acknowledged += audit.acknowledged;

    // With a quorum and no heartbeats, every instance expires by TTL + 1 s + 1% and all tables
    // are empty.
    audit.env.clock.flush();
    audit.env.decideRounds();
    audit.env.applyProposals();
    audit.env.advance(TTL_MS + 1000 + TTL_MS / 100, true);
    expect(audit.env.catalogue.registry.instanceCount).toBe(0);
    expect(audit.env.leases.size).toBe(0);
  });
  // The schedules must cover the interesting cases.
  expect(expired).toBeGreaterThan(200);
  expect(acknowledged).toBeGreaterThan(500);
});
