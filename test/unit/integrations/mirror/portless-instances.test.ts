// An instance with an origin may have port 0. Clients that need an address skip it.
import { expect, test } from 'vitest';
import { createRegistryApi, Rollcall } from '../../../../src/client/index.ts';
import { clientFor } from '../../../support/client-for.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { record, startMirror, startSite } from './mirror-fixture.ts';

const west = disposeAfterAll(await startSite());
await west.put(
  record('a', { port: 0, ports: { admin: 9000 }, origin: { source: 'consul' } }),
  record('b', { host: 'shop_payment_2' }),
);

test('the SDK skips the instance and its copies, unless a named port is selected', async () => {
  const definition = { name: 'alias', selector: { services: ['payment'] } };
  await west.client.definitions.put({ definition });
  const api = createRegistryApi(clientFor([west.address]));
  await using client = new Rollcall({ api, namespace: 'default', logger: undefined });
  const views = [
    client.service('payment'),
    client.service('alias'),
    client.service('payment', { port: 'admin' }),
  ];
  await Promise.all(views.map((view) => view.ready()));
  expect(views.map(({ instances }) => instances.map(({ id }) => id))).toEqual([
    ['b'],
    ['b@alias'],
    ['a'],
  ]);
  expect(views[0]?.explain()).toBe('2 registered: 1 without a port');
});

test('a mirror skips the instance, and copies the others', async () => {
  await using east = await startSite();
  await using mirror = startMirror(west, east);
  await east.shows('west:b HEALTHY');
  await mirror.logs('skipped default/a: it has no port');
});
