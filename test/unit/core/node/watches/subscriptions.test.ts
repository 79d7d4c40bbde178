// In-process subscriptions: scope, visibility, closing and drain holds.
import { expect, test } from 'vitest';
import type { ServiceScope } from '../../../../../src/core/ports/watch-hub.ts';
import { WatchFixture } from './watch-fixture.ts';

function subscribe({ hub }: WatchFixture, scope: ServiceScope) {
  const ids: string[] = [];
  const subscription = hub.subscribe(scope, {
    changed: ({ instanceId }) => void ids.push(instanceId),
    reset: () => void ids.push('reset'),
  });
  return { ids, subscription };
}

const web = { namespace: 'default', services: ['web'] };

test('reports the visible changes in its scope, including a move out of it', () => {
  const fixture = new WatchFixture();
  const view = { scopes: [{ namespace: 'default', service: 'db' }], key: 'default/db' };
  const named = subscribe(fixture, web);
  const restricted = subscribe(fixture, { namespace: '*', services: [], view });
  const { catalogue } = fixture;
  fixture.publish(catalogue.register({ id: 'a', service: 'web' }, { id: 'b', service: 'db' }));
  fixture.publish(catalogue.register({ id: 'a', service: 'cron' }));
  fixture.publish(catalogue.deregister('b'));
  expect(named.ids).toEqual(['a', 'a']);
  expect(restricted.ids).toEqual(['b', 'b']);
});

test('closing, even twice, leaves other subscriptions to the same scope open', () => {
  const fixture = new WatchFixture();
  const first = subscribe(fixture, web);
  first.subscription.close();
  const [second, third] = [subscribe(fixture, web), subscribe(fixture, web)];
  first.subscription.close();
  second.subscription.close();
  fixture.publish(fixture.catalogue.register({ id: 'a', service: 'web' }));
  expect([first.ids, second.ids, third.ids]).toEqual([[], [], ['a']]);
});

test('a hold outlives its subscription', () => {
  const fixture = new WatchFixture();
  const { subscription } = subscribe(fixture, web);
  const hold = subscription.hold();
  subscription.close();
  expect([...fixture.holders.all()]).toMatchObject([{ selector: web }]);
  hold.release(0);
  expect([...fixture.holders.all()]).toEqual([]);
});

test('a hold advances with the revision until its scope changes', () => {
  const fixture = new WatchFixture();
  const { catalogue, holders } = fixture;
  subscribe(fixture, web).subscription.hold();
  const [holder] = holders.all();
  fixture.publish(catalogue.register({ id: 'b', service: 'db' }));
  expect(holder?.oldestRevisionInUse).toBe(1);
  fixture.publish(catalogue.register({ id: 'a', service: 'web' }));
  fixture.publish(catalogue.deregister('b'));
  expect(holder?.oldestRevisionInUse).toBe(1);
});
