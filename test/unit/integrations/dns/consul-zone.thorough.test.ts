// The `consul.` zone, with services registered through the Consul-compatible API and natively.
import { type Answer, encode, type Question } from 'dns-packet';
import { expect, test } from 'vitest';
import type { CommandBody } from '../../../../src/core/registry/index.ts';
import {
  type DnsResponse,
  queryOf,
  queryOverTcp,
  queryOverUdp,
} from '../../../support/dns-client.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { hasLoopbackRange } from '../../../support/loopback-range.ts';
import { pollUntil } from '../../../support/poll.ts';
import { makeGrant } from '../../core/registry/access-fixture.ts';
import { put as putDefinition } from '../../core/registry/definitions/definition-fixture.ts';
import { deregister, selectorOf } from '../../core/registry/fixtures.ts';
import { fromAgent, startConsulFixture } from '../consul/api/consul-fixture.ts';
import { newestLevel } from '../../api/grpc/server-fixture.ts';
import { edns, startDnsFixture } from './dns-fixture.ts';

const dns = disposeAfterAll(await startDnsFixture({ consulDatacenter: 'dc1' }));
const { node } = dns.env;
const consul = disposeAfterAll(await startConsulFixture({ env: dns.env }));
const server = { host: '127.0.0.1', port: dns.port };
const WRITE = { requestId: '', actor: '', from: '' };
await newestLevel(node);

async function put(path: string, body?: object): Promise<void> {
  const { status, text } = await consul.send('PUT', `/v1/${path}`, body, fromAgent('127.0.0.50'));
  expect(status, text).toBe(200);
}

const order = { Name: 'Order_Api', Weights: { Passing: 7, Warning: 2 } };
for (const service of [
  { ...order, ID: 'o1', Address: '127.0.0.7', Port: 80, Tags: ['V1.2', 'blue'] },
  { ...order, ID: 'o2', Address: '::1', Port: 81, Check: { TTL: '1h', Status: 'warning' } },
  { ...order, ID: 'o3', Address: '127.0.0.8', Port: 82, Tags: ['red'], Check: { TTL: '1h' } },
  { Name: 'zero' },
  { Name: 'named', Address: 'db.example.test', Port: 5 },
  { Name: 'mixed', ID: 'm1', Address: 'db.example.test', Port: 5 },
  { Name: 'mixed', ID: 'm2', Address: '127.0.0.9', Port: 5 },
  { Name: 'down', Port: 5, Check: { TTL: '1h' } },
  { Name: 'flip', Port: 5, Weights: order.Weights, Check: { TTL: '1h', Status: 'passing' } },
]) {
  await put('agent/service/register', service);
}
await put('catalog/register', {
  Node: 'Ext.One',
  Address: '127.0.0.20',
  Service: { Service: 'e' },
});
await put('catalog/register', {
  Node: 'far',
  Address: 'h.example.test',
  Service: { Service: 'f' },
});
await dns.register('p1', { host: '127.0.0.30', port: 1, weight: 300 });
await dns.register('p2', { host: '127.0.0.30', port: 2, weight: 300 });
await dns.register('p3', { host: '127.0.0.30', port: 2, weight: 300 });
await dns.register('x', { namespace: 'shop', serviceName: 'cart', host: '127.0.0.31' });

function textOf(record: Answer): string {
  if (record.type !== 'SRV') {
    const data = 'data' in record && typeof record.data === 'string' ? record.data : '';
    return `${record.type} ${data}`;
  }
  const { priority, weight, port, target } = record.data;
  return `SRV ${priority} ${weight} ${port} ${target}`;
}

/** The answer records, or the reason why there are none. Checks the TTLs and the SOA record. */
function summaryOf(response: DnsResponse): string {
  const { rcode, answers = [], authorities = [], additionals = [] } = response;
  for (const record of [...answers, ...authorities, ...additionals]) {
    expect(record).toMatchObject({ ttl: 0 });
  }
  if (answers.length > 0) return answers.map(textOf).toSorted().join(', ');
  if (rcode === 'NOERROR' || rcode === 'NXDOMAIN') {
    expect(authorities).toMatchObject([{ type: 'SOA', name: 'consul', data: { minimum: 0 } }]);
  }
  return rcode === 'NOERROR' ? 'NODATA' : rcode;
}

const resolve = async (name: string, type: string): Promise<string> =>
  summaryOf(await dns.query(name, type as Question['type']));

const becomes = (name: string, type: string, expected: string): Promise<unknown> =>
  pollUntil(async () => (await resolve(name, type)) === expected, {
    what: `${name} to return ${expected}`,
  });

const V6_NAME = `${'1'.padStart(32, '0')}.addr.dc1.consul`;
const BLUE = 'SRV 1 7 80 7f000007.addr.dc1.consul';
const BOTH = `SRV 1 2 81 ${V6_NAME}, ${BLUE}`;

test.for([
  ['Order_Api.service.consul', 'A', 'A 127.0.0.7'],
  ['order-api.service.dc1.consul', 'AAAA', 'AAAA ::1'],
  ['order_api.service.DC1.dc.consul', 'SRV', BOTH],
  ['order_api.service.consul', 'ANY', 'A 127.0.0.7, AAAA ::1'],
  ['order_api.service.consul', 'TXT', 'NODATA'],
  ['order/api.service.consul', 'A', 'NXDOMAIN'],
  ['v1.2.order_api.service.consul', 'SRV', BLUE],
  ['BLUE.order_api.service.consul', 'AAAA', 'NODATA'],
  ['2.order_api.service.consul', 'A', 'NODATA'],
  ['v1.order_api.service.consul', 'A', 'NXDOMAIN'],
  ['red.order_api.service.consul', 'A', 'NXDOMAIN'],
  ['_order_api._tcp.consul', 'SRV', BOTH],
  ['_order_api._tcp.service.dc1.consul', 'SRV', BOTH],
  ['_order_api._blue.dc1.consul', 'SRV', BLUE],
  ['_order_api._udp.service.consul', 'SRV', 'NXDOMAIN'],
  ['zero.service.consul', 'SRV', 'SRV 1 1 0 7f000032.addr.dc1.consul'],
  ['named.service.consul', 'A', 'CNAME db.example.test'],
  ['named.service.consul', 'SRV', 'SRV 1 1 5 db.example.test'],
  ['mixed.service.consul', 'A', 'A 127.0.0.9'],
  ['mixed.service.consul', 'AAAA', 'NODATA'],
  ['down.service.consul', 'A', 'NXDOMAIN'],
  ['absent.service.consul', 'A', 'NXDOMAIN'],
  ['cart.service.consul', 'A', 'NXDOMAIN'],
  ['ip-127-0-0-50.node.consul', 'A', 'A 127.0.0.50'],
  ['ip-127-0-0-30.node.dc1.consul', 'A', 'A 127.0.0.30'],
  ['ip-127-0-0-31.node.consul', 'A', 'NXDOMAIN'],
  ['ext.one.node.consul', 'A', 'A 127.0.0.20'],
  ['ext.one.node.consul', 'AAAA', 'NODATA'],
  ['one.node.consul', 'A', 'NODATA'],
  ['far.node.consul', 'A', 'CNAME h.example.test'],
  ['7f000007.addr.dc1.consul', 'A', 'A 127.0.0.7'],
  ['7f000007.addr.consul', 'AAAA', 'NODATA'],
  [V6_NAME, 'AAAA', 'AAAA ::1'],
  ['7f00.addr.dc1.consul', 'A', 'NXDOMAIN'],
  ['consul', 'NS', 'NS ns.consul'],
  ['ns.consul', 'A', 'A 127.0.0.1'],
  ...['consul', 'service.consul', 'dc1.consul', 'dc.consul', 'dc1.dc.consul', 'node.dc1.consul']
    .concat('addr.dc1.consul', '_tcp.consul', '_blue.service.consul')
    .map((name) => [name, 'A', 'NODATA']),
  ['order_api.service.dc2.consul', 'A', 'SERVFAIL'],
  ['_order_api._tcp.dc2.dc.consul', 'SRV', 'SERVFAIL'],
  ['x.query.consul', 'A', 'NXDOMAIN'],
  ['example.org', 'A', 'REFUSED'],
])('%s %s returns %s', async ([name = '', type = '', expected]) => {
  expect(await resolve(name, type)).toBe(expected);
});

test('the apex has an SOA record', async () => {
  const { answers } = await dns.query('consul', 'SOA');
  expect(answers).toMatchObject([{ name: 'consul', ttl: 0, data: { mname: 'ns.consul' } }]);
});

test('instances on one host share a target, whose address is listed once', async () => {
  for (const name of ['payment.service.consul', '_payment._tcp.service.dc1.consul']) {
    const response = await dns.query(name, 'SRV');
    const target = '7f00001e.addr.dc1.consul';
    expect(summaryOf(response)).toBe(`SRV 1 3 1 ${target}, SRV 1 3 2 ${target}`);
    expect(response.additionals).toMatchObject([{ name: target, data: '127.0.0.30' }]);
  }
  const { answers } = await dns.query('payment.default.svc.cluster.local', 'A');
  expect(answers).toMatchObject([{ ttl: 5, data: '127.0.0.30' }]);
});

test.for(['A', 'SRV', 'ANY'])('one client gets each %s record first', async (name) => {
  const type = name as Question['type'];
  const hosts = ['127.0.0.61', '127.0.0.62', 'localhost', '127.0.0.63'];
  for (const [at, host] of hosts.entries()) {
    await dns.register(`spread${at}`, { serviceName: 'spread', host });
  }
  const count = type === 'SRV' ? 4 : 3;
  const firsts = new Set<string>();
  const complete = await dns.query('spread.service.consul', type);
  for (let query = 0; query < 100 && firsts.size < count; query++) {
    const response = await dns.query('spread.service.consul', type);
    expect(summaryOf(response)).toBe(summaryOf(complete));
    expect(response.additionals).toEqual(complete.additionals);
    firsts.add(response.answers?.map(textOf)[0] ?? '');
  }
  expect(firsts.size).toBe(count);
});

test('a truncated response has whole records, wherever it starts', async () => {
  for (const length of [10, 30, 45, 60]) {
    const host = `${'b'.repeat(length)}.`.repeat(4).concat('test');
    await dns.register(`uneven${length}`, { serviceName: 'uneven', host, port: length });
  }
  const query = encode(queryOf('uneven.service.consul', 'SRV'));
  const orders = new Set<string>();
  for (let attempt = 0; attempt < 100 && orders.size < 4; attempt++) {
    const { answers = [], flag_tc: isTruncated } = await dns.send(query);
    expect(isTruncated).toBe(true);
    orders.add(answers.map((one) => (one.type === 'SRV' ? one.data.port : 0)).join());
  }
  expect([...orders].toSorted()).toEqual(['10,30,45', '30,45', '45', '60,10']);
});

test('answers follow the status of a check, and new native hosts', async () => {
  const name = 'flip.service.consul';
  await becomes(name, 'SRV', 'SRV 1 7 5 7f000032.addr.dc1.consul');
  await put('agent/check/warn/service:flip');
  await becomes(name, 'SRV', 'SRV 1 2 5 7f000032.addr.dc1.consul');
  await put('agent/check/fail/service:flip');
  await becomes(name, 'SRV', 'NXDOMAIN');
  expect(await resolve('ip---1.node.consul', 'AAAA')).toBe('NXDOMAIN');
  await dns.register('six', { serviceName: 'six', host: '::1' });
  await becomes('ip---1.node.consul', 'AAAA', 'AAAA ::1');
});

test('a response that omits records has TC set, over UDP and TCP', async () => {
  const host = `${'a'.repeat(60)}.`.repeat(4).concat('test');
  const register = (port: number): Promise<void> =>
    dns.register(`big${port}`, { serviceName: 'big', host, port });
  const query = queryOf('big.service.consul', 'SRV');
  await Promise.all([1, 2, 3].map(register));
  expect(await dns.send(encode(query))).toMatchObject({ flag_tc: true });
  const complete = await queryOverTcp(server, query, 5000);
  expect([complete.flag_tc, complete.answers?.length]).toEqual([false, 3]);
  await Promise.all(Array.from({ length: 260 }, (_, index) => register(4 + index)));
  const isTruncated = async (): Promise<boolean> =>
    (await queryOverTcp(server, query, 5000)).flag_tc;
  await pollUntil(isTruncated, { what: 'TC over TCP' });
  // This node is listed after several pages of the scan.
  await dns.register('last', { serviceName: 'last', host: '127.0.0.41' });
  await becomes('ip-127-0-0-41.node.consul', 'A', 'A 127.0.0.41');
});

test('a load balancer gets all records that fit in 8192 bytes, and always the same', async () => {
  const serviceName = 'wide';
  const register = (port: number): Promise<void> =>
    dns.register(`wide${port}`, { serviceName, host: `127.0.2.${port}`, port });
  const name = `_${serviceName}._tcp.service.consul`;
  const portsFor = async (udpPayloadSize: number, from?: string): Promise<number[]> => {
    const query = { ...queryOf(name, 'SRV'), additionals: edns({ udpPayloadSize }) };
    const { answers = [] } = await queryOverUdp(server, [encode(query)], 5000, from);
    return answers.map((one) => (one.type === 'SRV' ? one.data.port : 0)).toSorted((a, b) => a - b);
  };
  await Promise.all(Array.from({ length: 40 }, (_, at) => register(1 + at)));
  expect([(await portsFor(8192)).length, (await portsFor(1232)).length]).toEqual([40, 26]);
  await Promise.all(Array.from({ length: 160 }, (_, at) => register(41 + at)));
  const count = async (): Promise<number | undefined> =>
    (await queryOverTcp(server, queryOf(name, 'SRV'), 5000)).answers?.length;
  await pollUntil(async () => (await count()) === 200, { what: 'all instances' });
  const first = await portsFor(8192);
  expect(first).toHaveLength(184);
  for (const size of [8192, 8192, 65_535]) expect(await portsFor(size)).toEqual(first);
  if (!hasLoopbackRange) return;
  // Two neighbouring load balancers omit different instances.
  expect(new Set([...first, ...(await portsFor(8192, '127.0.0.2'))]).size).toBe(200);
});

test('an IPv4-mapped address is an IPv4 address', async () => {
  await dns.register('mapped', { serviceName: 'mapped', host: '::ffff:127.0.0.91', port: 1 });
  await becomes('mapped.service.consul', 'A', 'A 127.0.0.91');
  await becomes('mapped.service.consul', 'SRV', 'SRV 1 1 1 7f00005b.addr.dc1.consul');
  await becomes('ip-127-0-0-91.node.consul', 'A', 'A 127.0.0.91');
  expect((await dns.query('mapped.service.consul', 'AAAA')).answers).toEqual([]);
  const native = await dns.query('mapped.default.svc.cluster.local', 'SRV');
  expect(native.additionals?.map(textOf)).toContain('A 127.0.0.91');
  expect((await consul.fetch('/v1/catalog/service/mapped')).json).toMatchObject([
    { Node: 'ip-127-0-0-91', Address: '127.0.0.91', ServiceAddress: '127.0.0.91' },
  ]);

  const Address = '::ffff:127.0.0.92';
  await put('agent/service/register', { Name: 'stated', Address });
  await becomes('stated.service.consul', 'A', 'A 127.0.0.92');
  expect((await consul.fetch('/v1/catalog/service/stated')).json).toMatchObject([
    { ServiceAddress: Address, ServiceTaggedAddresses: { lan_ipv4: { Address: '127.0.0.92' } } },
  ]);
  await put('catalog/register', { Node: 'dual-stack', Address });
  await becomes('92.0.0.127.in-addr.arpa', 'PTR', 'PTR dual-stack.node.dc1.consul');
});

test.for([
  ['four', '127.0.1.1', 'lan_ipv6', '::1', 'A 127.0.1.1', 'AAAA ::1'],
  ['six-first', '::1', 'lan_ipv4', '127.0.1.1', 'A 127.0.1.1', 'AAAA ::1'],
  ['wan-only', '127.0.1.1', 'wan_ipv6', '::1', 'A 127.0.1.1', ''],
  ['wrong-family', '127.0.1.1', 'lan_ipv6', '127.0.1.2', 'A 127.0.1.1', ''],
] as const)('%s: %s with the tagged address %s', async ([Name, Address, tag, other, a, aaaa]) => {
  const TaggedAddresses = { [tag]: { Address: other, Port: 0 } };
  await put('agent/service/register', { Name, Address, TaggedAddresses });
  await becomes(`${Name}.service.consul`, 'A', a);
  expect((await dns.query(`${Name}.service.consul`, 'AAAA')).answers?.map(textOf).join()).toBe(
    aaaa,
  );
});

test('a drain does not wait for answers with TTL 0', async () => {
  await dns.register('leaving', { serviceName: 'leaving', host: '127.0.0.40' });
  expect(await resolve('leaving.service.consul', 'A')).toBe('A 127.0.0.40');
  const { revision } = await node.writes.execute(deregister('leaving'), WRITE);
  const target = { namespace: 'default', instanceId: 'leaving', revision };
  expect(await node.drains.wait(target, { untilMs: performance.now() + 4000 })).toBe(0);
  expect(await resolve('leaving.service.consul', 'A')).toBe('NXDOMAIN');
});

async function splitShop(Name: string, percent: number, canary: object = {}): Promise<void> {
  const base = { Name, Port: 1 };
  await put('agent/service/register', { ...base, ID: `${Name}1`, Address: '127.0.1.1' });
  await put('agent/service/register', {
    ...base,
    ID: `${Name}2`,
    Address: '127.0.1.2',
    Tags: ['new'],
    ...canary,
  });
  const split = [{ selector: selectorOf({ tags: ['new'] }), percent }];
  await node.writes.execute(putDefinition(node.registry, { name: Name, split }), WRITE);
}

test('a split keeps its precision in both of Consul’s weights', async () => {
  const Check = { TTL: '1h', Status: 'warning' };
  await splitShop('warned', 1, { Weights: { Passing: 4, Warning: 2 }, Check });
  expect(await resolve('warned.service.consul', 'SRV')).toMatch(/^SRV 1 300 .*, SRV 1 59400 /);
});

test('under a split, the first address follows the weights', async () => {
  await splitShop('shop', 10);
  let canary = 0;
  for (let query = 0; query < 400; query++) {
    const { answers = [] } = await dns.query('shop.service.consul', 'A');
    if (answers.map(textOf)[0] === 'A 127.0.1.2') canary += 1;
  }
  expect(Math.abs(canary - 45)).toBeLessThan(40);
});

test('the zone is not served unless it is enabled', async () => {
  await using plain = await startDnsFixture();
  expect(await plain.query('consul.service.consul', 'A')).toMatchObject({ rcode: 'REFUSED' });
});

const network = (name: string, allow: string, range: string): CommandBody =>
  makeGrant(name, allow, { credential: { kind: 'network', ranges: [range] } });

const queryFrom = async (from: string, name: string): Promise<string> =>
  summaryOf(await queryOverUdp(server, [encode(queryOf(name, 'A'))], 5000, from));

// Runs last, because it enables access control.
test('hidden services and nodes are indistinguishable from absent ones', async () => {
  const write = (body: CommandBody): Promise<unknown> =>
    node.writes.execute(body, {
      ...WRITE,
      grant: node.registry.grants.byName('bootstrap')?.number,
    });
  await write(makeGrant('bootstrap', 'all:*', { purpose: 'bootstrap' }));
  await write(network('office', 'dns:default/payment', '127.0.1.0/24'));
  await write(network('host', 'dns:*', '127.0.0.1/32'));
  await becomes('payment.service.consul', 'A', 'A 127.0.0.30');
  expect(await queryFrom('127.0.2.1', 'payment.service.consul')).toBe('REFUSED');
  for (const name of ['payment.service.consul', 'ip-127-0-0-30.node.consul']) {
    expect(await queryFrom('127.0.1.1', name)).toBe('A 127.0.0.30');
  }
  const member = node.status().nodeId;
  for (const name of ['order_api.service', '2.order_api.service', 'one.node']
    .concat('ip-127-0-0-50.node', 'ip-127-0-0-41.node', `${member}.node`)
    .map((start) => `${start}.consul`)) {
    // The unrestricted query fills the cache first.
    expect(await resolve(name, 'A'), name).not.toBe('NXDOMAIN');
    expect(await queryFrom('127.0.1.1', name), name).toBe('SERVFAIL');
  }
  for (const start of [
    'absent.service',
    'tag.absent.service',
    '_absent._tag.service',
    'absent.node',
  ])
    expect(await queryFrom('127.0.1.1', `${start}.consul`), start).toBe('SERVFAIL');
  expect(await queryFrom('127.0.1.1', 'absent.payment.service.consul')).toBe('NXDOMAIN');
});
