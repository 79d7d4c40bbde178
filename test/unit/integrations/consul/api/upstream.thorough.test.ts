// Forwarding of unsupported requests to a Consul agent, for which a local server stands in.
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { clientFor } from '../../../../support/client-for.ts';
import { until } from '../../../../support/poll.ts';
import type { HttpFixture } from '../../../api/http/http-fixture.ts';
import { startConsulFixture } from './consul-fixture.ts';

const held: ServerResponse[] = [];
const consul = createServer((request, response) => {
  const { method, url = '', headers } = request;
  if (url.includes('index=')) return void held.push(response);
  if (url.includes('status='))
    return void request.socket.write(
      `HTTP/1.1 ${decodeURIComponent(url.split('=')[1] ?? '')}\r\n\r\n`,
    );
  void text(request).then((body) => {
    response.writeHead(409, { 'content-type': 'application/json', 'x-consul-index': '7' });
    return response.end(JSON.stringify({ method, url, headers, body }));
  });
});

let api: HttpFixture;
beforeAll(async () => {
  await once(consul.listen(0, '127.0.0.1'), 'listening');
  const upstream = `http://127.0.0.1:${(consul.address() as AddressInfo).port}`;
  api = await startConsulFixture({ settings: { upstream } });
});
afterAll(async () => {
  await api[Symbol.asyncDispose]();
  consul.close();
});

test("a request and its response pass through unchanged, with the client's Consul token", async () => {
  const headers = { 'x-consul-token': 'secret' };
  const [url, body] = ['/v1/kv/a%20b?acquire=1&dc=dc2', 'x'.repeat(100_000)];
  const reply = await api.send('PUT', url, body, headers);
  expect([reply.status, reply.headers.get('x-consul-index')]).toEqual([409, '7']);
  expect(reply.json).toMatchObject({ method: 'PUT', url, headers, body });
});

test('a chunked response reaches an HTTP/1.0 client without chunks', async () => {
  const socket = connect(api.port, '127.0.0.1');
  socket.write('GET /v1/kv/a HTTP/1.0\r\nHost: localhost\r\n\r\n');
  const [head, body = ''] = (await text(socket)).split('\r\n\r\n');
  expect(head).not.toMatch(/transfer-encoding/i);
  expect(JSON.parse(body)).toMatchObject({ url: '/v1/kv/a' });
});

test('a token that Rollcall generated is not forwarded', async () => {
  const token = `rct_${'a'.repeat(43)}`;
  const headers = { 'x-consul-token': token, authorization: `Bearer ${token}` };
  const reply = await api.fetch(`/v1/kv/a?token=%72${token.slice(1)}&raw`, { headers });
  expect(reply.json).toMatchObject({ url: '/v1/kv/a?raw' });
  expect(reply.text).not.toContain('aaaa');
});

test('a client that disconnects ends its upstream request', async () => {
  const abort = new AbortController();
  const waiting = api.fetch('/v1/kv/a?index=7', abort).catch(() => undefined);
  await until('the upstream request', () => held.length === 1);
  abort.abort();
  await waiting;
  await until('its end', () => held[0]?.destroyed === true);
  expect(held).toHaveLength(1);
});

test.for([
  '000 x',
  '099 x',
  '101 x',
  '101 x\r\nconnection: upgrade\r\nupgrade: x',
  '200 x\r\na b: c',
])('the malformed response %j fails one request', async (head) => {
  expect((await api.fetch(`/v1/kv/a?status=${encodeURIComponent(head)}`)).status).toBe(500);
});

test('with access control, only the requests of known clients are forwarded', async () => {
  const upstream = `http://127.0.0.1:${(consul.address() as AddressInfo).port}`;
  await using own = await startConsulFixture({ settings: { upstream } });
  using client = clientFor([own.env.address], {});
  const { token } = await client.access.bootstrap({ request_id: 'first' });
  const statuses = async (query: string) => [
    (await own.fetch(`/v1/kv/a?${query}`)).status,
    (await own.send('PUT', `/v1/kv/a?${query}`, 'x')).status,
    (await own.fetch(`/v1/health/service/a?dc=dc2&${query}`)).status,
  ];
  expect(await statuses('')).toEqual([403, 403, 403]);
  expect(await statuses('token=unknown')).toEqual([403, 403, 403]);
  expect(await statuses(`token=${token}`)).toEqual([409, 409, 409]);
});

test('a node without state or quorum forwards nothing, since access control may be on', async () => {
  const upstream = `http://127.0.0.1:${(consul.address() as AddressInfo).port}`;
  await using own = await startConsulFixture({ members: 3, settings: { upstream } });
  own.env.network.partition('n1 | n2 n3');
  expect((await own.fetch('/v1/kv/a')).text).toBe('No cluster leader');
});

test.for([
  ['health/service/a?dc=dc2', 409],
  ['catalog/services?stale&dc=dc2', 409],
  ['catalog/services?dc=DC1', 200],
  ['catalog/services?dc=', 200],
  // The upstream agent would ignore `dc`, and use its own services.
  ['agent/services?dc=dc2', 500],
] as const)('%s has the status %i', async ([path, status]) => {
  expect((await api.fetch(`/v1/${path}`)).status).toBe(status);
});

test('a prepared query is forwarded with a warning', async () => {
  expect((await api.fetch('/v1/query/q/execute')).status).toBe(409);
  expect(api.logged.map(({ event }) => event)).toContain('consul_query_forwarded');
});

const create = async (body: unknown) => (await api.send('PUT', '/v1/session/create', body)).status;

test('a session that would outlive its holder is rejected', async () => {
  const bodies = [undefined, {}, { TTL: '0s' }, '{', { ttl: '15s' }];
  expect(await Promise.all(bodies.map(create))).toEqual([400, 400, 400, 400, 409]);
});

test("Consul's error for a session with Rollcall's node or checks is explained", async () => {
  const head = encodeURIComponent('500 x\r\ncontent-length: 17\r\n\r\nMissing check');
  const reply = await api.send('PUT', `/v1/session/create?status=${head}`, { TTL: '15s' });
  expect(`${reply.status} ${reply.text}`).toMatch(/^500 Missing check[^]*registered with Rollcall/);
});

test('without an upstream, a KV write of binary data gets 501', async () => {
  await using own = await startConsulFixture();
  const body = new Uint8Array([0x80, 0xff, 1]);
  expect((await own.fetch('/v1/kv/a', { method: 'PUT', body })).status).toBe(501);
});

test('an unreachable upstream is reported, and discovery is still served locally', async () => {
  await once(consul.close(), 'close');
  const reply = await api.send('PUT', '/v1/session/create', { TTL: '15s' });
  expect([reply.status, reply.text]).toEqual([500, expect.stringContaining('ECONNREFUSED')]);
  expect((await api.fetch('/v1/catalog/services')).status).toBe(200);
});
