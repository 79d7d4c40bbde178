// Callers and drain blockers across a cluster: merging, pagination, limits and missing members.
import { afterEach, beforeEach, expect, test } from 'vitest';
import {
  type CallersQuery,
  clientKey,
  keyedClient,
  rowKey,
} from '../../../../../src/core/ports/callers.ts';
import { deregister } from '../../registry/fixtures.ts';
import { MemoryCluster } from '../../../../support/memory-cluster.ts';
import { WatchClient } from '../drains/watch-client.ts';

const ALL = { namespace: '*', service: '*' };
const QUERY = { ...ALL, caller: '', mayOperate: [ALL], mayRead: [ALL], after: '', limit: 1000 };

let cluster: MemoryCluster;
let service: string;
beforeEach(async () => {
  cluster = await MemoryCluster.elected();
  await cluster.register('n1', 'pay-1');
  await cluster.waitForSync();
  service = cluster.node('n1').registry.get('default', 'pay-1')?.serviceName ?? '';
});
afterEach(() => cluster.stop());

const client = (name: string, address = '10.9.0.1') =>
  keyedClient({ name, principal: '', address, api: 'watch', software: '' });

const list = (at: string, query: Partial<CallersQuery> = {}) =>
  cluster.finish(cluster.node(at).callers.list({ ...QUERY, ...query }));

async function watch(at: string, name: string): Promise<WatchClient> {
  const watcher = new WatchClient(cluster.node(at), {
    owner: () => ({ name, isAnonymous: true }),
    client: () => client(name),
    peer: () => '10.9.0.1:5',
    scopes: () => [{ namespace: 'default', service }],
  });
  await cluster.clock.settle();
  watcher.acknowledge();
  return watcher;
}

async function withdraw(): Promise<() => Promise<readonly string[]>> {
  const { revision } = await cluster.finish(cluster.write('n1', deregister('pay-1')));
  await cluster.clock.advance(3000);
  const target = { namespace: 'default', instanceId: 'pay-1', revision };
  return () =>
    cluster.finish(cluster.node('n1').callers.blockers(target, cluster.clock.now() + 500));
}

test('a drain names only the watchers that it waits for, on any node', async () => {
  await cluster.register('n1', 'pay-2');
  const [quick, frozen] = [await watch('n2', 'quick'), await watch('n3', 'frozen')];
  const blockers = await withdraw();
  quick.acknowledge();
  expect(await blockers()).toEqual(['watcher "frozen" at 10.9.0.1:5 is 3 s behind']);
  const { rows } = await list('n2');
  expect(rows.map(({ behindMs }) => Math.round(behindMs / 1000))).toEqual([3, 0]);
  frozen.vanish();
  expect(await blockers()).toEqual(['watcher "frozen" at 10.9.0.1:5 has just disconnected']);
  await cluster.crash('n3');
  expect(await blockers()).toEqual(['node n3 did not respond']);
});

test('a drain names at most five', async () => {
  for (const at of cluster.ids) for (const name of 'abc') await watch(at, at + name);
  expect(await (await withdraw())()).toHaveLength(5);
});

test('a watcher that moves has one row, which every node returns', async () => {
  (await watch('n1', 'shop')).moveTo(cluster.node('n2'));
  cluster.node('n1').lookups.record(client('shop'), 'default', service);
  await watch('n3', 'shop');
  for (const at of cluster.ids)
    expect((await list(at)).rows).toMatchObject([{ name: 'shop', streams: 2, idleMs: 0 }]);
});

test('without a quorum, the result is partial', async () => {
  await watch('n1', 'shop');
  for (const id of ['n2', 'n3']) await cluster.crash(id);
  expect(await list('n1')).toMatchObject({
    rows: [{ name: 'shop' }],
    unavailableNodes: ['n2', 'n3'],
  });
});

test('pages have each row of each node once, in order', async () => {
  const names = Array.from({ length: 100 }, (_, at) => `c${(at * 37) % 100}`);
  for (const [at, name] of names.entries())
    for (const id of [`n${1 + (at % 3)}`, `n${1 + (at % 2)}`])
      cluster.node(id).lookups.record(client(name), 'default', service);
  const found: string[] = [];
  for (let after: string | undefined = ''; after !== undefined;) {
    const { rows } = await list('n2', { after, limit: 7 });
    found.push(...rows.map(({ name }) => name));
    after = rows.map((row) => rowKey(row, clientKey(row))).at(-1);
  }
  expect(found).toEqual(names.toSorted());
});

test('random names evict neither real lookups nor the typos of other clients', async () => {
  const { lookups } = cluster.node('n1');
  const [flood, other] = [client('flood'), client('other', '10.9.0.2')];
  lookups.record(flood, 'default', service);
  lookups.record(other, 'default', 'early');
  for (let at = 0; at < 6000; at++) lookups.record(flood, 'default', `random-${at}`);
  lookups.record(other, 'default', 'late');
  expect(await list('n2', { namespace: 'default', service })).toMatchObject({
    rows: [{ name: 'flood' }],
    evicted: false,
  });
  expect(await list('n2', { caller: 'other' })).toMatchObject({
    rows: [{ service: 'early' }, { service: 'late' }],
    evicted: true,
  });
  expect((await list('n1', { limit: 9000 })).rows).toHaveLength(5001);
});

test('a lookup is forgotten after a day, unless it is repeated', async () => {
  const { lookups } = cluster.node('n1');
  for (const names of [['once', 'again'], ['again']]) {
    for (const name of names) lookups.record(client(name), 'default', service);
    await cluster.clock.jump(13 * 3_600_000);
    await cluster.clock.advance(2000);
  }
  expect(await list('n1')).toMatchObject({ rows: [{ name: 'again' }], observedMs: 86_400_000 });
});
