// A new leader of a large registry grants leases in slices, and follows the lease rules meanwhile.
import { expect, test } from 'vitest';
import { LeaseFixture } from './lease-host.ts';

const COUNT = 30_000;

function newLeader(): LeaseFixture {
  const env = new LeaseFixture();
  const ids = Array.from({ length: COUNT }, (_, index) => `i${index}`);
  env.catalogue.register(...ids.map((id) => ({ id, ttlMs: 3000 })));
  env.lead();
  return env;
}

test('leases are granted over several loop iterations', () => {
  const env = newLeader();
  expect(env.leases.size).toBeLessThan(COUNT / 2);
  env.clock.flush();
  expect(env.leases.size).toBe(COUNT);
});

test('an instance that has no lease yet can send a heartbeat, change and leave (G7, G8)', () => {
  const env = newLeader();
  const [beating, changed, removed] = ['i29999', 'i29998', 'i29997'];
  const results = env.beat(beating);
  env.publish(env.catalogue.setLifecycle(changed, 'draining'));
  env.publish(env.catalogue.deregister(removed));
  env.confirmRound();
  expect(results).toMatchObject([{ kind: 'acknowledged', failures: [] }]);
  expect(env.leases.size).toBe(COUNT - 1);
  env.advance(2900, true);
  expect([env.has(beating), env.has(changed)]).toEqual([true, true]);
  env.advance(1100, true);
  expect(env.catalogue.registry.instanceCount).toBe(0);
});

test('granting ends with the leadership', () => {
  const env = newLeader();
  env.leases.stepDown();
  env.lead();
  env.clock.step();
  env.leases.stepDown();
  env.clock.flush();
  expect(env.leases.size).toBe(0);
  env.lead();
  env.clock.flush();
  expect(env.leases.size).toBe(COUNT);
});
