// The Consul-compatible listener: routing, errors and the checks shared with the native HTTP API.
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { HttpFixture } from '../../../api/http/http-fixture.ts';
import { fromAgent, startConsulFixture } from './consul-fixture.ts';

let api: HttpFixture;
beforeAll(async () => {
  api = await startConsulFixture();
});
afterAll(() => api[Symbol.asyncDispose]());

test('status/leader is one of status/peers', async () => {
  const leader = await api.fetch('/v1/status/leader?dc=dc1', { headers: fromAgent('127.0.0.9') });
  expect(leader.headers.get('content-type')).toBe('application/json');
  expect((await api.fetch('/v1/status/peers')).json).toEqual([leader.json]);
});

test.each([
  ['GET', '/v1/status/leader?dc=dc2', 500, 'No path to datacenter'],
  ['GET', '/v1/status/leader?ns=No_Such', 400, 'ns: '],
  ['PUT', '/v1/status/leader', 405, /^this path allows only GET/],
  ['PUT', '/v1/session/create', 501, '--consul-upstream'],
  ['GET', '/v1/agent/monitor', 501, 'not GET /v1/agent/monitor: '],
  ['PUT', '/v1/agent/token/secret', 501, 'not PUT /v1/agent/token: '],
  ['GET', '/v1/acl/secret', 501, 'not GET /v1/acl: '],
  ['GET', '/v1/instances', 404, 'No such path'],
  ['GET', '/v1/status/%zz', 400, 'percent-encoding'],
])('%s %s returns %i in plain text', async (method, path, status, text) => {
  const reply = await api.send(method, path);
  expect([reply.status, reply.text]).toEqual([status, expect.stringMatching(text)]);
  expect(reply.headers.get('content-type')).toBe('text/plain; charset=utf-8');
});

test('a request from another origin is rejected', async () => {
  const headers = { origin: 'https://other.example' };
  expect((await api.fetch('/v1/status/leader', { headers })).status).toBe(403);
});
