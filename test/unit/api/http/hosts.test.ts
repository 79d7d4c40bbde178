// The Host allow-list.
import { get } from 'node:http';
import { expect, test } from 'vitest';
import { loadConfig } from '../../../../src/shared/config/load-config.ts';
import { statusCodeOf } from '../../../support/http-response.ts';
import { startConsulFixture } from '../../integrations/consul/api/consul-fixture.ts';
import { startHttpFixture } from './http-fixture.ts';

async function start(environment: NodeJS.ProcessEnv) {
  const flags = new Map([['node-id', 'n1']]);
  const { config } = loadConfig({ flags, environment, readFile: () => '' });
  return startHttpFixture({ hosts: config.httpHosts, origins: ['https://dash.example'] });
}

const BROWSER = { 'user-agent': 'Mozilla/5.0' };

const statusOf = (
  port: number,
  host: string,
  headers: object = BROWSER,
): Promise<number | undefined> => {
  const options = { port, path: '/v1/services', headers: { host, ...headers }, agent: false };
  return statusCodeOf(get({ host: '127.0.0.1', ...options }));
};

test('the Consul port rejects a browser with a foreign Host too', async () => {
  await using consul = await startConsulFixture();
  expect(await statusOf(consul.port, 'evil.example')).toBe(403);
  expect(await statusOf(consul.port, 'evil.example', {})).toBe(404);
});

test('a browser can use only listed hosts, members, origins and addresses', async () => {
  await using http = await start({ ROLLCALL_HTTP_HOSTS: 'Registry.example:7402, *.internal' });
  const expected = {
    'REGISTRY.example.:80': 200,
    'a.b.internal': 200,
    'n1.example:1': 200,
    'dash.example': 200,
    'localhost:7402': 200,
    '10.0.0.1': 200,
    '[::1]:7402': 200,
    'evil.example': 403,
    evilinternal: 403,
    'registry.example.evil.example': 403,
    '127.0.0.1.evil.example': 403,
    'localhost:1@evil.example': 403,
  };
  for (const [host, status] of Object.entries(expected)) {
    expect([host, await statusOf(http.port, host)]).toEqual([host, status]);
    expect([host, await statusOf(http.port, host, {})]).toEqual([host, 200]);
  }
});

test('by default, the requests of browsers are checked, and no others', async () => {
  await using http = await start({});
  const expected = [
    [{ 'user-agent': 'curl/8' }, 200],
    [{ 'user-agent': 'node', 'accept-language': '*', 'sec-fetch-mode': 'cors' }, 200],
    [{ 'user-agent': 'Mozilla/5.0' }, 403],
    [{ 'user-agent': 'node', 'accept-language': '*' }, 403],
    [{ 'sec-fetch-site': 'same-origin' }, 403],
    [{ referer: 'http://evil.example/' }, 403],
  ] as const;
  for (const [headers, status] of expected) {
    expect([headers, await statusOf(http.port, 'evil.example', headers)]).toEqual([
      headers,
      status,
    ]);
    expect(await statusOf(http.port, 'localhost', headers)).toBe(200);
  }
});
