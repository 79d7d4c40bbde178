// Permissions and tenant isolation of the Consul write routes.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type ClientError, TokenSource } from '../../../../../src/client/index.ts';
import { nodeUuid } from '../../../../../src/shared/model/consul/names.ts';
import { clientFor } from '../../../../support/client-for.ts';
import { startWriteFixture, type WriteFixture } from './write-fixture.ts';

let api: WriteFixture;
const tokens = new Map([
  ['none', ''],
  ['unknown', 'no-such-token'],
]);
const putAs = (name: string, path: string, body?: unknown): Promise<string> =>
  api.put(path, body, { 'x-consul-token': tokens.get(name) ?? '' });

const NODE = { Node: 'ip-127-0-0-7', Address: '127.0.0.7' };

beforeAll(async () => {
  api = await startWriteFixture();
  await api.register({ Name: 'pay_api', Check: { TTL: '1h', CheckID: 'beat' } });
  const anonymous = clientFor([api.env.address], {});
  const { token: from } = await anonymous.access.bootstrap({ request_id: 'first' });
  anonymous.close();
  const token = new TokenSource({ sourceName: 'token', from }, () => 0);
  const admin = clientFor([api.env.address], { token });
  const grants = {
    reader: 'read:*',
    tenant: 'register,deregister:default/shop',
    hosts: 'register,deregister:default/rollcall-consul-node',
    owner: 'register:default/*',
    mirror: 'register:default/shop register:default/rollcall-mirror',
  };
  for (const [name, rule] of Object.entries(grants)) {
    tokens.set(name, (await admin.access.create({ name, allow: [rule], request_id: name })).token);
  }
  admin.close();
});
afterAll(() => api[Symbol.asyncDispose]());

/** Each write, for a service ID and a CheckID. */
const writes = (id: string, check: string): readonly (readonly [string, unknown?])[] => [
  ['agent/service/register', { Name: id }],
  [`agent/service/deregister/${id}`],
  [`agent/service/maintenance/${id}?enable=true`],
  [`agent/service/maintenance/${id}?enable=false`],
  ['agent/maintenance?enable=true'],
  ['agent/check/register', { Name: 'more', ServiceID: id, TTL: '1h' }],
  [`agent/check/deregister/${check}`],
  [`agent/check/pass/${check}`],
  [`agent/check/update/${check}`, { Status: 'critical' }],
  ['catalog/register', { ...NODE, Service: { Service: id } }],
  ['catalog/register', { ...NODE, Check: { CheckID: check, ServiceID: id } }],
  ['catalog/deregister', { ...NODE, ServiceID: id }],
  ['catalog/deregister', { ...NODE, CheckID: check }],
  ['catalog/deregister', NODE],
];

async function repliesTo(name: string, id: string, check: string): Promise<readonly string[]> {
  const { revision } = api.env.node.registry;
  const replies = await Promise.all(writes(id, check).map((write) => putAs(name, ...write)));
  expect(api.env.node.registry.revision).toBe(revision);
  return replies;
}

test.each([
  ['none', '403 Permission denied'],
  ['unknown', '403 ACL not found'],
  ['reader', '403 Permission denied'],
])('every write with the token "%s" returns %s', async (name, start) => {
  const replies = await repliesTo(name, 'pay_api', 'beat');
  expect(replies.map((reply) => reply.slice(0, start.length))).toEqual(replies.map(() => start));
});

test('a hidden service gets the same responses as an absent one', async () => {
  const absent = await repliesTo('tenant', 'not_api', 'tick');
  const renamed = absent.map((reply) =>
    reply.replace(/not(?=.api)/, 'pay').replace('tick', 'beat'),
  );
  expect(await repliesTo('tenant', 'pay_api', 'beat')).toEqual(renamed);
  const spelling = await putAs('tenant', 'agent/service/register', { Name: 'pay.api' });
  expect(spelling).toMatch(/^403 Permission denied(?!.*pay_api)/);
});

test("a tenant registers its own service, but not under a hidden service's ID", async () => {
  expect(await putAs('tenant', 'agent/service/register', { Name: 'shop' })).toBe('200');
  const reply = await putAs('tenant', 'agent/service/register', { Name: 'shop', ID: 'pay_api' });
  expect(reply).toMatch(/^403 Permission denied(?!.*pay-api)/);
  expect(await putAs('tenant', 'catalog/deregister', NODE)).toBe('200 true');
  expect([api.instance('shop'), api.checks('pay_api')]).toEqual([undefined, ['beat critical']]);
});

const read = async (path: string): Promise<unknown> =>
  (await api.fetch(`/v1/${path}`, { headers: { 'x-consul-token': tokens.get('reader') ?? '' } }))
    .json;

async function registerAs(name: string, fields: object): Promise<string> {
  const token = new TokenSource({ sourceName: 'token', from: tokens.get(name) ?? '' }, () => 0);
  const client = clientFor([api.env.address], { token });
  const instance = { service_name: 'shop', host: '127.0.0.66', port: 80, ...fields };
  const calls = [client.register({ instance }), client.registerBatch({ instances: [instance] })];
  const results = await Promise.all(
    calls.map((one) =>
      one.then(
        () => 'OK',
        ({ status }: ClientError) => status,
      ),
    ),
  );
  client.close();
  return [...new Set(results)].join();
}

describe("a node with another tenant's service", () => {
  const db = { Node: 'db-1', Address: '127.0.0.20', NodeMeta: { rack: '4' } };
  const Service = { Service: 'shop' };

  beforeAll(async () => {
    await putAs('owner', 'catalog/register', { ...db, Service: { Service: 'vault' } });
    await registerAs('owner', { service_name: 'vault', instance_id: 'v', host: 'db.internal' });
    await registerAs('owner', { service_name: 'vault', instance_id: 'w', host: '127.0.0.40' });
  });

  test.each([
    { Address: '127.0.0.66' },
    { Node: 'DB-1', NodeMeta: { rack: '5' } },
    { TaggedAddresses: { wan: '127.0.0.66' } },
    { Node: 'other', ID: nodeUuid('db-1') },
    { Node: 'ip-127-0-0-7' },
    { Node: 'ip-127-0-0-40' },
  ])('cannot be changed with %j', async (change) => {
    const reply = await putAs('tenant', 'catalog/register', { ...db, ...change, Service });
    expect(reply).toMatch(/^403 .*SkipNodeUpdate/);
  });

  test.each([
    ['consul', 'db-1', {}],
    ['consul', 'future', { checks: { up: { id: 'serfHealth', ofNode: true } } }],
    ['consul', 'mine', { node: { name: 'db-1' } }],
    ['consul', '127.0.0.7', { node: { address: '127.0.0.66' } }],
    ['consul-mirror', '127.0.0.7', { checks: { up: { id: 'serfHealth', ofNode: true } } }],
  ])('cannot be changed with the origin %s %s %j', async (source, agent, details) => {
    const origin = { source, agent, details: JSON.stringify(details) };
    const checks = [{ name: 'up', reported: {}, initial_status: 'CRITICAL' }];
    const instance = { instance_id: `s:${agent}`, origin, checks };
    expect(await registerAs('tenant', instance)).toBe('PERMISSION_DENIED');
  });

  test('is not hidden by a native instance whose host has its name', async () => {
    expect(await registerAs('tenant', { instance_id: 'a', host: 'db-1' })).toBe('OK');
    const node = expect.objectContaining({ Node: 'db-1', Address: db.Address });
    expect(await read('catalog/nodes')).toContainEqual(node);
    expect(await read('catalog/node/db-1')).toMatchObject({ Node: node });
  });

  test('accepts registrations that leave it unchanged', async () => {
    for (const node of [{ Node: 'db-1', Address: '127.0.0.66', SkipNodeUpdate: true }, db, NODE]) {
      expect(await putAs('tenant', 'catalog/register', { ...node, Service })).toBe('200 true');
      expect(api.entry('shop:db-1')?.Node.Address).toBe(db.Address);
    }
    const moved = { ...db, Address: '127.0.0.21', Service: { Service: 'vault' } };
    expect(await putAs('owner', 'catalog/register', moved)).toBe('200 true');
    expect(await putAs('tenant', 'catalog/register', { ...db, Service })).toBe('200 true');
  });

  test('may be stated if it is only the host name of a native instance', async () => {
    const request = { Node: 'db.internal', Address: '127.0.0.41', Service };
    expect(await putAs('tenant', 'catalog/register', request)).toBe('200 true');
  });

  test('has the address in its name, whatever an earlier tenant stated and may repeat', async () => {
    const node = { Node: 'ip-127-0-0-42', Address: '127.0.0.66' };
    expect(await putAs('tenant', 'catalog/register', { ...node, Service })).toBe('200 true');
    await registerAs('owner', { service_name: 'vault', instance_id: 'x', host: '127.0.0.42' });
    const second = { ...node, Service: { ...Service, ID: 'second' } };
    expect(await putAs('tenant', 'catalog/register', second)).toBe('200 true');
    expect(await read(`catalog/node/${node.Node}`)).toMatchObject({
      Node: { Address: '127.0.0.42' },
    });
  });

  test('is unlike a node of its own, which a tenant may change', async () => {
    for (const Address of ['127.0.0.30', '127.0.0.31']) {
      expect(await putAs('tenant', 'catalog/register', { Node: 'own', Address, Service })).toBe(
        '200 true',
      );
    }
  });

  test("only a mirror's grant may change it, or take the id of a lease", async () => {
    const changed = { ...db, Address: '127.0.0.22', Service };
    expect(await putAs('mirror', 'catalog/register', changed)).toBe('200 true');
    expect(await registerAs('tenant', { instance_id: 'mirror:west' })).toBe('PERMISSION_DENIED');
    expect(await registerAs('tenant', { instance_id: 'mirror:127.0.0.7' })).toBe('OK');
    const lease = { service_name: 'rollcall-mirror', instance_id: 'mirror:west' };
    expect(await registerAs('mirror', lease)).toBe('OK');
  });
});

test('a stored node has its own permission, and a tenant can use it but not change it', async () => {
  const node = { Node: 'stored', Address: '127.0.0.40', NodeMeta: { env: 'prod' } };
  const Service = { Service: 'shop', ID: 'on-stored' };
  expect(await putAs('hosts', 'catalog/register', node)).toBe('200 true');
  for (const [path, body] of [
    ['catalog/register', { ...node, Node: 'new' }],
    ['catalog/register?bind', { ...node, Service }],
    ['catalog/register', { ...node, Address: '127.0.0.41', Service }],
    ['catalog/register', { ...node, Check: { Name: 'disk' } }],
    ['agent/check/register', { Name: 'disk', TTL: '1h' }],
  ] as const)
    expect(await putAs('tenant', path, body)).toMatch(/^403 .*rollcall-consul-node/);
  expect(await putAs('hosts', 'catalog/register', { ...node, Service })).toMatch(/^403/);
  expect(await putAs('tenant', 'catalog/register', { ...node, Service })).toBe('200 true');
  await putAs('tenant', 'catalog/deregister', { Node: 'stored' });
  expect(api.instance('rollcall-consul-node:stored')).toBeDefined();
});

test.each([
  ['tenant', 'catalog/services', 'true'],
  ['tenant', 'health/service/shop', null],
  ['reader', 'catalog/services', null],
  ['none', 'catalog/services', null],
])('for %s, %s is marked as filtered: %s', async (name, path, expected) => {
  const { headers } = await api.fetch(`/v1/${path}?token=${tokens.get(name)}`);
  expect(headers.get('x-consul-results-filtered-by-acls')).toBe(expected);
});
