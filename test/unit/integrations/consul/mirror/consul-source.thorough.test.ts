// The Consul mirror between a stand-in for Consul and a real node with the Consul-compatible API.
import { randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import { ConsulClient } from '../../../../../src/integrations/consul/mirror/http-client.ts';
import { until } from '../../../../support/poll.ts';
import { startSides } from './consul-sides.ts';
import { agentEntry } from './consul-stand-in.ts';
import { record } from '../../mirror/mirror-fixture.ts';

const WEB = {
  ID: 'web-1',
  Name: 'web',
  Address: '127.0.0.1',
  Port: 80,
  Check: { TTL: '1m', Status: 'passing' },
};
const many = (count: number) => Array.from({ length: count }, (_, n) => agentEntry(`s${n}-1`));

test('copies keep their values, and only a service whose check changed is read again', async () => {
  const fields = { Service: 'Order_Api', Tags: ['a', 'a'], Meta: { v: '1' }, Address: '' };
  await using sides = await startSides(agentEntry('web-1'), agentEntry('o/1', 'warning', fields));
  const { consul, api } = sides;
  await using mirror = sides.mirror();
  await mirror.logs('synced: 2 records');
  const [order] = await sides.list();
  expect(order).toMatchObject({
    permanent: true,
    host: '127.0.0.9',
    origin: { source: 'consul-mirror' },
  });
  expect(order?.origin?.details).not.toContain('secret');
  expect((await api.fetch('/v1/health/service/Order_Api')).json).toMatchObject([
    {
      Node: { Node: 'node-a', Address: '127.0.0.9' },
      Service: { ID: 'o/1', ...fields },
      Checks: [{ CheckID: 'service:o/1', Name: 'alive', Status: 'warning', Type: 'ttl' }],
    },
  ]);

  consul.requests.length = 0;
  consul.put(agentEntry('web-1', 'critical'));
  await until('the status', async () => (await sides.summary()).endsWith('web-1:node-a UNHEALTHY'));
  const reads = consul.requests.filter((one) => one.includes('health/service/'));
  expect(reads).toEqual(['GET health/service/web?consistent']);

  // No watched list shows a port.
  consul.put(agentEntry('web-1', 'critical', { Port: 81 }));
  await until('the port', async () => (await sides.list())[1]?.port === 81);
  const before = await sides.list();
  await mirror.stop();
  await using successor = sides.mirror();
  await successor.logs('synced');
  expect(await sides.list()).toEqual(before);
});

test('copies survive an outage unchanged, and follow a restore to a lower index', async () => {
  await using sides = await startSides(agentEntry('web-1'), agentEntry('db-1'));
  const { consul } = sides;
  await using mirror = sides.mirror();
  await mirror.logs('synced');
  const before = await sides.list();
  consul.setDown(true);
  consul.remove('node-a', 'db-1');
  await until('the state', async () => (await sides.status())?.state === 'disconnected');
  expect((await sides.status())?.problem).toContain('500 No cluster leader');
  expect(await sides.list()).toEqual(before);
  consul.setDown(false);
  await sides.rollcallShows('web-1:node-a HEALTHY');
  consul.restore([agentEntry('web-1', 'passing', { Port: 82 })]);
  await until('the restored port', async () => (await sides.list())[0]?.port === 82);
});

test('queries that do not block are not repeated at once, and reads are bounded', async () => {
  await using sides = await startSides(...many(60));
  sides.consul.blocks = false;
  const startedMs = performance.now();
  await using mirror = sides.mirror();
  await mirror.logs('synced: 60 records');
  await sides.settle();
  const watches = sides.consul.requests.filter((one) => one.includes('index='));
  expect(watches.length).toBeLessThanOrEqual(3 * Math.ceil((performance.now() - startedMs) / 1000));
  expect(sides.consul.maxConcurrentReads).toBeLessThanOrEqual(8);
});

test('a token that loses its permissions removes nothing without --force', async () => {
  await using sides = await startSides(...many(10));
  const { consul, api } = sides;
  await using mirror = sides.mirror();
  await mirror.logs('synced: 10 records');
  // Only the check of the one visible service wakes a query.
  consul.isVisible = ({ Service }) => Service.ID === 's0-1';
  consul.put(agentEntry('s0-1', 'critical'));
  await mirror.logs('keeping 9 of 10 records');
  // The replacement leaves fewer than 10 copies.
  await api.register({ ...WEB, ID: 's1-1', Name: 's1' });
  await sides.settle();
  expect(await sides.list()).toHaveLength(10);
  expect(await sides.summary()).toContain('s0-1:node-a UNHEALTHY');
  await mirror.stop();
  await using _ = sides.mirror({ guardsRemovals: false });
  await sides.rollcallShows('s0-1:node-a UNHEALTHY, s1-1:127.0.0.7 HEALTHY');
});

test('an empty node list disconnects the mirror, and the copies stay', async () => {
  await using sides = await startSides(agentEntry('web-1'), agentEntry('db-1'));
  await using mirror = sides.mirror();
  await mirror.logs('synced');
  const before = await sides.list();
  sides.consul.access = 'none';
  sides.consul.put(agentEntry('web-1', 'critical'));
  await mirror.logs('disconnected, retrying: Consul returned no nodes');
  expect(await sides.list()).toEqual(before);
  sides.consul.access = 'read';
  await sides.rollcallShows('db-1:node-a HEALTHY, web-1:node-a UNHEALTHY');
});

test('the mirror is not synced while Consul denies an export', async () => {
  await using sides = await startSides(agentEntry('db-1'));
  sides.consul.access = 'read';
  await sides.api.register(WEB);
  await using mirror = sides.mirror({ exports: true });
  await until('the state', async () => (await sides.status())?.state === 'lagging');
  expect((await sides.status())?.problem).toMatch(/^export of web-1 .* 403 .* needs write on/);
  expect(mirror.logged.join()).not.toContain('synced');
  sides.consul.access = 'write';
  await sides.api.put('agent/check/fail/service:web-1');
  await mirror.logs('synced');
});

test('the status names a hidden copy before a skipped proxy, and counts the rest', async () => {
  const proxy = agentEntry('proxy-1', 'passing', { Kind: 'connect-proxy' });
  await using sides = await startSides(proxy, agentEntry('web-1'));
  // Names in use locally are imported first, so this makes the proxy the first problem found.
  await sides.api.register({ ...WEB, ID: 'proxy-2', Name: 'proxy' });
  await sides.api.register({ ...WEB, Check: { TTL: '1m', Status: 'critical' } });
  await using _ = sides.mirror();
  await until('the state', async () => (await sides.status())?.state === 'synced');
  expect((await sides.status())?.problem).toMatch(
    /`rollcall deregister web-1:127.0.0.7` \(and 1 more problem\)$/,
  );
});

test.for(['node-a', 'ip-127-0-0-7'])(
  'a copy from %s stays replaced while the registration exists, and returns after it',
  async (node) => {
    const entry = (status: string) => ({ ...agentEntry('web-1', status), Node: node });
    const copy = node === 'node-a' ? 'web-1:node-a' : 'web-1:127.0.0.7';
    await using sides = await startSides(entry('passing'));
    await using mirror = sides.mirror();
    await mirror.logs('synced');
    await sides.api.register(WEB);
    sides.consul.put(entry('critical'));
    await sides.settle();
    expect(await sides.list()).toMatchObject([{ status: 'HEALTHY', origin: { source: 'consul' } }]);
    expect(mirror.logged.join()).not.toContain('belongs to a local instance');
    await sides.api.put('agent/service/deregister/web-1');
    await sides.rollcallShows(`${copy} UNHEALTHY`);
  },
);

test('a local instance with the id of a copy, a colliding name and a proxy are skipped', async () => {
  await using sides = await startSides(
    agentEntry('web-1'),
    agentEntry('a_b-1'),
    agentEntry('a.b-1'),
    agentEntry('proxy-1', 'passing', { Kind: 'connect-proxy' }),
  );
  await sides.local.register({ instance: record('web-1:node-a', { status: 'STARTING' }) });
  await using mirror = sides.mirror();
  await mirror.logs('synced: 1 record, 3 skipped');
  expect(await sides.summary()).toBe('a.b-1:node-a HEALTHY, web-1:node-a STARTING');
  sides.consul.remove('node-a', 'a.b-1');
  await sides.rollcallShows('a_b-1:node-a HEALTHY, web-1:node-a STARTING');
});

test('both ways, an instance moves here and back, and nothing is copied twice', async () => {
  await using sides = await startSides(agentEntry('web-1'));
  const { consul, api } = sides;
  const exported = 'web-1@rollcall-ip-127-0-0-7';
  const warnings: string[] = [];
  await using mirror = sides.mirror({ exports: true, log: (...line) => warnings.push(line[2]) });
  await mirror.logs('synced');
  await api.register(WEB);
  await sides.consulShows(`web-1@node-a passing, ${exported} passing`);
  consul.remove('node-a');
  await api.put('agent/check/warn/service:web-1');
  await sides.consulShows(`${exported} warning`);
  expect(consul.entries[0]).toMatchObject({
    ID: expect.any(String),
    NodeMeta: { 'external-source': 'rollcall' },
  });
  await sides.settle();
  expect(consul.requests.filter((one) => one.startsWith('PUT'))).toHaveLength(2);
  expect(await sides.summary()).toBe('web-1:127.0.0.7 HEALTHY');

  // The agent's check starts critical.
  consul.put(agentEntry('web-1', 'critical'));
  await sides.settle();
  expect(consul.summary).toBe(`web-1@node-a critical, ${exported} warning`);
  consul.put(agentEntry('web-1'));
  await sides.consulShows('web-1@node-a passing');
  await api.put('agent/check/fail/service:web-1');
  await until('the warning', () => warnings.join().includes('deregister web-1:127.0.0.7'));
  await api.put('agent/service/deregister/web-1');
  await sides.rollcallShows('web-1:node-a HEALTHY');
});

test('an export yields to a forgotten registration, and never uses a foreign node', async () => {
  await using sides = await startSides(agentEntry('web-1'), {
    ...agentEntry('db-1'),
    Node: 'rollcall-localhost',
  });
  const { consul, api, local } = sides;
  await api.register(WEB);
  const instances = [record('p', { metadata: { 'a.b': 'c' } }), record('q', { host: 'localhost' })];
  await local.registerBatch({ instances, request_id: randomUUID() });
  await using mirror = sides.mirror({ exports: true, handoverMs: 0 });
  await mirror.logs('synced: 1 record, 1 skipped');
  const others = 'db-1@rollcall-localhost passing, p@rollcall-ip-127-0-0-1 passing';
  await sides.consulShows(`${others}, web-1@node-a passing`);
  expect(consul.entries.at(-1)?.Service['Meta']).toEqual({ a_b: 'c' });
  consul.put(agentEntry('web-1', 'critical'));
  await sides.consulShows(`${others}, web-1@node-a critical, web-1@rollcall-ip-127-0-0-7 passing`);
});

test('a source that becomes a Rollcall listener is unavailable, and receives no export', async () => {
  await using sides = await startSides(agentEntry('web-1'));
  const consul = new ConsulClient({ url: sides.consul.url });
  await using mirror = sides.mirror({ consul });
  await mirror.logs('synced');
  const before = await sides.list();
  // Plays a DNS name that the operator repoints.
  Object.assign(consul, { url: sides.api.url });
  const problem = 'the server is a Rollcall node, not Consul';
  const write = consul.put(
    'catalog/register',
    { ...agentEntry('db-1'), Address: '127.0.0.9', Check: undefined },
    new AbortController().signal,
  );
  await expect(write).rejects.toThrow(problem);
  await mirror.logs(`disconnected, retrying: ${problem}`);
  expect(await sides.list()).toEqual(before);
});
