// The same calls to an address and to a service, which must have the same outcomes.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { Certificates } from '../../../support/certificates.ts';
import { isQuick } from '../../../support/scenario.ts';
import { eventually } from '../eventually.ts';
import { build } from '../install.ts';
import { APPLICATIONS, withJvmOptions } from './application.ts';
import type { Deployment, Scenario } from './deployment.ts';
import {
  exchange,
  type Exchange,
  offer,
  ok,
  POST,
  type Respond,
  serve,
  status,
  typesOf,
} from './exchange.ts';

type Cases = Readonly<Record<string, readonly [Exchange, Respond]>>;

const redirect: Respond = (response) =>
  response.req.url === '/moved'
    ? response.end('moved')
    : response.writeHead(303, { location: '/moved' }).end();
const reset: Respond = (response) => response.destroy();

const QUICK: Cases = {
  'a 404': [{}, status(404)],
  'a 503 to a POST': [POST, status(503)],
  'a redirect': [{}, redirect],
  'a redirected POST': [POST, redirect],
  'a broken connection': [POST, reset],
  'a streamed upload': [{ method: 'PUT', sizeBytes: 100_000, mode: 'streamed' }, ok],
};

const SLOW: Cases = {
  'an upload of 20 MB': [{ method: 'POST', sizeBytes: 20_000_000 }, ok],
  'a slow download of 5 MB': [
    {},
    (response) => response.write('x'.repeat(5e6), () => setTimeout(() => response.end(), 700)),
  ],
  'a timeout': [{ mode: 'limited' }, () => undefined],
};

/** With a second instance, the starter adds its own retry of these. */
const SINGLE: Cases = {
  'a 503': [{}, status(503)],
  "the application's retries": [{ mode: 'retried' }, reset],
};

async function compare(deployment: Deployment, cases: Cases, instances: number): Promise<void> {
  let current = ok;
  // Some clients retry only on a connection from their pool.
  const respond: Respond = (response, backend) =>
    current(response.setHeader('connection', 'close'), backend);
  using a = await serve(respond);
  using b = await serve(respond);
  await offer(deployment, ...[a, b].slice(0, instances));
  for (const [name, [request, handler]] of Object.entries(cases)) {
    current = handler;
    for (const type of typesOf(deployment)) {
      const outcomeAt = async (origin: string): Promise<readonly string[]> => {
        const result = await exchange(deployment, type, { ...request, origin });
        return [
          `${result.slice(0, 99)} (${result.length})`,
          ...a.received.splice(0),
          ...b.received.splice(0),
        ];
      };
      const direct = await outcomeAt(`http://127.0.0.1:${a.port}`);
      assert.ok(direct.length > 1, `${type}, ${name}: ${direct.join()}`);
      assert.deepEqual([type, name, await outcomeAt('http://pay')], [type, name, direct]);
    }
  }
}

export const sameOutcomes: Scenario = async (deployment) => {
  const cases = isQuick() ? QUICK : { ...QUICK, ...SLOW };
  await compare(deployment, cases, 2);
  await compare(deployment, SINGLE, 1);
  return Object.keys({ ...cases, ...SINGLE }).join(', ');
};

export const cancellation: Scenario = async (deployment) => {
  let closed = 0;
  using hung = await serve((response) => response.on('close', () => closed++));
  await offer(deployment, hung);
  const calls = typesOf(deployment).flatMap((type) =>
    ['http://pay', `http://127.0.0.1:${hung.port}`].map((origin) =>
      exchange(deployment, type, { ...POST, origin, mode: 'limited' }),
    ),
  );
  await Promise.all(calls);
  await eventually('the closed connections', () => closed, calls.length);
  return `${closed} connections`;
};

/** Resolves with the JVM options that trust this CA. */
export async function trustOptions(ca: Certificates): Promise<string> {
  const command = 'keytool -importcert -noprompt -file ca.crt -keystore ca.p12 -storepass secret';
  await build(ca.directory, command.split(' '));
  return `-Djavax.net.ssl.trustStore=${ca.path('ca.p12')} -Djavax.net.ssl.trustStorePassword=secret`;
}

export async function tlsNames(deployment: Deployment, trusted: Certificates): Promise<string> {
  using untrusted = new Certificates();
  for (const [ca, host, expected] of [
    [trusted, 'pay', /^200 ok/],
    [trusted, '127.0.0.1', /^200 ok/],
    [trusted, 'shop', /^error/],
    [untrusted, 'pay', /^error/],
  ] as const) {
    ca.issue('pay', { hosts: [host] });
    const [cert, key] = [readFileSync(ca.path('pay.crt')), readFileSync(ca.path('pay.key'))];
    using server = await serve(ok, (listener) => createServer({ cert, key }, listener));
    await deployment.reset();
    await deployment.put(server.port, { metadata: { secure: 'true' } });
    await deployment.lists(server);
    for (const type of typesOf(deployment)) {
      const result = await exchange(deployment, type, { mode: 'secure' });
      assert.match(`${result}: ${type}, ${host}`, expected);
    }
  }
  return 'the name and the address are accepted; another name or CA is not';
}

/** The instances refuse direct connections, so every probe fails. */
export const proxies: Scenario = async (deployment) => {
  using a = await serve(ok);
  using b = await serve(ok);
  for (const { port } of [a, b]) await deployment.put(port, { host: '127.0.0.2' });
  using proxy = await serve((response) => response.end(`proxied to ${response.req.headers.host}`));
  const options = `-Dhttp.proxyHost=127.0.0.1 -Dhttp.proxyPort=${proxy.port} -Dhttp.nonProxyHosts=`;
  const caller = await deployment.launch(
    APPLICATIONS.caller,
    ['rollcall.register=false'],
    withJvmOptions(options),
  );
  await caller.started();
  // Reactor Netty ignores the JVM's proxy.
  const types = ['RestTemplate', 'RestClient', 'OpenFeign'];
  const routes = new Map(types.map((type) => [type, caller.url]));
  for (const type of types) {
    const call = (origin: string): Promise<string> =>
      exchange({ routes }, type, { ...POST, origin });
    for (const { port } of [a, b]) {
      const direct = await call(`http://127.0.0.2:${port}`);
      assert.equal(direct, `200 proxied to 127.0.0.2:${port}`, type);
      const results = await Promise.all(Array.from({ length: 5 }, () => call('http://pay')));
      for (const result of results) assert.match(result, /^200 proxied/);
      await eventually(`a request of ${type}`, () => call('http://pay'), direct);
    }
  }
  return types.join(', ');
};
