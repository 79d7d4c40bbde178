// Routing by host name, on real sockets and an in-memory registry.
import { once } from 'node:events';
import { expect, test } from 'vitest';
import { processRuntime } from '../../../../src/client/core/process.ts';
import { KEEP_ROUTE_MS } from '../../../../src/programs/proxy/route.ts';
import { dialTo, proxyFixture, rawInstance, readUntil } from './proxy-fixture.ts';

const ok = (body: string): string =>
  `HTTP/1.1 200 OK\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
const get = (host: string, target = '/'): string =>
  `GET ${target} HTTP/1.1\r\nHost: ${host}\r\n\r\n`;
const UPGRADE = 'Connection: Upgrade\r\nUpgrade: websocket\r\n\r\n';
const SERVICES = [
  { namespace: 'default', service_name: 'one' },
  { namespace: 'default', service_name: 'two' },
  { namespace: 'shop', service_name: 'one' },
];

/** Each service responds with its namespace and name. */
async function fixture(namespace: string) {
  const clock = { nowMs: 0 };
  const runtime = { ...processRuntime, now: () => clock.nowMs };
  const env = await proxyFixture(() => undefined, { http: true, runtime });
  const servers = await Promise.all(
    SERVICES.map(async (id) => {
      const name = `${id.namespace}/${id.service_name}`;
      const server = await rawInstance((socket, head) => {
        socket.write(head.includes('Upgrade') ? `HTTP/1.1 101 ${name}\r\n${UPGRADE}` : ok(name));
      });
      const { host, port } = server;
      env.registry.put(id.service_name, { namespace: id.namespace, host, port });
      return server;
    }),
  );
  const router = env.proxy.routeByHost(namespace);
  router.update(SERVICES.filter((id) => namespace === '*' || id.namespace === namespace));
  await env.proxy.openByHost(router, { host: '127.0.0.1', port: 0 }).firstAttempt;
  const event = env.events.at(-1);
  const port = event?.kind === 'listening' ? event.at.port : 0;
  return {
    ...env,
    router,
    clock,
    port,
    send: (text: string): Promise<string> => readUntil(dialTo(port).end(text)),
    async [Symbol.asyncDispose]() {
      await env[Symbol.asyncDispose]();
      await Promise.all(servers.map((server) => server[Symbol.asyncDispose]()));
    },
  };
}

test('each request of a connection goes to the service that it names', async () => {
  await using env = await fixture('*');
  const requests = [get('one'), get('two:80'), get('one.shop.localhost'), get('one')];
  const bodies = ['default/one', 'default/two', 'shop/one', 'default/one'];
  expect(await env.send(requests.join(''))).toBe(bodies.map(ok).join(''));
});

test('an absolute target overrides the Host header', async () => {
  await using env = await fixture('default');
  expect(await env.send(get('one', 'http://two.rollcall.internal/'))).toBe(ok('default/two'));
});

test('an upgrade goes to the service that it names', async () => {
  await using env = await fixture('default');
  const client = dialTo(env.port);
  client.write(`GET / HTTP/1.1\r\nHost: two\r\n${UPGRADE}`);
  expect(String(await once(client, 'data'))).toMatch(/^HTTP\/1.1 101 default\/two\r\n/);
  client.destroy();
});

test('--namespace is the default for a name, and the only namespace that is reachable', async () => {
  await using env = await fixture('shop');
  expect(await env.send(get('one'))).toBe(ok('shop/one'));
  expect(await env.send(get('one.default.localhost'))).toMatch(
    /^HTTP\/1.1 421 .*serves only the namespace shop: start it with --namespace default/s,
  );
});

test.each([
  [get('three'), /^HTTP\/1.1 503 .*there is no service three in namespace default: register it/s],
  [get('127.0.0.1:80'), /^HTTP\/1.1 421 .*"127.0.0.1:80" names no service: use a URL such as/s],
  [get('localhost:80'), /^HTTP\/1.1 421 .*"localhost:80" names no service/s],
  ['GET / HTTP/1.0\r\n\r\n', /^HTTP\/1.1 400 .*names no host: use a URL such as/s],
  ['GET / HTTP/1.1\r\n\r\n', /^HTTP\/1.1 400 .*no Host header: add one/s],
])('%j gets an error with the remedy, and creates no route', async (request, response) => {
  await using env = await fixture('default');
  expect(await env.send(request)).toMatch(response);
  expect(env.router.routes.map(({ name }) => name.service)).toEqual(['one', 'two']);
});

test("a browser may use no foreign zone, even after another client's request", async () => {
  await using env = await fixture('default');
  const browse = (zone: string): Promise<string> =>
    env.send(get(`one.default.svc.${zone}\r\nUser-Agent: Mozilla/5.0`));
  expect(await env.send(get('one.default.svc.site.example'))).toBe(ok('default/one'));
  expect(await browse('site.example')).toMatch(/^HTTP\/1.1 403 .*only the cluster's DNS zone/s);
  expect(await browse('cluster.local')).toBe(ok('default/one'));
  env.router.setZone('site.example');
  expect(await browse('Site.Example.:80')).toBe(ok('default/one'));
  expect(await browse('cluster.local.other.example')).toMatch(/^HTTP\/1.1 403 /);
});

test('a service is watched before its first request, and forgotten a minute after it left', async () => {
  await using env = await fixture('default');
  expect(env.router.routes.map(({ isWatched }) => isWatched)).toEqual([true, true]);
  env.router.update(SERVICES.slice(0, 1));
  expect(await env.send(get('two'))).toBe(ok('default/two'));
  env.clock.nowMs += KEEP_ROUTE_MS;
  env.router.update(SERVICES.slice(0, 1));
  expect(await env.send(get('two'))).toContain('there is no service two');
  expect(await env.send(get('one'))).toBe(ok('default/one'));
});

test('the target of CONNECT chooses the service of the requests in its tunnel', async () => {
  await using env = await fixture('*');
  const connected = 'HTTP/1.1 200 Connection established\r\n\r\n';
  for (const connect of ['HTTP/1.1\r\nHost: two', 'HTTP/1.0']) {
    const text = `CONNECT one:80 ${connect}\r\n\r\n${get('two')}`;
    expect(await env.send(text)).toBe(connected + ok('default/one'));
  }
  expect(await env.send('CONNECT three:80 HTTP/1.0\r\n\r\n')).toMatch(/^HTTP\/1.1 503 /);
  expect(await env.send('CONNECT example.test:443 HTTP/1.0\r\n\r\n')).toMatch(/^HTTP\/1.1 421 /);
});
