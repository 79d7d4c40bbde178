// Queries and watches that run in steps show one revision, whatever is written between the steps.
import { expect, test } from 'vitest';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import { seededRandom } from '../../../../../src/shared/lib/random.ts';
import { runSteps, type Steps } from '../../../../../src/shared/scheduling/time-slicing.ts';
import type { Selector } from '../../../../../src/core/registry/index.ts';
import { itemOf } from '../../registry/fixtures.ts';
import { selector } from '../catalogue.ts';
import { Watcher, viewOf, WatchFixture } from './watch-fixture.ts';

const UNLIMITED = { count: 100_000, bytes: Infinity };

/** A large service and many small ones in two namespaces, and random writes to them. */
function busyEnv(seed: number, instances = 1500) {
  const env = new WatchFixture({ ringChanges: 100_000 });
  const random = seededRandom(seed);
  const item = (index: number) =>
    itemOf({
      namespace: index % 7 === 0 ? 'other' : 'default',
      instanceId: `i${index}`,
      serviceName: random.next() < 0.5 ? 'large' : `s${random.integer(0, 300)}`,
      tags: [`t${random.integer(0, 3)}`, `u${random.integer(0, 2000)}`],
      lifecycle: random.next() < 0.8 ? 'serving' : 'draining',
    });
  const register = (indexes: Iterable<number>): void =>
    env.publish(env.catalogue.apply({ kind: 'registerBatch', items: [...indexes].map(item) }));
  register(Array.from({ length: instances }, (_, index) => index));
  const write = (): void => {
    register(new Set(Array.from({ length: 40 }, () => random.integer(0, instances + 200))));
    for (let n = 0; n < 10; n++) {
      env.publish(env.catalogue.deregister(`i${random.integer(0, instances)}`));
    }
  };
  /** Writes after every step. */
  const interleaved = <T>(steps: Steps<T>): { readonly value: T; readonly steps: number } => {
    for (let count = 1; ; count++) {
      const step = steps.next();
      if (step.done === true) return { value: step.value, steps: count };
      write();
    }
  };
  const pin = (scope: Selector) =>
    env.registry.at(defined(env.hub.pin(env.registry.revision, scope), 'the pin'));
  return { env, write, interleaved, pin };
}

test.for<Partial<Selector>>([
  { namespace: '*' },
  { services: ['large'] },
  { namespace: '*', tags: ['t1'], healthyOnly: true },
  { namespace: '*', tags: ['absent'] },
])('a list of %o is that of its first step', (parts) => {
  const { env, interleaved, pin } = busyEnv(1);
  const scope = selector(parts);
  const expected = env.registry.list(scope, undefined, UNLIMITED);
  const { value, steps } = interleaved(pin(scope).list(scope, undefined, UNLIMITED));
  expect(steps).toBeGreaterThan(2);
  expect(value).toEqual(expected);
});

test.for([1, 2, 3])('service summaries are those of the first step, seed %i', (seed) => {
  // Tags are counted lazily, so the expected value comes from an identical registry.
  const twin = busyEnv(seed);
  const { env, interleaved, pin } = busyEnv(seed);
  const queries = pin(selector({ namespace: '*' }));
  const { value, steps } = interleaved(queries.services('*', undefined, 1000));
  expect(steps).toBeGreaterThan(5);
  expect(value).toEqual(twin.env.registry.services('*', undefined, 1000));
  for (let step = 1; step < steps; step++) twin.write();
  expect(env.registry.services('*', undefined, 1000)).toEqual(
    twin.env.registry.services('*', undefined, 1000),
  );
});

test('later pages extend the overlay of the first instead of building their own', () => {
  const { env, write } = busyEnv(1);
  const scope = selector({ services: ['large'] });
  const { revision } = env.registry;
  const overlay = () => runSteps(defined(env.hub.pin(revision, scope), 'the pin').undoOverlay());
  write();
  const first = overlay();
  const size = first?.size ?? 0;
  write();
  expect(overlay()).toBe(first);
  expect(first?.size).toBeGreaterThan(size);
});

test('a query whose revision leaves the ring fails as retryable', () => {
  const env = new WatchFixture({ ringChanges: 2 });
  const pinned = defined(env.hub.pin(env.registry.revision, selector()), 'the pin');
  for (const id of ['a', 'b', 'c']) env.publish(env.catalogue.register({ id }));
  expect(() => runSteps(pinned.undoOverlay())).toThrow(expect.objectContaining({ code: 'behind' }));
});

test('a watch gets a large state over several loop iterations, then every change', () => {
  const { env, write } = busyEnv(1, 20_000);
  const parts = { namespace: '*', tags: ['u7'] };
  const { revision } = env.registry;
  const watcher = env.open(parts, '', new Watcher(), true);
  env.clock.step();
  expect(watcher.received).toEqual([]);
  // A drain that starts now must wait for the watcher, which is about to get this revision.
  expect([...env.holders.all()].map(({ oldestRevisionInUse }) => oldestRevisionInUse)).toEqual([
    revision,
  ]);
  for (let round = 0; round < 5; round++) {
    write();
    env.clock.step();
  }
  env.clock.flush();
  expect(watcher.received[0]).toMatchObject({ revision, reset: true, more: false });
  expect(watcher.state).toEqual(viewOf(env.registry, selector(parts)));
});

test('a watch that resumes far back skips unrelated changes over several loop iterations', () => {
  const env = new WatchFixture({ ringChanges: 200_000 });
  const parts = { services: ['quiet'] };
  const first = env.watch(parts);
  const token = first.last?.resumeToken;
  // While a selector has a watcher, the hub remembers its matches and need not search.
  first.cursor?.close();
  const batch = Array.from({ length: 1000 }, (_, index) => `i${index}`);
  for (let port = 1; port <= 100; port++) {
    env.publish(env.catalogue.register(...batch.map((id) => ({ id, port }))));
  }
  env.publish(env.catalogue.register({ id: 'q', service: 'quiet' }));
  env.clock.flush();
  let reads = 0;
  // Time advances only when it is read, so each step of the watcher takes a millisecond.
  env.clock.now = () => reads++;
  const watcher = env.open(parts, token);
  env.clock.step();
  expect(watcher.received).toEqual([]);
  env.clock.flush();
  expect(watcher.last?.changes.map(({ id }) => id)).toEqual(['q']);
});
