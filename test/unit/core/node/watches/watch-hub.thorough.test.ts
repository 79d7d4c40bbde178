// The watch hub as watchers see it: which messages they get, when, and at what cost.
import { describe, expect, test } from 'vitest';
import { RegistryError } from '../../../../../src/shared/model/protocol/registry-error.ts';
import { selectAll } from '../../../../../src/core/registry/index.ts';
import { Watcher, WatchFixture } from './watch-fixture.ts';

const ids = (count: number, prefix = 'i') =>
  Array.from({ length: count }, (_, nth) => ({ id: `${prefix}${String(nth).padStart(4, '0')}` }));

describe('a watcher that keeps up', () => {
  test('gets the state first, then one message per matching revision, in order (G5)', () => {
    const env = new WatchFixture();
    const { catalogue } = env;
    env.publish(catalogue.register({ id: 'a' }, { id: 'b', service: 's1' }));
    const watcher = env.watch({ services: ['s0'] });
    const matching: number[] = [];
    for (let port = 1; port <= 60; port++) {
      const service = port % 3 === 0 ? 's1' : 's0';
      const applied = catalogue.register({ id: `${service}-x`, service, port });
      if (service === 's0') matching.push(applied.group?.revision ?? 0);
      env.publish(applied);
      if (port % 7 === 0) env.clock.flush();
    }
    env.clock.flush();
    const [first, ...rest] = watcher.received;
    expect(first).toMatchObject({ revision: 1, reset: true, more: false });
    expect(first?.changes.map(({ id }) => id)).toEqual(['a']);
    expect(rest.map(({ revision }) => revision)).toEqual(matching);
    expect(rest.every(({ reset, more, changes }) => !reset && !more && changes.length === 1)).toBe(
      true,
    );
  });

  test('gets a reset of an empty state too', () => {
    const env = new WatchFixture();
    expect(env.watch().received).toMatchObject([
      { revision: 0, reset: true, more: false, changes: [] },
    ]);
  });

  test('gets all changes of one revision in one message', () => {
    const env = new WatchFixture();
    const watcher = env.watch();
    env.publish(env.catalogue.register(...ids(500)));
    env.clock.flush();
    expect(watcher.received).toHaveLength(2);
    expect(watcher.last?.changes).toHaveLength(500);
  });

  test('does not run inside the apply loop', () => {
    const env = new WatchFixture();
    const watcher = env.watch();
    env.publish(env.catalogue.register({ id: 'a' }));
    expect(watcher.received).toHaveLength(1);
    env.clock.step();
    expect(watcher.received).toHaveLength(2);
  });
});

describe('encode once', () => {
  test('100 watchers of one selector share one change, one message and one buffer', () => {
    const env = new WatchFixture();
    const watchers = Array.from({ length: 100 }, () => env.watch({ services: ['s0'] }));
    env.format.changes = 0;
    env.format.messages = 0;
    env.publish(env.catalogue.register({ id: 'a' }));
    env.clock.flush();
    expect([env.format.changes, env.format.messages]).toEqual([1, 1]);
    expect(new Set(watchers.map(({ raw }) => raw.at(-1))).size).toBe(1);
  });

  test('a change is shared between selectors, a message is not', () => {
    const env = new WatchFixture();
    for (const services of [['s0'], ['s0', 's1'], []]) env.watch({ services });
    env.format.changes = 0;
    env.format.messages = 0;
    env.publish(env.catalogue.register({ id: 'a' }));
    env.clock.flush();
    expect([env.format.changes, env.format.messages]).toEqual([1, 3]);
  });

  test('a change that does not match a selector costs it nothing', () => {
    const env = new WatchFixture();
    env.publish(env.catalogue.register({ id: 'a' }));
    env.publish(env.catalogue.setMaintenance('a', true));
    const watcher = env.watch({ healthyOnly: true });
    env.format.messages = 0;
    env.publish(env.catalogue.setLifecycle('a', 'starting'));
    expect(env.clock.deferredCount).toBe(0);
    expect([watcher.received.length, env.format.messages]).toEqual([1, 0]);
  });
});

describe('a watcher that lags (G17)', () => {
  test('holds no queue, and then gets the latest state of each instance once', () => {
    const env = new WatchFixture({ ringChanges: 100_000 });
    const watcher = env.watch({}, '', new Watcher(1));
    env.format.messages = 0;
    for (let port = 1; port <= 3000; port++) {
      env.publish(env.catalogue.register({ id: `i${port % 10}`, port: (port % 60_000) + 1 }));
      if (port % 100 === 0) env.clock.flush();
    }
    expect(watcher.received).toHaveLength(1);
    expect(env.format.messages, 'nothing was even encoded for it').toBe(0);
    env.drain(watcher, 5);
    expect(watcher.received).toHaveLength(2);
    expect(watcher.last).toMatchObject({ revision: 3000, reset: false });
    expect(watcher.last?.changes).toHaveLength(10);
  });

  test('gets one message per revision while within the merge threshold', () => {
    const env = new WatchFixture({ mergeBehind: 20 });
    const watcher = env.watch({}, '', new Watcher(1));
    const writes = (count: number, from: number) => {
      for (let nth = 0; nth < count; nth++) {
        env.publish(env.catalogue.register({ id: 'a', port: from + nth }));
      }
    };
    writes(20, 1);
    env.drain(watcher, 21);
    expect(watcher.received).toHaveLength(21);
    writes(1, 50);
    env.clock.flush();
    writes(21, 100);
    env.drain(watcher, 21);
    expect(watcher.received.map(({ revision }) => revision).slice(-2)).toEqual([21, 42]);
  });

  test('gets an unmerged later burst if it missed nothing while blocked', () => {
    const env = new WatchFixture({ mergeBehind: 20 });
    const watcher = env.watch({}, '', new Watcher(1));
    env.drain(watcher, 1000);
    for (let port = 1; port <= 80; port++) {
      env.publish(env.catalogue.register({ id: 'a', port }));
    }
    env.clock.flush();
    expect(watcher.received).toHaveLength(81);
  });

  test('gets merged messages that end at whole revisions and stay within the limit', () => {
    const env = new WatchFixture({ mergeBehind: 5, messageOutBytes: 4000 });
    const watcher = env.watch({}, '', new Watcher(1));
    for (let nth = 0; nth < 30; nth++) {
      const pair = [`a${nth}`, `b${nth}`].map((id) => ({ id }));
      env.publish(env.catalogue.register(...pair));
    }
    env.drain(watcher, 100);
    const merged = watcher.received.slice(1);
    expect(merged.length).toBeGreaterThan(1);
    expect(merged.length).toBeLessThan(30);
    for (const { bytes, changes } of merged) {
      expect(bytes).toBeLessThanOrEqual(4000);
      expect(changes.length % 2).toBe(0);
    }
  });

  test('gets a new full state once it falls out of the ring', () => {
    const env = new WatchFixture({ ringChanges: 10 });
    const watcher = env.watch({}, '', new Watcher(1));
    for (let port = 1; port <= 12; port++) {
      env.publish(env.catalogue.register({ id: `i${port % 2}`, port }));
    }
    env.drain(watcher, 5);
    expect(watcher.received).toHaveLength(2);
    expect(watcher.last).toMatchObject({ revision: 12, reset: true });
    expect(watcher.last?.changes).toHaveLength(2);
  });

  test('is closed if its sink throws, without affecting the others', () => {
    const env = new WatchFixture();
    const broken = new Watcher();
    broken.write = () => {
      throw new Error('the stream is gone');
    };
    env.watch({}, '', broken);
    const watcher = env.watch();
    env.publish(env.catalogue.register({ id: 'a' }));
    env.clock.flush();
    expect(env.hub.count).toBe(1);
    expect(watcher.received).toHaveLength(2);
  });
});

describe('a state of several parts', () => {
  const messageOutBytes = 2000;

  test('has a large first part and small later ones', () => {
    const env = new WatchFixture();
    env.publish(env.catalogue.register(...ids(2600)));
    const watcher = env.watch();
    env.clock.flush();
    expect(watcher.received.map(({ changes }) => changes.length)).toEqual([2048, 256, 256, 40]);
  });

  test('is pulled as the sink drains, all of one revision, with `more` on all parts but the last', () => {
    const env = new WatchFixture({ messageOutBytes });
    env.publish(env.catalogue.register(...ids(100)));
    const watcher = env.watch({}, '', new Watcher(1));
    expect(watcher.received).toHaveLength(1);
    for (let port = 1; watcher.last?.more === true; port++) {
      env.publish(env.catalogue.register({ id: 'i0050', port }, { id: `new${port}` }));
      env.publish(env.catalogue.deregister(`i00${port + 60}`));
      env.drain(watcher, 1);
    }
    const parts = watcher.received;
    expect(parts.length).toBeGreaterThan(3);
    expect(parts.map(({ revision }) => revision)).toEqual(parts.map(() => 1));
    expect(parts.map(({ reset }) => reset)).toEqual(parts.map((_, nth) => nth === 0));
    expect([...watcher.state.keys()]).toEqual(ids(100).map(({ id }) => `default/s0/${id}`));
    expect([...watcher.state.values()].every((revision) => revision === 1)).toBe(true);
    for (const { bytes } of parts) expect(bytes).toBeLessThanOrEqual(messageOutBytes);
    env.drain(watcher, 1000);
    expect(watcher.last?.revision).toBe(env.registry.revision);
  });

  test('restarts when the ring no longer reaches its revision', () => {
    const env = new WatchFixture({ messageOutBytes, ringChanges: 5 });
    env.publish(env.catalogue.register(...ids(60)));
    const watcher = env.watch({}, '', new Watcher(2));
    for (let port = 1; port <= 8; port++) env.publish(env.catalogue.register({ id: 'x', port }));
    env.drain(watcher, 100);
    expect(watcher.received[2]).toMatchObject({ revision: 9, reset: true, more: true });
    expect(watcher.last).toMatchObject({ revision: 9, reset: false, more: false });
    expect(watcher.state.size).toBe(61);
  });
});

describe('progress marks', () => {
  test('come within 5 s of the last message at one tick per second, with the current revision (G6)', () => {
    const env = new WatchFixture();
    const watchers = Array.from({ length: 40 }, () => env.watch({ services: ['s0'] }));
    env.publish(env.catalogue.register({ id: 'a', service: 's1' }));
    const marksAt: number[] = [];
    for (let second = 1; second <= 5; second++) {
      env.clock.advance(1000);
      env.hub.tick(env.clock.now());
      env.clock.flush();
      marksAt.push(watchers.filter(({ received }) => received.length === 2).length);
    }
    expect(marksAt.slice(0, 2)).toEqual([0, 0]);
    expect(marksAt[4]).toBe(40);
    expect(marksAt[2], 'they are spread').toBeLessThan(40);
    for (const { last } of watchers)
      expect(last).toMatchObject({ revision: 1, changes: [], reset: false });
  });

  test('are not sent while a change is pending or the sink is full', () => {
    const env = new WatchFixture();
    const full = env.watch({}, '', new Watcher(1));
    const pending = env.watch();
    env.publish(env.catalogue.register({ id: 'a' }));
    env.clock.advance(5000);
    env.hub.tick(env.clock.now());
    expect([full.received.length, pending.received.length]).toEqual([1, 1]);
    env.clock.flush();
    expect(pending.last).toMatchObject({ revision: 1, changes: [{ id: 'a' }] });
    expect([full.received.length, pending.received.length]).toEqual([1, 2]);
  });

  test('on request, come at the start, at an interval, and when the node becomes stale (G24)', () => {
    const env = new WatchFixture();
    const resumeToken = env.watch().last?.resumeToken ?? '';
    env.hub.tick(env.clock.now());
    const sink = new Watcher();
    const options = { selector: selectAll('default'), format: env.format, acknowledges: false };
    env.hub.open({ ...options, resumeToken, sink, progressMs: 2000 });
    const agesAfter = (ms: number): readonly number[] => {
      env.clock.advance(ms);
      if (ms > 0) env.hub.tick(env.clock.now());
      env.clock.flush();
      return sink.received.map(({ ageMs }) => ageMs);
    };
    expect(agesAfter(0)).toEqual([250]);
    expect(agesAfter(1999)).toEqual([250]);
    expect(agesAfter(1)).toEqual([250, 250]);
    env.freshness.ageMs = 3001;
    expect(agesAfter(1)).toEqual([250, 250, 3250]);
    expect(agesAfter(1)).toHaveLength(3);
  });
});

test('a change that is sent again later states the age at that time (G24)', () => {
  const env = new WatchFixture();
  const first = env.watch();
  const resumeToken = first.last?.resumeToken ?? '';
  env.publish(env.catalogue.register({ id: 'a' }));
  env.clock.flush();
  env.freshness.ageMs = 60_000;
  expect(first.last).toMatchObject({ revision: 1, ageMs: 250 });
  expect(env.watch({}, resumeToken).last).toMatchObject({ revision: 1, ageMs: 60_000 });
});

describe('the projection of a change onto a selector', () => {
  test('leaving and returning is REMOVE and PUT, with the reason', () => {
    const env = new WatchFixture();
    const { catalogue } = env;
    env.publish(catalogue.register({ id: 'a' }));
    const watcher = env.watch({ services: ['s0'], healthyOnly: true });
    env.publish(
      catalogue.setMaintenance('a', true),
      catalogue.setMaintenance('a', false),
      catalogue.register({ id: 'a', service: 's1' }),
      catalogue.register({ id: 'a', service: 's0' }),
      catalogue.deregister('a', 'going home'),
    );
    env.clock.flush();
    expect(watcher.received.slice(1).map(({ changes }) => changes)).toMatchObject([
      [{ kind: 'remove', id: 'a', reason: 'no_longer_matches' }],
      [{ kind: 'put', id: 'a' }],
      [{ kind: 'remove', service: 's0', id: 'a', reason: 'moved' }],
      [{ kind: 'put', service: 's0', id: 'a' }],
      [{ kind: 'remove', id: 'a', reason: 'going home' }],
    ]);
  });

  test('a move inside the selection is a removal, then a put, in one message', () => {
    const env = new WatchFixture();
    env.publish(env.catalogue.register({ id: 'a' }));
    const watcher = env.watch({ services: ['s0', 's1'] });
    env.publish(env.catalogue.register({ id: 'a', service: 's1' }));
    env.clock.flush();
    expect(watcher.last?.changes).toMatchObject([
      { kind: 'remove', service: 's0', reason: 'moved' },
      { kind: 'put', service: 's1' },
    ]);
  });
});

describe('the watch lifecycle', () => {
  test('a limit of 10 accepts 10 watches, rejects the 11th naming the limit, and frees closed ones (G17)', () => {
    const env = new WatchFixture({ maxWatches: 10 });
    const watchers = Array.from({ length: 10 }, () => env.watch());
    const rejected = expect.objectContaining({
      code: 'resourceExhausted',
      message: expect.stringContaining('too many watches on this node, limit 10'),
      retryAfterMs: expect.any(Number),
    });
    expect(() => env.open()).toThrow(rejected);
    watchers[0]?.cursor?.close();
    expect(env.hub.count).toBe(9);
    env.watch();
    expect(env.hub.count).toBe(10);
  });

  test('a closed watcher gets nothing more', () => {
    const env = new WatchFixture();
    const watcher = env.watch();
    env.publish(env.catalogue.register({ id: 'a' }));
    watcher.cursor?.close();
    watcher.cursor?.close();
    env.clock.flush();
    env.clock.advance(10_000);
    env.hub.tick(env.clock.now());
    env.clock.flush();
    expect(watcher.received).toHaveLength(1);
  });

  test('ending the hub ends every stream once and rejects new ones', () => {
    const env = new WatchFixture();
    const watchers = [env.watch(), env.watch({ services: ['s0'] })];
    const error = new RegistryError('shuttingDown', 'this node is stopping');
    env.publish(env.catalogue.register({ id: 'a' }));
    env.hub.endAll(error);
    env.clock.flush();
    expect(watchers.map(({ ended }) => ended)).toEqual([error, error]);
    expect(env.hub.count).toBe(0);
    expect(() => env.open()).toThrow(error);
  });
});

test('the watches of one connection send their progress notifications together', () => {
  const env = new WatchFixture();
  const options = { selector: selectAll('default'), format: env.format, acknowledges: false };
  const shared = {};
  const sinks = [shared, shared, {}].map((connection) => {
    const sink = new Watcher();
    env.hub.open({ ...options, resumeToken: '', sink, connection });
    env.clock.flush();
    env.clock.advance(1000);
    return sink;
  });
  env.hub.tick(env.clock.now());
  env.clock.flush();
  expect(sinks.map(({ received }) => received.length)).toEqual([2, 2, 1]);
});

test('a lagging watcher gets each of its changes, beyond those that its group remembers', () => {
  const env = new WatchFixture();
  const watcher = env.watch({ services: ['s0'] });
  for (let at = 1; at <= 300; at++)
    env.publish(env.catalogue.register({ id: `i${at}`, service: `s${at % 3}` }));
  env.clock.flush();
  expect(watcher.received.map(({ revision }) => revision)).toEqual(
    Array.from({ length: 101 }, (_, at) => 3 * at),
  );
});
