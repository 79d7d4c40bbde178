// The agent and catalog writes of the Consul-compatible API, on a single node.
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { checkLabel } from '../../../../../src/shared/model/consul/names.ts';
import { call } from '../../../api/grpc/server-fixture.ts';
import { runAt } from '../../../programs/cli/live-cli.ts';
import { fromAgent } from './consul-fixture.ts';
import { AGENT, startWriteFixture, type WriteFixture } from './write-fixture.ts';

let api: WriteFixture;
beforeAll(async () => {
  api = await startWriteFixture();
});
afterAll(() => api[Symbol.asyncDispose]());

const TTL = { TTL: '1h' };
const ttlChecks = (prefix: string, length: number): readonly object[] =>
  Array.from({ length }, (_, at) => ({ ...TTL, CheckID: `${prefix}${at}`, Status: 'passing' }));
const registerNative = (instance: object): Promise<unknown> =>
  call((done) => api.env.registry().Register({ instance }, done));

describe('agent/service/register', () => {
  test('maps the service to a permanent instance and returns it as registered', async () => {
    const service = {
      ID: 'order 1',
      Tags: ['b', '', 'a', 'b'],
      Meta: { zero: '0' },
      Port: 80,
      Weights: { Passing: 900, Warning: 0 },
      TaggedAddresses: { wan: { Address: 'edge', Port: 1 } },
      EnableTagOverride: true,
      Locality: { Region: 'r', Zone: 'z' },
    };
    expect(await api.register({ Name: 'Order_Api', ...service })).toBe('200');
    const [record] = api.env.node.registry.agents.instances('default', AGENT);
    const id = record?.instanceId ?? '';
    expect(api.instance(id)).toMatchObject({
      serviceName: 'order-api',
      host: AGENT,
      tags: ['b', 'a'],
      weight: 65_535,
      zone: 'z',
      permanent: true,
      status: 'healthy',
    });
    expect(api.entry(id)).toMatchObject({
      Node: { Node: 'ip-127-0-0-7', Address: AGENT },
      Service: { ...service, Service: 'Order_Api', Address: '' },
      Checks: [{ CheckID: 'serfHealth', Status: 'passing' }],
    });
    expect(await api.register({ Name: 'order.api' })).toMatch(/^400 Name: .*"Order_Api"/);
    expect(await api.register({ Name: 'ORDER_API' })).toBe('200');
  });

  test('takes one write and no read, and an unchanged one changes nothing', async () => {
    const { node } = api.env;
    const body = { Name: 'fast', Check: TTL };
    const { revision } = node.registry;
    using reads = vi.spyOn(node, 'read');
    await api.register(body);
    await api.register(body);
    await api.put('agent/check/fail/service:fast');
    expect(node.registry.revision).toBe(revision + 1);
    expect(reads).not.toHaveBeenCalled();
  });

  test('keeps statuses, omitted checks and maintenance, unless told to replace them', async () => {
    await api.register({ Name: 'keep', Checks: [TTL, TTL] });
    await api.put('agent/check/warn/service:keep:1?note=slow');
    await api.put('agent/service/maintenance/keep?enable=true&reason=disk');
    const Check = { CheckID: 'service:keep:1', TTL: '2h', Status: 'passing' };
    await api.register({ Name: 'keep', Port: 2, Check });
    expect(api.checks('keep')).toEqual([
      '_service_maintenance:keep critical disk',
      'service:keep:1 warning slow',
      'service:keep:2 critical',
    ]);
    await api.register({ Name: 'keep', Check }, '?replace-existing-checks=true');
    expect(api.checks('keep')).toEqual(['service:keep:1 warning slow']);
    expect(api.instance('keep')?.status).toBe('healthy');
  });

  test('accepts 64 Meta pairs with long Traefik tags', async () => {
    const pairs = Array.from({ length: 64 }, (_, at) => [`key_${at}`, 'v'.repeat(100)]);
    const Tags = Array.from({ length: 8 }, (_, at) => `traefik.r${at}.rule=${'x'.repeat(900)}`);
    const body = { Name: 'large', Meta: Object.fromEntries(pairs), Tags: [...Tags, Tags[0]] };
    expect(await api.register(body)).toBe('200');
    expect(api.entry('large')?.Service.Tags).toEqual(body.Tags);
  });

  const http = { HTTP: 'http://localhost:1/', Interval: '1h' };
  test.each([
    [undefined, 'body: must be a JSON object'],
    ['['.repeat(60_000), 'body: is nested too deeply, limit 128 levels'],
    [{ Name: 'x', Meta: { a: 'v'.repeat(513) } }, 'Meta: '],
    [{ Name: 'x', Tags: ['t'.repeat(1025)] }, 'Tags: '],
    [{ Name: 'x', Checks: ttlChecks('c', 9) }, 'Checks: 9 checks, limit 8'],
    [{ Name: 'x', Checks: [TTL, { ...http, Method: 'CONNECT' }] }, 'Checks[1].Method: '],
    [{ Name: 'x', Check: { ...http, Header: { 'a b': ['c'] } } }, 'Check.Header: '],
    [{ Name: 'x', Check: { ...TTL, Notes: 'n'.repeat(17_000) } }, 'too large'],
    [{ Name: 'x', Checks: [TTL, { Args: ['true'] }] }, 'Checks[1].Args: script checks'],
  ])('rejects bad input %# and changes nothing', async (body, message) => {
    const { revision } = api.env.node.registry;
    const reply = await api.register(body);
    expect([reply.slice(0, 3), reply]).toEqual(['400', expect.stringContaining(message)]);
    expect(api.env.node.registry.revision).toBe(revision);
  });

  test('warns if an ID is registered again with another address', async () => {
    await api.register({ Name: 'nat', Address: '127.0.0.2' });
    await api.register({ Name: 'nat', Address: '127.0.0.2', Port: 1 });
    await api.register({ Name: 'nat', Address: '127.0.0.3' });
    expect(api.logged.filter(({ event }) => event === 'consul_id_replaced')).toMatchObject([
      { instanceId: `nat:${AGENT}`, previous: '127.0.0.2', host: '127.0.0.3' },
    ]);
  });

  test.each(['vm-1', AGENT])("replaces the mirror's copy from the node %s", async (agent) => {
    const id = `moved-${agent}`;
    const copy = (of: string, port: number): object => ({
      service_name: 'moved',
      instance_id: `${id}:${of}`,
      host: AGENT,
      port,
      checks: [{ name: 'service', reported: {}, initial_status: 'PASSING' }],
      origin: { source: 'consul-mirror', agent: of, details: '{"node":{}}' },
    });
    await registerNative(copy('0-other', 81));
    await registerNative(copy(agent, 80));
    const { registry, watches } = api.env.node;
    const { revision } = registry;
    await api.register({ ID: id, Name: 'moved', Port: 80, Check: TTL });
    const changes = [...(watches.changesAbove(revision) ?? [])].flatMap((group) => group.changes);
    const statuses = changes.map(({ after }) => after?.status ?? 'removed');
    expect(statuses).toEqual(agent === AGENT ? ['healthy'] : ['healthy', 'removed']);
    expect(api.instance(id)?.origin?.source).toBe('consul');
    expect(api.instance(`${id}:0-other`)).toBeDefined();
  });

  test.each([
    ['CRITICAL', ['_service_maintenance:held-CRITICAL critical kernel']],
    ['PASSING', []],
  ])("inherits the copy's node maintenance if that is %s", async (status, expected) => {
    const [id, name] = [`held-${status}`, checkLabel('_node_maintenance', 'held')];
    const flag = { id: '_node_maintenance', notes: 'kernel', ofNode: true };
    const details = JSON.stringify({ node: {}, checks: { [name]: flag } });
    await registerNative({
      service_name: 'held',
      instance_id: `${id}:vm-1`,
      host: AGENT,
      port: 80,
      checks: [{ name, reported: {}, initial_status: status }],
      origin: { source: 'consul-mirror', agent: 'vm-1', details },
    });
    await api.register({ ID: id, Name: 'held', Port: 80 });
    await api.register({ ID: id, Name: 'held', Port: 80 });
    expect(api.checks(id)).toEqual(expected);
    await api.put(`agent/service/maintenance/${id}?enable=false`);
    expect(api.instance(id)?.status).toBe('healthy');
  });
});

describe('an agent', () => {
  test("does not list the mirror's copies from its address as its own", async () => {
    const agent = '127.0.0.11';
    await registerNative({
      service_name: 'copied',
      instance_id: `copied:${agent}`,
      host: agent,
      port: 80,
      checks: [{ name: 'service', reported: {}, initial_status: 'PASSING' }],
      origin: { source: 'consul-mirror', agent, details: '{"node":{}}' },
    });
    const read = (path: string) => api.fetch(`/v1/agent/${path}`, { headers: fromAgent(agent) });
    const paths = ['service/copied', 'health/service/id/copied', 'health/service/name/copied'];
    const statuses = () => Promise.all(paths.map(async (path) => (await read(path)).status));
    expect([(await read('services')).json, (await read('checks')).json]).toEqual([{}, {}]);
    expect(await statuses()).toEqual([404, 404, 404]);
    await api.put('agent/service/register', { Name: 'copied', Port: 80 }, fromAgent(agent));
    expect(await statuses()).toEqual([200, 200, 200]);
  });

  test("cannot change another agent's service", async () => {
    await api.register({ Name: 'mine', Check: { ...TTL, CheckID: 'alive' } });
    const other = fromAgent('127.0.0.8');
    expect(await api.put('agent/service/deregister/mine', undefined, other)).toBe('200');
    expect(await api.put('agent/check/pass/alive', undefined, other)).toMatch(/^404/);
    expect(api.checks('mine')).toEqual(['alive critical']);
    expect(await api.put('agent/service/deregister/mine')).toBe('200');
    expect(api.instance('mine')).toBeUndefined();
  });

  test('in maintenance has a critical check on later services too', async () => {
    const agent = fromAgent('127.0.0.9');
    await api.put('agent/maintenance?enable=true&reason=kernel', undefined, agent);
    await api.put('agent/service/register', { Name: 'late' }, agent);
    expect(api.checks('late:127.0.0.9')).toEqual(['_node_maintenance critical kernel']);
    await api.put('agent/maintenance?enable=false', undefined, agent);
    expect(api.checks('late:127.0.0.9')).toEqual([]);
    expect(await api.put('agent/maintenance')).toMatch(/^400 Missing value for enable/);
  });
});

describe('as in Consul,', () => {
  const agent = fromAgent('127.0.0.77');
  const read = (path: string): ReturnType<WriteFixture['fetch']> =>
    api.fetch(`/v1/${path}`, { headers: agent });
  const put = (path: string, body?: object): Promise<string> => api.put(path, body, agent);

  test('lists are sorted by id, ignoring case', async () => {
    const Checks = ['Y', 'x'].map((CheckID) => ({ ...TTL, CheckID }));
    await put('agent/service/register', { Name: 'sorted', ID: 'B' });
    await put('agent/service/register', { Name: 'sorted', ID: 'a', Checks });
    expect((await read('health/service/sorted')).json).toMatchObject([
      { Service: { ID: 'a' }, Checks: ['serfHealth', 'x', 'Y'].map((CheckID) => ({ CheckID })) },
      { Service: { ID: 'B' } },
    ]);
  });

  test('the last value of a repeated node-meta key applies', async () => {
    const node = { Node: 'racked', Address: '127.0.0.78', NodeMeta: { rack: 'b' } };
    await put('catalog/register', { ...node, Service: { Service: 'racked' } });
    const { json } = await read('catalog/nodes?node-meta=rack:a&node-meta=rack:b');
    expect(json).toMatchObject([{ Node: 'racked' }]);
  });

  test.for(['service/maintenance/paused', 'maintenance'])(
    'agent/%s keeps its first reason, and agent/health reports it',
    async (path) => {
      await put('agent/service/register', { Name: 'paused', Check: TTL });
      await put(`agent/${path}?enable=true&reason=first&force`);
      await put(`agent/${path}?enable=true&reason=second`);
      const byId = await read('agent/health/service/id/paused');
      const byName = await read('agent/health/service/name/paused?format=text');
      await put(`agent/${path}?enable=false`);
      expect(byId.text).toContain('"Notes":"first"');
      expect(byId).toMatchObject({ status: 503, json: { AggregatedStatus: 'maintenance' } });
      expect(byName).toMatchObject({ status: 503, text: 'maintenance' });
    },
  );
});

describe('checks', () => {
  test('registered concurrently are all kept, and maintenance needs no free slot', async () => {
    await api.register({ Name: 'many' });
    const add = (check: object): Promise<string> =>
      api.put('agent/check/register', { ...check, Name: 'n', ServiceID: 'many' });
    expect(new Set(await Promise.all(ttlChecks('Many/', 8).map(add)))).toEqual(new Set(['200']));
    expect(api.checks('many')).toHaveLength(8);
    expect(await add(TTL)).toMatch(/^400 Checks: 9 checks, limit 8: .*replace-existing-checks/);
    expect(await api.put('agent/service/maintenance/many?enable=1')).toBe('200');
    expect(api.instance('many')?.status).toBe('draining');
    await api.put('agent/check/deregister/Many/3');
    await api.put('agent/check/deregister/_service_maintenance:many');
    expect([api.checks('many')?.length, api.instance('many')?.status]).toEqual([7, 'healthy']);
  });

  test('are found by an id that this node has not seen', async () => {
    await registerNative({
      service_name: 'seen',
      instance_id: `seen:${AGENT}`,
      host: AGENT,
      checks: [{ name: 'elsewhere', reported: { ttl_ms: 60_000 }, initial_status: 'CRITICAL' }],
      origin: { source: 'consul', agent: AGENT },
    });
    const update = { status: 'passing', output: `a${'é'.repeat(4000)}` };
    expect(await api.put('agent/check/update/elsewhere', update)).toBe('200');
    expect(api.checks('seen')).toEqual([`elsewhere passing a${'é'.repeat(255)}`]);
  });

  test.each([
    ['check/pass/service:tcp', undefined, /^400 .*does not have associated TTL/],
    ['check/pass/service:none', undefined, /^404 Unknown check ID/],
    ['check/deregister/none', undefined, /^200$/],
    ['check/update/service:tcp', {}, /^400 Status: is missing/],
    ['check/register', { Name: 'n', ServiceID: 'none', ...TTL }, /^404 Unknown service ID/],
    ['service/maintenance/none?enable=true', undefined, /^404 Unknown service ID/],
  ])('%s %j returns %s', async (path, body, reply) => {
    await api.register({ Name: 'tcp', Check: { TCP: 'localhost:1', Interval: '1h' } });
    expect(await api.put(`agent/${path}`, body)).toMatch(reply);
  });
});

const check = (Status: string): object => ({ CheckID: 'up', ServiceID: 'db', Status });

describe('the catalog', () => {
  const node = { Node: 'DB-1', Address: '127.0.0.20', NodeMeta: { rack: '4' } };

  test('registers services with checks that keep their last status', async () => {
    const Check = { ...check('passing'), Output: 'fine', Definition: { TCP: 'localhost:1' } };
    const Service = { Service: 'db', Port: 5432, Weights: { Passing: 0, Warning: 0 } };
    expect(await api.put('catalog/register', { ...node, Service, Check })).toBe('200 true');
    expect(api.entry('db:db-1')).toMatchObject({
      Node: { Node: 'DB-1', Address: node.Address, Meta: node.NodeMeta },
      Checks: [{ CheckID: 'up', Status: 'passing', Output: 'fine', Type: '' }],
    });
    const skip = { Node: 'db-1', SkipNodeUpdate: true };
    await api.put('catalog/register', { ...skip, Checks: [check('critical')] });
    await api.put('catalog/register', { ...node, Service });
    expect(api.checks('db:db-1')).toEqual(['up critical']);
    const report = { instance_id: 'db:db-1', check: 'up', status: 'PASSING' } as const;
    await call((done) => api.env.registry().ReportCheck(report, done));
    await api.put('catalog/register', { ...skip, Check: check('critical') });
    expect(api.checks('db:db-1')).toEqual(['up critical']);

    await api.put('catalog/register', { ...skip, Service: { Service: 'cache' } });
    expect(api.entry('cache:db-1')?.Node).toMatchObject({ Node: 'DB-1', Address: node.Address });
    await api.put('catalog/deregister', { Node: 'db-1', CheckID: 'up' });
    expect(api.checks('db:db-1')).toEqual([]);
    await api.put('catalog/deregister', { Node: 'db-1', ServiceID: 'db' });
    expect([api.instance('db:db-1'), api.instance('cache:db-1')?.host]).toEqual([
      undefined,
      node.Address,
    ]);
    expect(await api.put('catalog/deregister', { Node: 'db-1' })).toBe('200 true');
    expect(api.instance('cache:db-1')).toBeUndefined();
  });

  test("deregisters an agent's service by its node name, but no native instance", async () => {
    await api.register({ Name: 'gone' });
    await api.put('catalog/deregister', { Node: 'ip-127-0-0-7', ServiceID: 'gone' });
    expect(api.instance('gone')).toBeUndefined();
    await registerNative({ service_name: 'own', instance_id: 'own-1', host: AGENT, port: 1 });
    const reply = await api.put('catalog/deregister', { Node: 'ip-127-0-0-7', ServiceID: 'own-1' });
    expect(reply).toMatch(/^400 .*native API/);
    expect(await api.put('agent/service/deregister/own-1')).toBe(reply);
    expect(await api.put('agent/service/deregister/own-1', undefined, fromAgent('127.0.0.8'))).toBe(
      '200',
    );
  });

  const Service = { Service: 'db' };
  test.each([
    [{ ...node, Service: { Service: 'x' }, Checks: [check('')] }, /^400 Checks\[0].ServiceID/],
    [{ ...node, Node: 'new', Check: check('') }, /^404 Unknown service ID/],
    [{ Node: 'new', SkipNodeUpdate: true, Service }, /^400 Address: is missing/],
    [{ ...node, Service, Datacenter: 'dc2' }, /^500 No path to datacenter/],
  ])('rejects %j', async (body, reply) => {
    expect(await api.put('catalog/register', body)).toMatch(reply);
  });
});

test('the settings share one agent, add a default check and set a removal timeout', async () => {
  const settings = { agents: 'one', reapAfterMs: 120_000 } as const;
  await using one = await startWriteFixture({ settings });
  await one.register({ Name: 'web', Port: 1 });
  expect(one.instance('web')).toMatchObject({
    instanceId: 'web',
    checks: [{ target: { kind: 'tcp' }, initialStatus: 'healthy', deregisterAfterMs: 120_000 }],
  });
  const beat = { Name: 'beat', ServiceID: 'web', ...TTL };
  await one.put('agent/check/register', beat, fromAgent('127.0.0.8'));
  expect(one.instance('web')?.checks).toMatchObject([{ name: 'beat', deregisterAfterMs: 120_000 }]);
});

test('a service in the format of a configuration file is rejected with the remedy', async () => {
  expect(await api.register({ service: { name: 'a' } })).toMatch(
    /^400 service: .*send the object inside/,
  );
});

test('the CLI leads from a Consul ID to its instance', async () => {
  await api.register({ ID: 'pay-1', Name: 'pay' });
  await api.register({ ID: 'pay-2', Name: 'pay' });
  expect((await runAt(api.env.address, 'deregister pay-1')).err).toContain(`mean pay-1:${AGENT}?`);
  expect((await runAt(api.env.address, 'explain pay-1')).out).toContain(
    `did you mean pay-1:${AGENT}?`,
  );
  expect((await runAt(api.env.address, `deregister pay-1:${AGENT}`)).err).toContain(
    'sends heartbeats',
  );
});

test.each([
  ['paused', 'paused'],
  ["it's $x", String.raw`'it'\''s $x'`],
])("explain names Consul's maintenance mode of %s", async (id, argument) => {
  await api.register({ ID: id, Name: 'paused' });
  await api.put(
    `agent/service/maintenance/${encodeURIComponent(id)}?enable=true&reason=new%0Adisk`,
  );
  const { out } = await runAt(api.env.address, 'explain --service paused');
  expect(out).toContain('it is in Consul maintenance mode ("new\u{fffd}disk")');
  expect(out).toContain(`consul maint -disable -service ${argument} on its agent`);
});
