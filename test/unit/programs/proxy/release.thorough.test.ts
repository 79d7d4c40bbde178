// How the proxy releases held requests, with a real node and the real clock.
import { once } from 'node:events';
import { describe, expect, test } from 'vitest';
import { rollcall } from '../../../../src/client/sdk.ts';
import type { ListenAddress } from '../../../../src/programs/proxy/events.ts';
import { MAX_TOTAL_READ_BYTES } from '../../../../src/programs/proxy/hold.ts';
import type { ProxyOptions } from '../../../../src/programs/proxy/proxy.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { rpc } from '../../../support/grpc-client.ts';
import { startSocketRelay } from '../../../support/socket-relay.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { instance, startFixture } from '../../api/grpc/server-fixture.ts';
import { readUntil } from './proxy-fixture.ts';
import { post, proxyWithClients, until, webInstance } from './restart-fixture.ts';

/** A proxy that has just started. Its service has no instance. */
async function liveProxy(options: Partial<ProxyOptions>) {
  const node = await startFixture();
  const client = rollcall({ endpoints: node.address });
  const env = await proxyWithClients({ ...options, client });
  const id = { instance_id: 'only' };
  return {
    ...env,
    node,
    async put({ host, port }: ListenAddress): Promise<void> {
      const record = instance({ ...id, service_name: 'payment', host, port, ttl_ms: 600_000 });
      await rpc(node.registry(), 'register', { instance: record });
    },
    remove: () => rpc(node.registry(), 'deregister', id),
    async [Symbol.asyncDispose]() {
      await env[Symbol.asyncDispose]();
      await client.close();
      await node[Symbol.asyncDispose]();
    },
  };
}

/** A proxy whose only instance has left. */
async function proxyInGap(options: Partial<ProxyOptions>) {
  const env = await liveProxy(options);
  await env.put({ host: '127.0.0.1', port: 1 });
  await env.route.balancer.ready();
  await env.remove();
  await until(() => env.route.balancer.picker.instances.length === 0, 'the departure');
  return env;
}

/** Has room for 10 connections in its accept queue, and blocks for 1 s on its first request. */
const SLOW_TO_ACCEPT = `
  let isFirst = true;
  require('node:http').createServer((request, response) => {
    if (isFirst) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000);
    isFirst = false;
    request.resume().on('end', () => response.end('done'));
  }).listen({ host: '127.0.0.1', port: Number(process.argv[1]), backlog: 10 }, () => console.log('ready'));`;

describe.each([
  ['HTTP', true],
  ['TCP', false],
])('in %s mode', (_mode, http) => {
  test('no held request fails at a successor that is slow to accept', async () => {
    await using env = await proxyInGap({ http, connectMs: 500 });
    const [port = 0] = await freePorts(1);
    using successor = new SpawnedProgram([process.execPath, '-e', SLOW_TO_ACCEPT, String(port)]);
    await successor.prints('ready');
    const responses = Array.from({ length: 300 }, () =>
      readUntil(env.send(post('a', 'Connection: close\r\n'))),
    );
    await env.untilHeld(300);
    await env.put({ host: '127.0.0.1', port });
    expect((await Promise.all(responses)).filter((text) => !text.endsWith('done'))).toEqual([]);
  });

  test('a cancelled request is not sent although its FIN has waited in the kernel', async () => {
    await using env = await proxyInGap({ http });
    await using successor = await webInstance('new');
    env.route.resources.readBytes.adjust(env.route.key, MAX_TOTAL_READ_BYTES);
    const clients = Array.from({ length: 20 }, () => env.send(post('x'.repeat(300_000))));
    const kept = env.send(post('y'.repeat(300_000)));
    await env.untilHeld(21);
    await Promise.all(clients.map((client) => once(client.end(), 'finish')));
    await env.put(successor);
    await env.expectResponse(kept, 'new');
    await until(() => env.proxy.openConnections === 1, 'the end of the cancelled requests');
    expect(successor.bodies.map((body) => body[0])).toEqual(['y']);
    expect(successor.sockets).toHaveLength(1);
    expect(env.route.resources.heldBytes.total).toBe(0);
  });

  test('a request is held while its service starts together with the proxy', async () => {
    await using env = await liveProxy({ http });
    await using first = await webInstance('first');
    const client = env.send(post('a'));
    await env.untilHeld(1);
    await env.put(first);
    await env.expectResponse(client, 'first');
  });

  test('a client that half-closes before the first list is served', async () => {
    await using env = await liveProxy({ http });
    await using server = await webInstance('first');
    await env.put(server);
    await using slow = await startSocketRelay(env.node.address, { delayMs: 20 });
    await using client = rollcall({ endpoints: slow.address });
    await using late = await proxyWithClients({ http, client });
    await late.expectResponse(late.send(post('a')).end(), 'first');
  });

  test('a request is held until a listed instance opens its port', async () => {
    await using env = await proxyInGap({ http });
    const [port = 0] = await freePorts(1);
    await env.put({ host: '127.0.0.1', port });
    await env.route.balancer.ready();
    const client = env.send(post('a'));
    await env.untilHeld(1);
    await using late = await webInstance('late', port);
    await env.expectResponse(client, 'late');
    expect(late.bodies).toEqual(['a']);
  });
});
