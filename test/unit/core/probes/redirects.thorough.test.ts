// Request bodies, warnings and redirects of HTTP checks, against real servers on loopback.
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createSecureServer } from 'node:http2';
import { text } from 'node:stream/consumers';
import { describe, expect, test } from 'vitest';
import { parseCidrs } from '../../../../src/shared/net/address/address-range.ts';
import { createProber, type ProberOptions } from '../../../../src/core/probes/prober.ts';
import { EMPTY_HTTP_TARGET, type HttpTarget } from '../../../../src/core/registry/index.ts';
import { systemClock } from '../../../../src/programs/server/system-clock.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { cert, key } from './certificate.ts';
import { closedPort, httpInstance, httpsInstance, listening } from './instances.ts';
import { probe } from './probe.ts';

const targetOf = (fields: Partial<HttpTarget>): HttpTarget => ({
  ...EMPTY_HTTP_TARGET,
  path: '/',
  maxRedirects: 3,
  ...fields,
});

async function check(port: number, fields: Partial<HttpTarget> = {}): Promise<string> {
  const { result, output } = await probe(port, targetOf(fields));
  return `${result}: ${output}`;
}

type Received = Pick<IncomingMessage, 'method' | 'url' | 'headers'> & { readonly body: string };

/** Redirects `/` if a location is given, and responds with 200 to other paths. */
async function server(location?: string, status = 302, start = httpInstance) {
  const requests: Received[] = [];
  const handle = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const { method, url, headers } = request;
    requests.push({ method, url, headers, body: await text(request) });
    if (url === '/' && location !== undefined) response.writeHead(status, { location });
    response.end();
  };
  return { port: await start((request, response) => void handle(request, response)), requests };
}

const CREDENTIALS = { host: 'shop.example', headers: new Map([['X-Key', 'secret']]) };

test.for(['POST', 'GET'])('%s sends the body with its length in bytes', async (method) => {
  const { port, requests } = await server();
  expect(await check(port, { method, body: 'grün' })).toBe('passed: 200');
  expect(requests).toMatchObject([{ method, body: 'grün', headers: { 'content-length': '5' } }]);
});

test('a server that supports only HTTP/2 receives the body, and can redirect', async () => {
  const bodies: string[] = [];
  const only2 = createSecureServer({ key, cert }, (request, response) => {
    void text(request).then((body) => {
      bodies.push(body);
      return response.writeHead(request.url === '/' ? 307 : 200, { location: '/up' }).end();
    });
  });
  const fields = { tls: true, method: 'POST', body: 'grün' };
  expect(await check(await listening(only2), fields)).toMatch(/^passed: 200, after a redirect/);
  expect(bodies).toEqual(['grün', 'grün']);
});

test.for([
  [429, '429', 'warning: 429'],
  [200, '200', 'warning: 200'],
  [503, '429', 'failed: 503'],
  [200, '429', 'failed: 200, but the body lacks the expected text'],
] as const)('status %i with warning statuses %s', async ([status, warningStatuses, outcome]) => {
  const port = await httpInstance((_, response) => response.writeHead(status).end());
  expect(await check(port, { warningStatuses, bodyContains: 'up' })).toBe(outcome);
});

test('a host name with an underscore is sent as the TLS server name', async () => {
  let name: unknown;
  const port = await httpsInstance((request, response) => {
    name = Reflect.get(request.socket, 'servername');
    response.end();
  });
  await probe(port, targetOf({ tls: true }), 10_000, 'shop_web_1');
  expect(name).toBe('shop_web_1');
});

const probeWith = (
  options: Partial<ProberOptions>,
  port: number,
  fields: Partial<HttpTarget> = {},
) =>
  createProber({
    clock: systemClock,
    userAgent: '',
    isLocal: true,
    lookup: async () => [],
    ...options,
  }).probe({ host: '127.0.0.1', port, target: targetOf(fields), timeoutMs: 1000, loopback: true });

describe('a redirect', () => {
  test.for([
    [301, 'GET', ''],
    [302, 'GET', ''],
    [303, 'GET', ''],
    [307, 'POST', 'ping'],
    [308, 'POST', 'ping'],
  ] as const)('with status %i continues a POST as %s', async ([status, method, body]) => {
    const { port, requests } = await server('up?a=1#top', status);
    const outcome = await check(port, { ...CREDENTIALS, method: 'POST', body: 'ping' });
    expect(outcome).toBe('passed: 200, after a redirect to http://shop.example');
    const headers = { host: 'shop.example', 'x-key': 'secret' };
    expect(requests[1]).toMatchObject({ method, body, url: '/up?a=1', headers });
  });

  test.for([
    ['http', 'http'],
    ['http', 'https'],
    ['https', 'http'],
  ] as const)('from %s to another %s origin carries no credentials', async ([from, to]) => {
    const starts = { http: httpInstance, https: httpsInstance };
    const other = await server(undefined, 200, starts[to]);
    const address = `127.0.0.1:${other.port}`;
    const { port } = await server(`${to}://ann:pw@${address}/up?key=k`, 302, starts[from]);
    const outcome = await check(port, { ...CREDENTIALS, tls: from === 'https' });
    expect(outcome).toBe(`passed: 200, after a redirect to ${to}://${address}`);
    expect(other.requests.map(({ headers }) => headers)).toEqual([
      { host: address, accept: '*/*', connection: 'close', 'user-agent': 'rollcall/test' },
    ]);
  });

  test.for(['localhost', 'localhost.', '127.0.0.2', '[::1]', '0.0.0.0'])(
    'to the name %s of the Host header stays on the probed address, without credentials',
    async (name) => {
      const last = await server();
      const second = await server(`http://${name}:${last.port}/up`, 302, httpsInstance);
      const { port } = await server(`https://${name}:${second.port}/`);
      // No name resolves and only the probed address is allowed, so no other hop can connect.
      const options = { checkTargets: parseCidrs(['127.0.0.1']) };
      const fields = { ...CREDENTIALS, host: `${name}:${port}` };
      const { output } = await probeWith(options, port, fields);
      expect(output).toBe(`200, after a redirect to http://${name}:${last.port}`);
      expect(second.requests[0]?.headers.host).toBe(`${name}:${second.port}`);
      expect(second.requests[0]?.headers).not.toHaveProperty('x-key');
    },
  );

  test.for([
    ['localhost', '127.0.0.2', '127.0.0.2 is not in check_targets'],
    ['shop.example', 'shop.example', 'is not in check_targets'],
  ] as const)('from the Host %s to %s leaves the probed address', async ([host, name, problem]) => {
    const { port } = await server(`http://${name}:${(await server()).port}/`);
    const { output } = await probeWith({ checkTargets: parseCidrs(['127.0.0.1']) }, port, { host });
    expect(output).toContain(problem);
  });

  test('does not send the body to another origin', async () => {
    const other = await server();
    const { port } = await server(`http://127.0.0.1:${other.port}/`, 307);
    expect(await check(port, { method: 'POST', body: 'secret' })).toMatch(
      /^failed: 307, but the request body is not sent to another origin/,
    );
    expect(other.requests).toEqual([]);
  });

  test('loop ends at the limit, and a limit of 0 follows nothing', async () => {
    const { port, requests } = await server('/');
    expect(await check(port)).toBe('failed: 302, too many redirects (limit 3)');
    expect(requests).toHaveLength(4);
    expect(await check(port, { maxRedirects: 0 })).toBe(
      'failed: 302, and redirects are not followed',
    );
  });

  test.for(['ftp://127.0.0.1/', 'http://[', 'http://127.0.0.1:0/'])(
    'to %s fails',
    async (location) => {
      const { port } = await server(location);
      expect(await check(port)).toBe('failed: 302, but its Location is not an HTTP URL');
    },
  );

  test('to a closed port fails with the origin in the output', async () => {
    const origin = `http://127.0.0.1:${await closedPort()}`;
    const { port } = await server(`${origin}/?key=k`);
    expect(await check(port)).toBe(`failed: connection refused, after a redirect to ${origin}`);
  });

  test('is subject to check_targets', async () => {
    const { port } = await server('/up');
    const location = `http://127.0.0.2:${port}`;
    const first = await server(location);
    expect(await probeWith({ checkTargets: parseCidrs(['127.0.0.1']) }, first.port)).toEqual({
      result: 'failed',
      output: `127.0.0.2 is not in check_targets, after a redirect to ${location}`,
      reached: true,
    });
  });

  test('chain has one timeout', async () => {
    const clock = new FakeClock();
    const port = await httpInstance((request, response) => {
      if (request.url === '/') {
        void clock.advance(600).then(() => response.writeHead(302, { location: '/slow' }).end());
      } else void clock.advance(400);
    });
    expect((await probeWith({ clock }, port)).output).toMatch(/^timed out after 1000 ms, after a/);
  });
});
