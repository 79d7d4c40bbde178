// Stored nodes through the Consul-compatible API and DNS.
import { expect, test } from 'vitest';
import type {
  ConsulCheck,
  HealthEntry,
} from '../../../../../src/integrations/consul/format/entry-types.ts';
import { until } from '../../../../support/poll.ts';
import { startDnsFixture } from '../../dns/dns-fixture.ts';
import { fromAgent } from './consul-fixture.ts';
import { blocked, indexOf, put } from './read-fixture.ts';
import { AGENT, startWriteFixture, type WriteFixture } from './write-fixture.ts';

const HOST = { Node: 'web-01', Address: AGENT, NodeMeta: { env: 'prod' } };
const PASSING = { TTL: '1h', Status: 'passing' };

const read = async (api: WriteFixture, path: string, agent = AGENT) =>
  (await api.fetch(`/v1/${path}`, { headers: fromAgent(agent) })).json;
const checks = async (api: WriteFixture, path: string) =>
  Object.values<ConsulCheck>(await read(api, path)).map((one) => `${one.CheckID} ${one.Status}`);

test("a bound node names the agent's earlier and later services, and wakes their queries", async () => {
  await using api = await startWriteFixture();
  await api.register({ Name: 'app', Check: PASSING });
  const path = '/v1/health/service/app?node-meta=env:prod';
  const waiting = api.fetch(`${path}&index=${indexOf(await api.fetch(path))}`);
  await blocked(api, 1);
  expect(await api.put('catalog/register?bind', HOST)).toBe('200 true');
  expect((await waiting).json).toMatchObject([{ Node: { Node: 'web-01', Address: AGENT } }]);
  await api.register({ Name: 'later' });
  expect(Object.keys((await read(api, 'catalog/node/WEB-01'))['Services'])).toEqual([
    'app',
    'later',
  ]);
  expect(Object.keys(await read(api, 'agent/services'))).toEqual(['app', 'later']);
  expect(Object.keys(await read(api, 'catalog/services'))).toEqual(['app', 'consul', 'later']);
  expect(await read(api, 'health/service/rollcall-consul-node')).toEqual([]);
  expect(await checks(api, 'health/node/web-01')).toEqual([
    'serfHealth passing',
    'service:app passing',
  ]);
  expect(await read(api, 'agent/self')).toMatchObject({
    Config: { NodeName: 'web-01' },
    Meta: HOST.NodeMeta,
  });

  await api.put('catalog/register?bind', { Node: 'web-01', Address: '127.0.0.8' });
  expect(await read(api, 'catalog/service/app')).toMatchObject([{ Node: 'ip-127-0-0-7' }]);
  expect((await read(api, 'agent/self', '127.0.0.8'))['Meta']).toEqual(HOST.NodeMeta);
});

test("a catalog write on a bound node changes the agent's service, which keeps its check", async () => {
  await using dns = await startDnsFixture({ consulDatacenter: 'dc1' });
  await using api = await startWriteFixture({ env: dns.env });
  await api.put('catalog/register?bind', HOST);
  await api.register({ Name: 'redis', Port: 1, Check: PASSING });
  const Service = { Service: 'redis', Port: 1, Tags: ['master'] };
  await api.put(
    'catalog/register',
    { Node: 'web-01', Address: AGENT, Service },
    fromAgent('127.0.0.9'),
  );
  expect(await read(api, 'catalog/service/redis')).toMatchObject([
    { ...HOST, ServiceTags: ['master'] },
  ]);
  for (const name of ['master.redis.service.consul', 'web-01.node.consul'])
    expect((await dns.query(name, 'A')).answers).toMatchObject([{ data: AGENT }]);
  expect((await dns.query('7.0.0.127.in-addr.arpa', 'PTR')).answers).toMatchObject([
    { data: 'web-01.node.dc1.consul' },
  ]);
  await api.put('agent/check/fail/service:redis');
  await until(
    'NXDOMAIN',
    async () => (await dns.query('master.redis.service.consul', 'A')).rcode === 'NXDOMAIN',
  );
});

test('a node exists without services, takes them to its new address, and is removed with them', async () => {
  await using api = await startWriteFixture();
  const node = { Node: 'db', Address: '127.0.0.20' };
  expect(await api.put('catalog/register', node)).toBe('200 true');
  expect(await read(api, 'catalog/nodes')).toContainEqual(
    expect.objectContaining({ ...node, TaggedAddresses: null }),
  );
  for (const filter of [
    'TaggedAddresses is empty',
    'wan not in TaggedAddresses',
    'Node == db and TaggedAddresses.wan != x',
  ])
    expect(await read(api, `catalog/nodes?filter=${filter}`)).toMatchObject([node]);
  expect(await read(api, 'health/node/db')).toEqual([]);
  await api.put('catalog/register', {
    Node: 'db',
    SkipNodeUpdate: true,
    Service: { Service: 'pg' },
  });
  await api.put('catalog/register', { ...node, Address: '127.0.0.21' });
  expect(api.instance('pg:db')?.host).toBe('127.0.0.21');
  await api.put('catalog/deregister', { Node: 'db' });
  expect([...api.env.node.registry.records()]).toEqual([]);
});

test("a node check of the catalog decides the status of the node's services", async () => {
  await using api = await startWriteFixture();
  await api.put('catalog/register', {
    ...HOST,
    Service: { Service: 'pg' },
    Check: { Name: 'ping' },
  });
  expect(await checks(api, 'health/state/critical')).toEqual(['ping critical']);
  expect(api.instance('pg:web-01')?.status).toBe('unhealthy');
  await api.put('catalog/register', { ...HOST, Check: { Name: 'ping', Status: 'warning' } });
  expect(api.instance('pg:web-01')?.status).toBe('healthy');
  expect(await read(api, 'health/service/pg?passing')).toEqual([]);
  await api.put('catalog/deregister', { Node: 'web-01', CheckID: 'ping' });
  expect(await read(api, 'health/service/pg?passing')).toHaveLength(1);
});

test("an agent's node check reaches all its instances, however many", async () => {
  await using api = await startWriteFixture();
  expect(await api.put('agent/check/register', { Name: 'disk', ...PASSING })).toBe('200');
  expect(await checks(api, 'agent/checks')).toEqual(['disk passing']);
  const owned = { ttlMs: 0, permanent: true, origin: { source: 's', agent: AGENT, details: '' } };
  await put(api, ...Array.from({ length: 350 }, (_, n) => ({ ...owned, instanceId: `i${n}` })));
  const allAre = (status: string) =>
    until(status, () => [...api.env.node.registry.records()].every((one) => one.status === status));
  await api.put('agent/check/fail/disk');
  await allAre('unhealthy');
  await api.put('agent/check/deregister/disk');
  await allAre('healthy');
});

test('a service of the shared agent keeps its own address on a stored node', async () => {
  await using api = await startWriteFixture({ settings: { agents: 'one' } });
  await api.put('catalog/register?bind', { ...HOST, Address: '127.0.0.20' });
  await api.register({ Name: 'app' });
  expect(await read(api, 'catalog/service/app')).toMatchObject([
    { Node: 'web-01', ServiceAddress: AGENT },
  ]);
  expect(Object.keys(await read(api, 'agent/services'))).toEqual(['app']);
});

test('near lists that node first, and spreads the clients over the others', async () => {
  await using api = await startWriteFixture();
  const agents = [2, 3, 4, 5, 6, 7].map((n) => `127.0.0.${n}`);
  for (const agent of agents)
    await api.put('agent/service/register', { Name: 'app' }, fromAgent(agent));
  await api.put('catalog/register?bind', HOST);
  const lists: HealthEntry[][] = await Promise.all(
    agents.map((agent) => read(api, 'health/service/app?near=_agent', agent)),
  );
  expect(lists.map(([first]) => first?.Node.Address)).toEqual(agents);
  expect(new Set(lists.map(([, second]) => second?.Node.Node)).size).toBeGreaterThan(2);
  expect((await read(api, 'catalog/nodes?near=web-01'))[0]['Node']).toBe('web-01');
});

test('near rotates a list of several chunks at any row', async () => {
  await using api = await startWriteFixture();
  const metadata = new Map(Array.from({ length: 30 }, (_, n) => [`k${n}`, `é${'x'.repeat(480)}`]));
  const hosts = Array.from({ length: 40 }, (_, n) => `h${10 + n}`);
  await put(
    api,
    ...hosts.map((host) => ({ serviceName: 'big', instanceId: host, host, metadata })),
  );
  const order = async (near: string) => {
    const entries: HealthEntry[] = await read(api, `health/service/big?near=${near}`);
    return entries.map(({ Node }) => Node.Node);
  };
  for (const [at, host] of hosts.entries())
    expect(await order(host)).toEqual([...hosts.slice(at), ...hosts.slice(0, at)]);
  expect((await order('absent')).toSorted()).toEqual(hosts);
  expect(await read(api, 'health/service/none?near=h10')).toEqual([]);
});
