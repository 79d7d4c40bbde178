// The hub after a snapshot install, when the changes in between are unknown.
import { describe, expect, test } from 'vitest';
import { ListCache } from '../../../../../src/api/handlers/list-cache.ts';
import { createCatalogue, selector } from '../catalogue.ts';
import { arrayOf, at, Watcher, viewOf, WatchFixture } from './watch-fixture.ts';

/** The stored records and metadata of a registry with these instances. */
function contentWith(count: number) {
  const catalogue = createCatalogue();
  const { registry } = catalogue;
  for (let i = 0; i < count; i++) catalogue.register({ id: `new-${i}` });
  return { records: registry.takeDirty(), meta: registry.meta() };
}
describe('a snapshot install', () => {
  test('is handled by current, lagging, blocked and waiting watchers (G5, G11)', () => {
    const env = new WatchFixture();
    const token = ((): string => {
      const ahead = new WatchFixture();
      const watcher = ahead.watch();
      for (let i = 0; i < 8; i++) ahead.publish(ahead.catalogue.register({ id: `a-${i}` }));
      ahead.clock.flush();
      return watcher.last?.resumeToken ?? '';
    })();
    env.publish(env.catalogue.register({ id: 'old' }));
    const current = env.watch();
    const blocked = env.watch({}, '', new Watcher(1));
    const waiting = env.watch({}, token);
    env.publish(env.catalogue.register({ id: 'old-too' }));
    env.install(contentWith(5));
    env.clock.flush();
    const expected = viewOf(env.registry, selector());
    expect(current.state).toEqual(expected);
    expect(current.last).toMatchObject({ revision: 5, reset: true, more: false });
    expect(blocked.received).toHaveLength(1);
    blocked.drain(10);
    env.clock.flush();
    expect(blocked.state).toEqual(expected);
    expect(waiting.received, 'its token is newer than this node').toEqual([]);
    env.install(contentWith(8));
    env.publish(env.catalogue.register({ id: 'next' }));
    env.clock.flush();
    expect(waiting.received.map(({ revision, reset }) => [revision, reset])).toEqual([[9, false]]);
  });

  test('discards the earlier history, cached lists and cached messages', () => {
    const env = new WatchFixture();
    for (let i = 0; i < 3; i++) env.publish(env.catalogue.register({ id: `a-${i}` }));
    expect(arrayOf(env.hub.changesAbove(at(1)))).toHaveLength(2);
    expect(arrayOf(env.hub.changesAbove(at(3)))).toEqual([]);
    env.install(contentWith(6));
    expect(env.hub.changesAbove(at(1))).toBeUndefined();
    expect(env.hub.changesAbove(at(3))).toBeUndefined();
    expect(arrayOf(env.hub.changesAbove(at(6)))).toEqual([]);
  });

  test('invalidates cached lists', () => {
    const env = new WatchFixture();
    env.publish(env.catalogue.register({ id: 'old' }));
    const cache = new ListCache(env.hub, 100_000);
    const page = { items: Buffer.from('old'), allUnhealthy: false };
    cache.beginBuild('key', at(1), { namespace: 'default', services: ['s0'] })(page);
    expect(cache.get('key', at(1))).toBe(page);
    env.install(contentWith(2));
    expect(cache.get('key', env.registry.revision)).toBeUndefined();
  });

  test('that changes nothing does not affect watchers', () => {
    const env = new WatchFixture();
    for (let i = 0; i < 3; i++) env.publish(env.catalogue.register({ id: `new-${i}` }));
    const watcher = env.watch();
    env.install(contentWith(3));
    env.clock.flush();
    expect(watcher.received).toHaveLength(1);
    expect(arrayOf(env.hub.changesAbove(at(1)))).toHaveLength(2);
  });
});
