// The Catalog, Health, Agent and KV reads of the Consul-compatible API.
import { request } from 'node:http';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { loadConfig } from '../../../../../src/shared/config/load-config.ts';
import { newestLevel } from '../../../api/grpc/server-fixture.ts';
import type { HttpFixture } from '../../../api/http/http-fixture.ts';
import { fromAgent, startConsulFixture } from './consul-fixture.ts';
import { idsOf, indexOf, put } from './read-fixture.ts';

let api: HttpFixture;
const AGENT = '127.0.0.7';
const own = { headers: fromAgent(AGENT) };

beforeAll(async () => {
  api = await startConsulFixture();
  await newestLevel(api.env.node);
  const origin = { source: 'consul', agent: AGENT, details: '{"name":"Web"}' };
  const web = { serviceName: 'web', host: AGENT, ttlMs: 0 };
  await put(
    api,
    { ...web, instanceId: `w1:${AGENT}`, origin, tags: ['Blue', 'v1'] },
    { ...web, instanceId: `w2:${AGENT}`, origin, tags: ['v2'], lifecycle: 'draining' },
    { serviceName: 'pay', instanceId: 'p1', host: '127.0.0.8', tags: [] },
  );
});
afterAll(() => api[Symbol.asyncDispose]());

const catalog = async (path: string): Promise<never> =>
  (await api.fetch(`/v1/catalog/${path}`)).json;

const checkIds = async (path: string): Promise<string[]> => {
  const checks: { CheckID: string }[] = (await api.fetch(`/v1/health/${path}`)).json;
  return checks.map(({ CheckID }) => CheckID);
};

test.each([
  ['web', ['w1', 'w2']],
  ['WEB?stale&near=_agent&cached', ['w1', 'w2']],
  ['web?passing', ['w1']],
  ['web?passing=false', ['w1', 'w2']],
  ['web?tag=blue&tag=v1', ['w1']],
  ['web?tag=blue&tag=v2', []],
  ['web?node-meta=rack:1', []],
  ['web?filter=v2 in Service.Tags', ['w2']],
  ['web?filter=Service.ID matches `1$`', ['w1']],
  ['web?ns=other', []],
  ['pay?consistent', ['p1']],
  ['consul', ['consul']],
])('health/service/%s lists %j', async (path, ids) => {
  expect(idsOf(await api.fetch(`/v1/health/service/${path}`))).toEqual(ids);
});

test.each([
  'health/service/web?passing=maybe',
  'health/service/web?index=-1',
  'health/service/web?index=18446744073709551616',
  'health/service/web?wait=10',
  'health/service/web?stale&consistent',
  'health/service/absent?filter=Service.Nope == 1',
  'health/service/',
])('%s returns 400', async (path) => {
  expect((await api.fetch(`/v1/${path}`)).status).toBe(400);
});

test('the catalog lists services, nodes and the services of a node', async () => {
  expect(await catalog('services')).toEqual({ Web: ['Blue', 'v1', 'v2'], consul: [], pay: [] });
  expect(await catalog('services?filter=ServiceID == w2')).toEqual({ Web: ['v2'] });
  expect(await catalog('service/web?tag=v2')).toMatchObject([{ ServiceID: 'w2', Address: AGENT }]);
  expect(await catalog('nodes')).toMatchObject(
    ['ip-127-0-0-7', 'ip-127-0-0-8', 'n1'].map((name) => ({ Node: name })),
  );
  expect(Object.keys((await catalog('node/ip-127-0-0-7'))['Services'])).toEqual(['w1', 'w2']);
  expect(await catalog('node-services/n1')).toMatchObject({ Services: [{ ID: 'consul' }] });
  expect(await catalog('node/absent')).toBeNull();
  expect(await catalog('datacenters')).toEqual(['dc1']);
});

test("a node's check is listed once, and not among a service's checks", async () => {
  expect(await checkIds('node/ip-127-0-0-7')).toEqual([
    '_rollcall_status:w2',
    '_service_maintenance:w2',
    'serfHealth',
  ]);
  expect(await checkIds('checks/pay')).toEqual(['service:p1']);
  expect(await checkIds('state/critical')).toEqual([
    '_rollcall_status:w2',
    '_service_maintenance:w2',
  ]);
});

test("the agent routes show only the client's own instances", async () => {
  const status = async (path: string, init = own) => (await api.fetch(path, init)).status;
  const other = { headers: fromAgent('127.0.0.8') };
  expect(Object.keys((await api.fetch('/v1/agent/services', own)).json)).toEqual(['w1', 'w2']);
  expect((await api.fetch('/v1/agent/services', other)).json).toEqual({});
  const checks = await api.fetch('/v1/agent/checks', own);
  expect(Object.keys(checks.json)).toEqual(['_rollcall_status:w2', '_service_maintenance:w2']);
  expect(await status('/v1/agent/service/w1')).toBe(200);
  expect(await status('/v1/agent/service/w1', other)).toBe(404);
  expect(await status('/v1/agent/health/service/id/w1')).toBe(200);
  expect(await status('/v1/agent/health/service/name/pay')).toBe(404);
  const byName = await api.fetch('/v1/agent/health/service/name/Web?format=text', own);
  expect([byName.status, byName.text]).toEqual([503, 'maintenance']);
});

test.each([
  ['127.0.0.9, 127.0.0.8', '127.0.0.8'],
  ['127.0.0.9:4000, 127.0.0.1', '127.0.0.9'],
  ['::FFFF:127.0.0.9', '127.0.0.9'],
])('X-Forwarded-For: %s from a trusted proxy means the agent %s', async (hops, address) => {
  const { json } = await api.fetch('/v1/agent/self', { headers: fromAgent(hops) });
  expect(json).toMatchObject({ Member: { Addr: address } });
});

test('X-Forwarded-For from another client is ignored, and loopback is the advertised host', async () => {
  const settings = { proxies: [], advertisedHost: '127.0.0.5' };
  await using direct = await startConsulFixture({ env: api.env, settings });
  const { json } = await direct.fetch('/v1/agent/self', own);
  expect(json).toMatchObject({ Config: { NodeName: 'ip-127-0-0-5', Datacenter: 'dc1' } });
});

test('an agent write through an unlisted proxy is rejected', async () => {
  await using direct = await startConsulFixture({ env: api.env, settings: { proxies: [] } });
  const write = { ...own, method: 'PUT', body: JSON.stringify({ Name: 'proxied' }) };
  const { status, text: reason } = await direct.fetch('/v1/agent/service/register', write);
  expect([status, reason]).toEqual([400, expect.stringContaining('--consul-proxies')]);
});

test('Upgrade: h2c is ignored', async () => {
  const headers = { connection: 'Upgrade, HTTP2-Settings', upgrade: 'h2c', 'http2-settings': '' };
  const body = await new Promise((resolve, reject) => {
    request(`${api.url}/v1/catalog/datacenters`, { headers }, (reply) => resolve(text(reply)))
      .on('error', reject)
      .end();
  });
  expect(body).toBe('["dc1"]');
});

test('by default, a KV read fails and names both remedies', async () => {
  const flags = new Map([['node-id', 'n1']]);
  const { config } = loadConfig({ flags, environment: {}, readFile: () => '' });
  await using kv = await startConsulFixture({ settings: config.consul });
  const reply = await kv.fetch('/v1/kv/config/app?recurse');
  expect(`${reply.status} ${reply.text}`).toMatch(
    /^501 .*--consul-upstream .*--consul-kv-reads empty/,
  );
});

test('an empty KV read waits, and is logged once per key; a KV write gets 501', async () => {
  await using kv = await startConsulFixture({ settings: { kvReads: 'empty' } });
  const first = await kv.fetch('/v1/kv/config/app/?recurse');
  expect([first.status, first.text, indexOf(first)]).toEqual([404, '', 1]);
  const startMs = performance.now();
  expect((await kv.fetch('/v1/kv/a?index=1&wait=50ms')).status).toBe(404);
  expect(performance.now() - startMs).toBeGreaterThan(45);
  for (let key = 0; key < 70; key++) await kv.fetch(`/v1/kv/${key || 'a'}`);
  const keys = kv.logged.flatMap(({ event, key }) => (event === 'consul_kv_read' ? key : []));
  expect([keys.slice(0, 3), keys.length]).toEqual([['config/app/', 'a', '1'], 64]);
  expect((await kv.send('PUT', '/v1/kv/lock?acquire=1', 'x')).status).toBe(501);
});

test('a list of several chunks arrives complete', async () => {
  const instances = Array.from({ length: 800 }, (_, at) => ({ instanceId: `big-${at}` }));
  await put(api, ...instances.map((one) => ({ ...one, namespace: 'big', serviceName: 'big' })));
  const reply = await api.fetch('/v1/health/service/big?ns=big');
  expect(reply.text.length).toBeGreaterThan(512 * 1024);
  expect(new Set(idsOf(reply)).size).toBe(800);
});
