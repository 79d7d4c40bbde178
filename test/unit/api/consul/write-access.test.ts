// Permissions and tenant isolation of the Consul write routes.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { TokenSource } from '../../../../src/client/index.ts';
import { clientFor } from '../../../support/client-for.ts';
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
  const grants = { reader: 'read:*', tenant: 'register,deregister:default/shop' };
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
