// The Host allow-list.
import { get } from 'node:http';
import { expect, test } from 'vitest';
import { nodeVariables } from '../../../../src/programs/cli/dev/shared-settings.ts';
import { loadConfig } from '../../../../src/shared/config/load-config.ts';
import { statusCodeOf } from '../../../support/http-response.ts';
import { startHttpFixture } from './http-fixture.ts';

async function start(environment: NodeJS.ProcessEnv) {
  const flags = new Map([['node-id', 'n1']]);
  const { config } = loadConfig({ flags, environment, readFile: () => '' });
  const hosts = { check: config.httpHostCheck, allowed: config.httpHosts };
  return startHttpFixture({ hosts, origins: ['https://dash.example'] });
}

const statusOf = (port: number, host: string, headers = {}): Promise<number | undefined> => {
  const options = { port, path: '/v1/services', headers: { host, ...headers }, agent: false };
  return statusCodeOf(get({ host: '127.0.0.1', ...options }));
};

test('without the setting, every host is served', async () => {
  await using http = await start({});
  expect(await statusOf(http.port, 'evil.example', { referer: 'http://evil.example' })).toBe(200);
});

test('with --http-hosts, only listed hosts, members, origins and addresses are served', async () => {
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
  }
});

test('the nodes of rollcall dev check the requests of browsers only', async () => {
  await using http = await start(nodeVariables({}));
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
