// A call policy, from the CLI through a real node to the SDK and the proxy.
import { once } from 'node:events';
import { createServer, get } from 'node:http';
import type { AddressInfo } from 'node:net';
import {
  Client,
  credentials,
  Metadata,
  Server,
  ServerCredentials,
  type handleClientStreamingCall,
  status,
} from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import { rollcall } from '../../../src/client/sdk.ts';
import { Proxy } from '../../../src/programs/proxy/proxy.ts';
import { systemRuntime } from '../../../src/programs/server/system-clock.ts';
import { Backend } from '../../e2e/interop/xds/backend.ts';
import { definitionsClient, rpc } from '../../support/grpc-client.ts';
import { disposeAfterAll } from '../../support/hooks.ts';
import { until } from '../../support/poll.ts';
import { instance, newestLevel, startFixture } from '../api/grpc/server-fixture.ts';
import { runAt } from '../programs/cli/live-cli.ts';

const env = disposeAfterAll(await startFixture());
await newestLevel(env.node);
const registry = env.registry();
const client = disposeAfterAll(rollcall({ endpoints: [env.address] }));
const cli = (line: string, file = '') => runAt(env.address, line, { files: { f: file } });
const stored = (name: string) => env.node.registry.definitions.get('default', name)?.definition;
const same = (bytes: Buffer): Buffer => bytes;

const add = (service_name: string, port: number) =>
  rpc(registry, 'register', {
    instance: instance({
      service_name,
      instance_id: `${service_name}-${port}`,
      host: '127.0.0.1',
      port,
      ttl_ms: 600_000,
    }),
  });

async function serve(service: string, mode: Backend['mode']): Promise<Backend> {
  const backend = Object.assign(await Backend.start(mode), { mode });
  onTestFinished(() => backend[Symbol.dispose]());
  await add(service, backend.address.port);
  return backend;
}

function grpcCaller(service: string): (deadline?: number) => Promise<string | number> {
  const stub = new Client(service, credentials.createInsecure(), client.grpc());
  onTestFinished(() => stub.close());
  return (deadline = Infinity) =>
    new Promise((resolve) => {
      const call = stub.makeClientStreamRequest(
        '/a/b',
        same,
        same,
        new Metadata(),
        { deadline },
        (error, value) => resolve(error?.code ?? String(value)),
      );
      for (const part of 'abc') call.write(Buffer.from(part));
      call.end();
    });
}

async function proxyUrl(service: string, options: object = {}): Promise<string> {
  let port = 0;
  const proxy = new Proxy({
    client,
    runtime: systemRuntime,
    policy: 'balanced',
    zone: undefined,
    connectMs: 10_000,
    maxConnections: 10,
    http: undefined,
    emit: (event) => {
      if (event.kind === 'listening') port = event.at.port;
    },
    ...options,
  });
  onTestFinished(async () => {
    await proxy.shutDown(0);
  });
  await proxy.open({ namespace: 'default', service, port: undefined }, { host: '127.0.0.1', port })
    .firstAttempt;
  return `http://127.0.0.1:${port}`;
}

test('other commands keep a policy, and a file or --off removes it', async () => {
  await cli('define --file f', 'name: kept\ncall_policy: {protocol: gRPC, timeout_ms: 2s}');
  for (const line of [
    'policy kept --max-attempts 3',
    'split kept v2=1',
    'split kept --off',
    'failover kept x',
    'define kept --port 80',
  ])
    await cli(line);
  expect((await cli('definitions kept')).out).toContain('grpc, timeout 2s, at most 3 attempts');
  expect((await cli('define --file f', (await cli('definitions kept --json')).out)).out).toContain(
    'unchanged',
  );
  expect((await cli('define --file f', 'name: kept\nfailover: x')).err).toContain(
    'removes the stored one',
  );
  expect(stored('kept')).not.toHaveProperty('callPolicy');
  for (const line of ['policy kept --protocol http', 'failover kept --off', 'policy kept --off'])
    await cli(line);
  expect(stored('kept')).toBeUndefined();
});

test('a client that does not know policies loses none', async () => {
  using api = definitionsClient(env.address);
  await cli('policy old --max-attempts 2');
  const { definition } = await rpc(api, 'putDefinition', {
    definition: { name: 'old', failover: ['x'] },
  });
  expect(definition?.call_policy?.max_attempts).toBe(2);
  await rpc(api, 'deleteDefinition', { name: 'old', version: definition?.version ?? 0 });
  expect(stored('old')).toMatchObject({ failover: [], callPolicy: { maxAttempts: 2 } });
  await rpc(api, 'deleteDefinition', { name: 'old' });
  expect(stored('old')).toBeUndefined();
});

test.for([
  ['{protocol: ftp}', 'call_policy.protocol'],
  ['{timeout_ms: 25h}', 'call_policy.timeout_ms'],
  ['{ejection_ms: 1s}', 'call_policy.ejection_failures'],
  ['{retries: 2}', 'max_attempts'],
])('the policy %s is rejected', async ([policy, field]) => {
  expect((await cli('define --file f', `name: bad\ncall_policy: ${policy}`)).err).toContain(field);
  expect(stored('bad')).toBeUndefined();
});

test("a timeout reaches running clients, and the caller's own option wins", async () => {
  const backend = await serve('slow', 'holding');
  const service = client.service('slow');
  await service.ready();
  await cli('policy slow --protocol http --call-timeout-ms 50');
  await until('the policy', () => client.caller('slow').timeoutMs === 50);
  const grpc = grpcCaller('slow');
  const own = [
    service.fetch('/', { signal: AbortSignal.timeout(60_000) }),
    client.service('slow', { timeoutMs: 0 }).fetch('/'),
    fetch(await proxyUrl('slow', { callTimeoutMs: 0 })),
    fetch(await proxyUrl('slow', { http: false })),
  ].map(async (response) => (await response).text());
  const outcomes = Promise.all([...own, grpc(Date.now() + 60_000)]);
  await until('the calls', () => backend.held.length === 5);
  await expect(service.fetch('/')).rejects.toMatchObject({ name: 'TimeoutError' });
  expect(await grpc()).toBe(status.DEADLINE_EXCEEDED);
  expect(await once(get('http://slow/', { agent: client.httpAgent() }), 'error')).toMatchObject([
    { code: 'ETIMEDOUT' },
  ]);
  expect((await fetch(await proxyUrl('slow'))).status).toBe(504);
  backend.release();
  for (const outcome of await outcomes) expect(outcome).toContain('holding');
  await cli('policy slow --off');
  await until('its removal', () => client.caller('slow').timeoutMs === 0);
});

test('without retries, an instance fails as many calls as its ejection takes', async () => {
  await cli('policy once --max-attempts 1 --ejection-failures 5 --ejection-ms 5m');
  for (const mode of ['failing', 'serving'] as const) await serve('once', mode);
  const service = client.service('once', { policy: 'round-robin' });
  const bodies: string[] = [];
  while (bodies.length < 30) bodies.push(await (await service.fetch('/')).text());
  expect(bodies.filter((body) => body === 'failing')).toHaveLength(5);
});

test.for(['data', 'end'])(
  'a gRPC call that fails on %s is replayed on another instance',
  async (event) => {
    const name = `replay-${event}`;
    await cli(`policy ${name} --max-attempts 3`);
    let attempts = 0;
    const handle: handleClientStreamingCall<Buffer, Buffer> = (call, respond) => {
      if (++attempts < 3) call.resume().once(event, () => respond({ code: status.UNAVAILABLE }));
      else void call.toArray().then((parts) => respond(null, Buffer.concat(parts)));
    };
    for (let count = 0; count < 3; count++) {
      const server = new Server();
      onTestFinished(() => server.forceShutdown());
      server.register('/a/b', handle, same, same, 'clientStream');
      await add(
        name,
        await new Promise<number>((resolve) =>
          server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (_, port) =>
            resolve(port),
          ),
        ),
      );
    }
    expect(await grpcCaller(name)()).toBe('abc');
  },
);

test('with one attempt, the proxy does not repeat a request that a reused connection lost', async () => {
  let lost = 0;
  const server = createServer((request, response) => {
    if (request.url !== '/lost') return void response.end();
    lost += 1;
    request.socket.destroy();
  }).listen(0, '127.0.0.1');
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, 'listening');
  await add('single', (server.address() as AddressInfo).port);
  const url = await proxyUrl('single', { http: true, maxAttempts: 1 });
  await (await fetch(url)).text();
  expect([(await fetch(`${url}/lost`)).status, lost]).toEqual([502, 1]);
});
