// `rollcall callers` and the blockers of a drain, with real clients of one node.
import { Metadata } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import type { ListCallersResponse__Output as Callers } from '../../../../src/shared/schema/gen/rollcall/v1/ListCallersResponse.ts';
import { AdsClient } from '../../../support/ads-client.ts';
import { rpc, withToken } from '../../../support/grpc-client.ts';
import {
  call,
  instance,
  newestLevel,
  type ServerFixture,
  startFixture,
} from '../../api/grpc/server-fixture.ts';
import { startDnsFixture } from '../../integrations/dns/dns-fixture.ts';
import { runAt } from './live-cli.ts';

const POLL = { timeout: 30_000 };

function headers(client: string): Metadata {
  const metadata = new Metadata();
  metadata.set('rollcall-client', client);
  return metadata;
}

const register = ({ address }: ServerFixture, service: string, host = '127.0.0.9') =>
  runAt(
    address,
    `register --service ${service} --id ${service}-1 --host ${host} --port 1 --ttl 1h`,
  );

const callers = async ({ address }: ServerFixture, args: string) =>
  (JSON.parse((await runAt(address, `callers --json ${args}`)).out) as Callers).callers;

/** Acknowledges nothing. */
async function watch(
  client: ReturnType<ServerFixture['registry']>,
  metadata: Metadata,
  services: string[],
) {
  const stream = client.watch(metadata).on('error', () => undefined);
  stream.write({ acknowledges: true, selector: { services } });
  await new Promise((resolve) => stream.on('data', resolve));
  return stream;
}

test('a drain names a watcher and an xDS client, but only to an operator', async () => {
  await using env = await startFixture();
  await newestLevel(env.node);
  await register(env, 'pay');
  const admin = (await runAt(env.address, 'token bootstrap')).out;
  const rollcall = (line: string, token = admin) =>
    runAt(env.address, line, { environment: { ROLLCALL_TOKEN: token } });
  const shop = (
    await rollcall('token create shop --allow deregister:default/pay --allow operate:default/cart')
  ).out;
  const metadata = headers('reports; go/1');
  metadata.set('authorization', `Bearer ${shop}`);
  (await watch(env.registry(), metadata, ['pay', 'cart'])).write({
    partial: { in_use: ['pay-1'] },
  });
  using xds = new AdsClient(env.address, { authorization: `Bearer ${shop}` });
  xds.subscribe('eds', ['pay', 'pay.default'], { node: { id: 'edge-1' } });
  await xds.accept('eds');
  const drain = async (token: string) => (await rollcall('deregister pay-1 --drain 1s', token)).out;
  await expect
    .poll(() => drain(admin), POLL)
    .toMatch(
      /\(watcher "reports" of shop at 127.0.0.1:\d+ has requests in flight; xDS client "edge-1" of shop at \S+ is \d+ s behind\)$/,
    );
  expect(await drain(shop)).toMatch(/2 watchers may still be using it$/);
  expect((await rollcall('callers default/pay')).out).toMatch(
    /edge-1 +shop +127.0.0.1 +xds +\S+ +1 +\d+ s behind/,
  );
  expect((await rollcall('callers pay', shop)).err).toContain(
    'no permission to operate default/pay',
  );
  const { out } = await rollcall('callers -A', shop);
  expect(out).toContain('cart');
  expect(out).not.toContain('pay');
});

test('a watch takes the name of a later registration, and stays listed when it ends', async () => {
  await using env = await startFixture();
  expect(await runAt(env.address, 'callers pay')).toMatchObject({
    exitCode: 0,
    out: '',
    err: expect.stringMatching(/^No lookup observed since.*\nThere is no service pay /),
  });
  const client = env.registry();
  const stream = await watch(client, headers('; node/1'), ['pay']);
  await call((done) =>
    client.register({ instance: instance() }, headers('shop; node/1'), done as never),
  );
  expect(await callers(env, '--of shop')).toMatchObject([
    { service_name: 'pay', software: 'node/1', streams: 1, missing: true },
  ]);
  stream.cancel();
  await expect.poll(() => callers(env, '--of shop'), POLL).toMatchObject([{ streams: 0 }]);
});

test('declared names are truncated and stay text, and a watch of everything is no edge', async () => {
  await using env = await startFixture();
  const client = env.registry();
  await watch(client, headers('mirror'), []);
  for (const name of ['%22]\\%0A&lt%3B%', encodeURIComponent('€'.repeat(50))])
    await watch(client, headers(name), ['pay']);
  const names = ['mirror', '"]\\\u{fffd}&lt;%', '€'.repeat(42)];
  expect((await callers(env, 'pay')).map((one) => one.declared_name)).toEqual(names);
  const { out } = await runAt(env.address, 'callers -A -o dot');
  expect(out).toContain('[label="\\"]\\\\\u{fffd}&amp;lt;%"]');
  expect(out).not.toContain('mirror');
  const { next_page_token: token } = await rpc(client, 'listCallers', { page_size: 2 });
  expect(await rpc(client, 'listCallers', { page_token: token })).toMatchObject({
    callers: [{ declared_name: names[2] }],
    next_page_token: '',
  });
  await expect(rpc(client, 'listCallers', { page_token: 'x' })).rejects.toThrow('page_token');
});

test('DNS and list clients are guessed to be the only service at their address', async () => {
  await using dns = await startDnsFixture();
  const { env } = dns;
  await register(env, 'pay');
  await register(env, 'shop', '127.0.0.1');
  for (const name of ['pay', 'typo']) await dns.query(`${name}.default.svc.cluster.local`, 'A');
  await rpc(env.registry(), 'listInstances', { selector: { services: ['pay'] } });
  await expect
    .poll(() => callers(env, '--of shop'), POLL)
    .toMatchObject([
      { service_name: 'pay', api: 'dns', drains_wait: true, missing: false },
      { service_name: 'pay', api: 'list', drains_wait: false },
      { service_name: 'typo', api: 'dns', missing: true },
    ]);
  await register(env, 'cart', '127.0.0.1');
  expect(await callers(env, '--of shop')).toEqual([]);
});

test("another team's watcher of all namespaces neither delays a drain nor appears in it", async () => {
  await using env = await startFixture();
  await newestLevel(env.node);
  await register(env, 'pay');
  const bank = (await runAt(env.address, 'token create bank --allow all:bank/*')).out;
  const environment = { ROLLCALL_TOKEN: (await runAt(env.address, 'token bootstrap')).out };
  const rollcall = async (line: string) => (await runAt(env.address, line, { environment })).out;
  const stream = env
    .registry(withToken(bank))
    .watch()
    .on('error', () => undefined);
  stream.write({ acknowledges: true, selector: { namespace: '*' } });
  await new Promise((resolve) => stream.on('data', resolve));
  stream.write({ partial: { in_use: ['pay-1@alias'] } });
  await expect.poll(() => rollcall('callers -A'), POLL).toContain('using pay-1@alias');
  const out = await rollcall('deregister pay-1 --drain 1s');
  expect([out.includes('pay-1'), out.includes('bank')]).toEqual([true, false]);
});
