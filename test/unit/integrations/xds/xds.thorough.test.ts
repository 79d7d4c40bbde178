// The xDS server: resources, the state-of-the-world protocol, drains, access control and limits.
import { credentials, status } from '@grpc/grpc-js';
import { describe, expect, test } from 'vitest';
import { clientConstructors } from '../../../../src/shared/schema/clients.ts';
import { AdsClient } from '../../../support/ads-client.ts';
import { closing } from '../../../support/disposable.ts';
import { rpc, withToken } from '../../../support/grpc-client.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { until } from '../../../support/poll.ts';
import {
  instance,
  newestLevel,
  type ServerFixture,
  startFixture,
} from '../../api/grpc/server-fixture.ts';

const env = disposeAfterAll(await startFixture({ limits: { drainMinMs: 100 } }));
const registry = env.registry();

const register = (service: string, id: string, fields: object = {}, client = registry) =>
  rpc(client, 'register', {
    instance: instance({ service_name: service, instance_id: id, ttl_ms: 600_000, ...fields }),
  });

/** Deregisters the instance, and resolves with the number of clients that may still call it. */
async function drain(id: string, timeoutMs: number): Promise<number> {
  const request = { instance_id: id, drain: { timeout_ms: timeoutMs } };
  return (await rpc(registry, 'deregister', request)).watchers_pending;
}

/** A client that has received and acknowledged the endpoints of the service. */
async function subscribed(name: string): Promise<AdsClient> {
  const client = new AdsClient(env.address);
  client.subscribe('eds', [name]);
  await client.accept('eds');
  return client;
}

describe('resources', () => {
  test('list healthy instances with IP addresses, and merge duplicates', async () => {
    const hosts = ['10.0.0.1', '::ffff:10.0.0.1', '2001:db8::1', '2001:DB8:0::1', 'a.example'];
    for (const [at, host] of hosts.entries()) await register('mixed', `m${at}`, { host });
    await register('mixed', 'starting', { host: '10.0.0.2', lifecycle: 'STARTING' });
    await register('mixed', 'admin', { host: '10.0.0.3', weight: 7, ports: { admin: 9000 } });
    using client = new AdsClient(env.address);
    client.subscribe('eds', ['mixed', 'Mixed.default:443', 'admin.mixed.default', 'no', '/?']);
    const endpoints = {};
    while (Object.keys(endpoints).length < 5) {
      Object.assign(endpoints, (await client.accept('eds')).endpoints);
    }
    const main = ['10.0.0.1 8080 200/200', '10.0.0.3 8080 7/7', '2001:db8::1 8080 200/200'];
    expect(endpoints).toEqual({
      mixed: main,
      'Mixed.default:443': main,
      'admin.mixed.default': ['10.0.0.3 9000 7/7'],
      no: [],
      '/?': [],
    });
    const { summary } = await rpc(registry, 'explain', { service_name: 'mixed' });
    expect(summary).toContain('xDS clients do not receive m4:');
    expect(summary).toContain('DNS name omit m4:');
  });

  test('exist for unknown services, and wildcard LDS is empty', async () => {
    using client = new AdsClient(env.address);
    client.subscribe('sds', ['ignored']);
    client.subscribe('lds', []);
    client.subscribe('cds', ['nothing']);
    expect((await client.accept('lds')).names).toEqual([]);
    expect((await client.accept('cds')).names).toEqual(['nothing']);
    client.subscribe('lds', ['nothing', 'else:80']);
    expect((await client.accept('lds')).names).toEqual(['else:80', 'nothing']);
  });

  test('for grpc-java, which ignores an empty list, drop all calls instead', async () => {
    const dropAll = { java: ['127.0.0.1 0 1/1', 'drop 100'] };
    using client = new AdsClient(env.address);
    client.subscribe('eds', ['java'], { node: { userAgentName: 'gRPC Java' } });
    expect((await client.accept('eds')).endpoints).toEqual(dropAll);
    await register('java', 'j1');
    expect((await client.accept('eds')).endpoints).toEqual({ java: ['10.0.0.1 8080 100/100'] });
    await rpc(registry, 'deregister', { instance_id: 'j1' });
    expect((await client.accept('eds')).endpoints).toEqual(dropAll);
  });

  test('of wildcard CDS follow the services, with the endpoints of a new cluster', async () => {
    using client = await subscribed('a.wild');
    client.subscribe('cds', []);
    expect((await client.accept('cds')).names).not.toContain('a.wild');
    await register('a', 'w1', { namespace: 'wild', lifecycle: 'STARTING' });
    expect((await client.accept('cds')).names).toContain('a.wild');
    expect((await client.accept('eds')).endpoints).toEqual({ 'a.wild': [] });
    await rpc(registry, 'deregister', { namespace: 'wild', instance_id: 'w1' });
    expect((await client.accept('cds')).names).not.toContain('a.wild');
  });
});

describe('a stream', () => {
  test('receives only changed endpoints, coalesced while a response is unacknowledged', async () => {
    using client = await subscribed('still');
    client.subscribe('eds', ['still', 'busy']);
    expect((await client.next('eds')).names).toEqual(['busy']);
    for (const port of [1, 2, 3]) await register('busy', 'b1', { port });
    await client.roundTrip();
    expect(client.unread('eds')).toBe(0);
    client.ack('eds');
    expect((await client.accept('eds')).endpoints).toEqual({ busy: ['10.0.0.1 3 100/100'] });
    await register('busy', 'b1', { port: 3, version: 'other' });
    await client.roundTrip();
    expect(client.unread('eds')).toBe(0);
  });

  test('receives a name again that it dropped and re-added at once', async () => {
    using client = await subscribed('again');
    client.subscribe('eds', []);
    client.subscribe('eds', ['again']);
    expect((await client.next('eds')).names).toEqual(['again']);
  });

  test('receives large endpoint sets in responses of at most 3 MiB', async () => {
    const instances = Array.from({ length: 1000 }, (_, at) =>
      instance({ service_name: 'large', instance_id: `l${at}`, port: at + 1, ttl_ms: 600_000 }),
    );
    await rpc(registry, 'registerBatch', { instances });
    using client = new AdsClient(env.address);
    const names = Array.from({ length: 80 }, (_, at) => `large:${at}`);
    client.subscribe('eds', names);
    const [first, second] = [await client.accept('eds'), await client.accept('eds')];
    expect(first.sizeBytes).toBeLessThan((3 << 20) + 100);
    expect([...first.names, ...second.names].toSorted()).toEqual(names.toSorted());
    expect(second.endpoints['large:79']).toHaveLength(1000);
  });

  test('receives each resource of a rejected response again, alone', async () => {
    using client = new AdsClient(env.address);
    client.subscribe('eds', ['/a', '/b']);
    await client.next('eds');
    client.ack('eds', { errorDetail: {} });
    expect((await client.next('eds')).names).toEqual(['/a']);
    client.ack('eds', { errorDetail: {} });
    expect((await client.accept('eds')).names).toEqual(['/b']);
    await client.roundTrip();
    expect(client.unread('eds')).toBe(0);
  });

  test('follows message_out_bytes, and names the limit if a response cannot be split', async () => {
    await using small = await startFixture({ limits: { messageOutBytes: 128 * 1024 } });
    const names = Array.from({ length: 2000 }, (_, at) => `/${at}`);
    using client = new AdsClient(small.address);
    client.subscribe('eds', names);
    expect((await client.accept('eds')).sizeBytes).toBeLessThan(129 * 1024);
    client.subscribe('lds', names);
    expect((await client.ended).details).toContain('message_out_bytes');
  });

  test.for([
    ['random bytes', (one: AdsClient) => one.write(Buffer.from([0x1a, 0x7f, 1])), 'request'],
    ['nested groups', (one: AdsClient) => one.write(Buffer.alloc(100_000, 0x7b)), 'request'],
    ['invalid UTF-8', (one: AdsClient) => one.write(Buffer.from([0x1a, 1, 0xff])), 'resource_'],
    ['a long name', (one: AdsClient) => one.subscribe('eds', ['a'.repeat(256)]), 'resource_'],
    [
      '10,001 names',
      (one: AdsClient) => one.subscribe('eds', Array(10_001).fill('a')),
      'resource_',
    ],
  ] as const)('that sends %s ends alone', async ([name, send, field]) => {
    const service = name.toLowerCase().replaceAll(/\W/g, '');
    using other = await subscribed(service);
    using client = await subscribed(service);
    send(client);
    const { code, details } = await client.ended;
    expect([code, details.startsWith(field)]).toEqual([status.INVALID_ARGUMENT, true]);
    await register(service, service);
    expect((await other.next('eds')).endpoints[service]).toHaveLength(1);
  });

  test('counts as one watch until it ends', async () => {
    await until('earlier streams to end', () => env.node.watches.count === 0);
    {
      using client = await subscribed('counted');
      await client.roundTrip();
      expect(env.node.watches.count).toBe(1);
    }
    await until('the stream to end', () => env.node.watches.count === 0);
  });

  test('with a later version gets nothing until a quorum confirms the node', async () => {
    await using cluster = await startFixture({ members: 3 });
    cluster.network.partition('n1 | n2 n3');
    using behind = new AdsClient(cluster.address);
    using fresh = new AdsClient(cluster.address);
    behind.subscribe('eds', ['payment'], { versionInfo: '999999' });
    await until('the stream to open', () => cluster.node.watches.count === 1);
    fresh.subscribe('eds', ['payment']);
    await fresh.accept('eds');
    await fresh.roundTrip();
    expect(behind.unread('eds')).toBe(0);
    cluster.network.heal();
    expect((await behind.next('eds')).names).toEqual(['payment']);
  });
});

describe.concurrent('a drain', () => {
  test('waits for the ACK, and for one more second', async () => {
    await register('acked', 'acked');
    await register('acked', 'acked-peer');
    using client = await subscribed('acked');
    expect(await drain('acked', 200)).toBe(1);
    await client.next('eds');
    const ackedAtMs = performance.now();
    client.ack('eds');
    expect(await drain('acked', 20_000)).toBe(0);
    expect(performance.now() - ackedAtMs).toBeGreaterThanOrEqual(1000);
  });

  test('keeps waiting after a NACK, which is logged with the node id', async () => {
    await register('nacked', 'nacked');
    using client = new AdsClient(env.address);
    client.subscribe('eds', ['nacked'], { node: { id: 'checkout-1' } });
    await client.accept('eds');
    const draining = drain('nacked', 1500);
    await client.next('eds');
    client.ack('eds', { errorDetail: { message: 'no good' } });
    expect(await draining).toBe(1);
    const entry = { msg: 'xds_nack', xdsNode: 'checkout-1', detail: 'no good' };
    expect(env.logged).toContainEqual(expect.objectContaining(entry));
  });

  test('waits longer for a client whose stream has ended', async () => {
    await register('closed', 'closed');
    await register('closed', 'closed-peer');
    (await subscribed('closed'))[Symbol.dispose]();
    expect(await drain('closed', 1500)).toBe(1);
  });

  test('does not wait for a change that leaves the endpoints as they are', async () => {
    await register('named', 'named', { host: 'a.example' });
    using client = await subscribed('named');
    expect(await drain('named', 20_000)).toBe(0);
    expect(client.unread('eds')).toBe(0);
  });

  test('waits for a reconnected client until its first ACK', async () => {
    await register('resumed', 'resumed');
    await rpc(registry, 'deregister', { instance_id: 'resumed' });
    using client = new AdsClient(env.address);
    client.subscribe('eds', ['resumed'], { versionInfo: '1' });
    await client.next('eds');
    expect(await drain('resumed', 200)).toBe(1);
    client.ack('eds');
    expect(await drain('resumed', 20_000)).toBe(0);
  });

  test('does not wait for a reconnected client that already has the change', async () => {
    for (const id of ['gone', 'stays']) await register('current', id);
    const { revision } = await rpc(registry, 'deregister', { instance_id: 'gone' });
    using client = new AdsClient(env.address);
    client.subscribe('eds', ['current'], { versionInfo: revision });
    await client.next('eds');
    expect(await drain('gone', 200)).toBe(0);
    expect(await drain('stays', 200)).toBeGreaterThan(0);
  });
});

const accessClient = ({ address }: ServerFixture, token = '') =>
  closing(
    new (clientConstructors().Access)(address, credentials.createInsecure(), withToken(token)),
  );

test('access control applies to the header and to the metadata token, also after changes', async () => {
  await using cluster = await startFixture();
  await newestLevel(cluster.node);
  for (const name of ['open', 'secret']) await register(name, name, {}, cluster.registry());
  using anonymous = accessClient(cluster);
  using admin = accessClient(cluster, (await rpc(anonymous, 'bootstrap', {})).token);
  const { token } = await rpc(admin, 'createGrant', { name: 'app', allow: ['read:default/open'] });

  using without = new AdsClient(cluster.address);
  without.subscribe('eds', ['open']);
  expect(await without.ended).toMatchObject({
    code: status.UNAUTHENTICATED,
    details: expect.stringContaining('rollcall.token'),
  });

  using envoy = new AdsClient(cluster.address, { authorization: `Bearer ${token}` });
  envoy.subscribe('cds', []);
  expect((await envoy.accept('cds')).names).toEqual(['open.default']);
  using grpc = new AdsClient(cluster.address);
  const metadata = { fields: { 'rollcall.token': { stringValue: token } } };
  grpc.subscribe('eds', ['open'], { node: { id: 'a', metadata } });
  expect((await grpc.accept('eds')).endpoints['open']).toHaveLength(1);
  grpc.subscribe('eds', ['open', 'secret']);
  const isDenied = (): boolean => JSON.stringify(cluster.logged).includes('read default/secret');
  await until('the denial', isDenied);

  await rpc(admin, 'changeGrant', { name: 'app', allow: ['read:default/secret'] });
  expect((await envoy.accept('cds')).names).toEqual(['secret.default']);
  // A client that has the endpoints of `open` keeps them, also on a new stream.
  const secret = ['10.0.0.1 8080 100/100'];
  const { endpoints, version: versionInfo } = await grpc.accept('eds');
  expect(endpoints).toEqual({ secret });
  using resumed = new AdsClient(cluster.address);
  resumed.subscribe('eds', ['open', 'secret'], { node: { id: 'a', metadata }, versionInfo });
  expect((await resumed.accept('eds')).endpoints).toEqual({ secret });
  expect(JSON.stringify(cluster.logged)).toContain('app has no permission to read default/open');
  using fresh = new AdsClient(cluster.address);
  // A new client gets no resource for a hidden service, whether or not that exists.
  fresh.subscribe('eds', ['open', 'absent.other', 'secret'], { node: { id: 'b', metadata } });
  expect((await fresh.accept('eds')).endpoints).toEqual({ secret });
  await rpc(admin, 'changeGrant', { name: 'app', allow: ['read:default/*'] });
  for (const client of [grpc, fresh])
    expect((await client.accept('eds')).endpoints['open']).toHaveLength(1);

  await rpc(admin, 'revokeGrant', { name: 'app' });
  for (const { ended } of [envoy, grpc]) expect((await ended).code).toBe(status.UNAUTHENTICATED);
  expect(JSON.stringify(cluster.logged)).not.toContain(token);
});
