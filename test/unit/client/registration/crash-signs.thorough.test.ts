// What a registrant gives the nodes to detect its crash: the flag, and the heartbeats' connection.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { hostname } from 'node:os';
import { status } from '@grpc/grpc-js';
import { expect, onTestFinished, test, vi } from 'vitest';
import { IDLE_TIMEOUT_MS } from '../../../../src/client/core/connection/connection-holds.ts';
import { HeartbeatConnection } from '../../../../src/client/core/connection/heartbeat-connection.ts';
import { createRegistryApi, Rollcall } from '../../../../src/client/index.ts';
import { FakeRuntime } from '../../../support/cli-context.ts';
import { clientFor } from '../../../support/client-for.ts';
import { pollUntil } from '../../../support/poll.ts';
import { type Reply, ScriptedRegistry } from '../../../support/scripted-registry.ts';
import { startSocketRelay } from '../../../support/socket-relay.ts';

const accepted = (intervalMs: number): Reply => ({
  kind: 'ok',
  message: { revision: 1, generation: 1, heartbeat_interval_ms: intervalMs, command_level: 99 },
});
const sdkFor = (endpoint: string): Rollcall =>
  new Rollcall({
    api: createRegistryApi(clientFor([endpoint])),
    namespace: 'default',
    logger: undefined,
  });
const requests = ({ calls }: ScriptedRegistry, method: string) =>
  calls.filter((one) => one.method === method).map(({ request }) => request);
const OPTIONS = { signals: false, drainMs: 0 };

test.for([
  { server: 'own', host: 'published.invalid', expected: true },
  { server: 'port', host: undefined, expected: true },
  { server: 'port', host: '127.0.0.9', expected: true },
  { server: 'port', host: hostname(), expected: true },
  { server: 'port', host: 'other.invalid', expected: false },
  { server: 'own', host: '127.0.0.1', permanent: true, expected: false },
])(
  'self_registered is $expected for $server server at $host',
  async ({ server, host, permanent = false, expected }) => {
    await using node = await ScriptedRegistry.start(() => accepted(20));
    await using client = sdkFor(node.endpoint);
    const own = createServer().listen(0, '127.0.0.1');
    onTestFinished(() => void own.close());
    await once(own, 'listening');
    const options = { ...OPTIONS, id: 'a', permanent, ...(host && { host }) };
    await client.register('pay', server === 'own' ? own : { port: 8080 }, options);
    await pollUntil(() => requests(node, 'Heartbeat').length > 0, { what: 'a heartbeat' });
    expect(requests(node, 'Register')).toMatchObject([{ self_registered: expected }]);
    expect(requests(node, 'Heartbeat')[0]).toMatchObject({
      beats: [{ self_registered: expected }],
    });
  },
);

test('a heartbeat follows each close of the connection, long before it is due', async () => {
  await using node = await ScriptedRegistry.start(() => accepted(600_000));
  await using relay = await startSocketRelay(node.endpoint);
  await using client = sdkFor(relay.address);
  await client.register('pay', { port: 8080 }, { ...OPTIONS, host: '127.0.0.1' });
  // The first heartbeat is followed by a read, which shows that its response has arrived.
  relay.cut();
  await pollUntil(() => requests(node, 'GetInstance').length === 1, { what: 'a heartbeat' });
  relay.cut();
  await pollUntil(() => requests(node, 'Heartbeat').length === 2, { what: 'another heartbeat' });
});

test('extra heartbeats are delayed by jitter, and a second apart', async () => {
  const runtime = new FakeRuntime();
  const connection = new HeartbeatConnection(runtime);
  for (let closes = 0; closes < 3; closes++) {
    connection.keep((onClose) => (onClose(), () => undefined));
    await connection.sleepUntil(30_000, new AbortController().signal);
  }
  expect(runtime.slept).toEqual([125, 1000, 1000]);
});

test('the connection stays open while heartbeats are rejected, until one is acknowledged', async () => {
  let reply = accepted(20);
  await using node = await ScriptedRegistry.start(({ method }) =>
    method === 'Heartbeat' ? reply : accepted(20),
  );
  // With a name, the client tries a new connection after a rejection, as behind a load balancer.
  await using relay = await startSocketRelay(node.endpoint);
  const named = relay.address.replace(/^.*:/, 'localhost:');
  await using client = sdkFor(named);
  await client.register('pay', { port: 8080 }, { ...OPTIONS, host: '127.0.0.1' });
  reply = { kind: 'error', code: status.UNAUTHENTICATED, details: 'unauthenticated: revoked' };
  await pollUntil(() => relay.closed().length > 0, { what: 'the close of a connection' });
  expect(relay.closed()).not.toContain(1);
  reply = accepted(20);
  await pollUntil(() => relay.closed().includes(1), { what: 'the close of the first connection' });
});

test('a held connection has no idle timeout', async () => {
  await using node = await ScriptedRegistry.start(() => accepted(20));
  vi.useFakeTimers({
    toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'Date'],
  });
  onTestFinished(() => void vi.useRealTimers());
  using client = clientFor([node.endpoint]);
  const connection = new HeartbeatConnection(client.runtime);
  await client.heartbeat({}, { onResponse: connection.keep });
  const channel = client.stub(node.endpoint).getChannel();
  const ready = channel.getConnectivityState(false);
  await vi.advanceTimersByTimeAsync(3 * IDLE_TIMEOUT_MS);
  expect(channel.getConnectivityState(false)).toBe(ready);
  connection.release();
  await vi.advanceTimersByTimeAsync(3 * IDLE_TIMEOUT_MS);
  expect(channel.getConnectivityState(false)).not.toBe(ready);
});
