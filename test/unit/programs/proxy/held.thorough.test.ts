// Requests and TCP connections that the proxy holds while a service's only instance restarts.
import { once } from 'node:events';
import { describe, expect, test } from 'vitest';
import { dial } from '../../../../src/programs/proxy/dial.ts';
import { Hold } from '../../../../src/programs/proxy/hold.ts';
import { Attempts } from '../../../../src/programs/proxy/http/attempts.ts';
import { Pool } from '../../../../src/programs/proxy/http/pool.ts';
import { metricsServer } from '../../../../src/programs/proxy/metrics.ts';
import type { ProxyOptions } from '../../../../src/programs/proxy/proxy.ts';
import { freePorts, listenLocally } from '../../../support/free-ports.ts';
import { readUntil, tcpInstance } from './proxy-fixture.ts';
import {
  ok,
  post,
  RESTART_MS,
  type RestartFixture,
  restartFixture,
  until,
  webInstance,
} from './restart-fixture.ts';

/** A proxy whose only instance has left. */
async function inGap(options: Partial<ProxyOptions>): Promise<RestartFixture> {
  const env = await restartFixture({ host: '127.0.0.1', port: 1 }, options);
  await env.leave();
  return env;
}

describe.each([
  ['HTTP', true],
  ['TCP', false],
])('in %s mode, a held request', (_mode, http) => {
  test.each([2, 3 << 20])('with %i bytes goes to the successor', async (size) => {
    await using env = await inGap({ http });
    await using successor = await webInstance('new');
    const client = env.send(post('x'.repeat(size)));
    await env.untilHeld(1);
    env.put(successor);
    expect(await readUntil(client, ok('new').length)).toBe(ok('new'));
    expect(successor.bodies.map(({ length }) => length)).toEqual([size]);
    expect(env.route.held).toBe(0);
  });

  test('may have been refused by an instance whose crash is reported afterwards', async () => {
    await using successor = await webInstance('new');
    const old = await webInstance('old');
    await using env = await restartFixture(old, { http });
    await env.expectResponse(env.send(post('a')), 'old');
    await old[Symbol.asyncDispose]();
    const client = env.send(post('b'));
    await env.untilHeld(1);
    env.registry.remove('only', { reason: 'crashed' });
    await env.registry.advance(3000);
    env.put(successor);
    await env.expectResponse(client, 'new');
  });

  test('fails at the restart timeout', async () => {
    await using env = await inGap({ http });
    const response = readUntil(env.send(post('a')), 1);
    await env.untilHeld(1);
    await env.registry.advance(RESTART_MS);
    expect(await response).toMatch(http ? /^HTTP\/1.1 503 .*no instance of payment/s : /^$/);
  });

  test.each([
    ['destroy', 1],
    ['destroy', 500_000],
    ['resetAndDestroy', 1],
  ] as const)('is never sent after the client calls %s, with %i bytes', async (close, size) => {
    await using env = await inGap({ http });
    await using successor = await webInstance('new');
    const client = env.send(post('x'.repeat(size)));
    await env.untilHeld(1);
    await until(() => client.writableLength === 0, 'the upload');
    client[close]();
    await env.untilHeld(0);
    env.put(successor);
    await env.expectResponse(env.send(post('later')), 'new');
    expect(successor.bodies).toEqual(['later']);
    expect(successor.sockets).toHaveLength(1);
  });

  test('outlasts --inactivity-ms', async () => {
    await using env = await inGap({ http, inactivityMs: 300 });
    await using successor = await webInstance('new');
    const client = env.send(post('a'));
    await env.untilHeld(1);
    await once(client.setTimeout(500), 'timeout');
    expect(env.route.held).toBe(1);
    env.put(successor);
    await env.expectResponse(client, 'new');
  });

  test('is still served during the shutdown of the proxy', async () => {
    await using env = await inGap({ http });
    await using successor = await webInstance('new');
    const client = env.send(post('a'));
    await env.untilHeld(1);
    const forced = env.proxy.shutDown(60_000);
    env.put(successor);
    expect(await readUntil(client, ok('new').length)).toMatch(/^HTTP\/1.1 200 .*new$/s);
    client.end();
    expect(await forced).toBe(0);
  });

  test('ends with the shutdown of the proxy', async () => {
    await using env = await inGap({ http });
    env.send(post('a'));
    await env.untilHeld(1);
    expect(await env.proxy.shutDown(0)).toBe(1);
    await env.untilHeld(0);
  });
});

describe('a held HTTP request', () => {
  test('is left incomplete if its FIN was behind a large body', async () => {
    await using env = await inGap({ http: true });
    await using successor = await webInstance('new');
    const client = env.send(post('x'.repeat(2 << 20))).end();
    await env.untilHeld(1);
    env.put(successor);
    expect(await readUntil(client)).toContain('closed its connection while it was held');
    await until(() => successor.sockets.every(({ closed }) => closed), 'the abort');
    expect(successor.bodies).toEqual([]);
  });

  test('gets 100 Continue only from the successor', async () => {
    await using env = await inGap({ http: true });
    await using successor = await webInstance('new');
    const client = env.send(post('a', 'Expect: 100-continue\r\n').slice(0, -1));
    await env.untilHeld(1);
    expect(client.bytesRead).toBe(0);
    env.put(successor);
    expect(String(await once(client, 'data'))).toBe('HTTP/1.1 100 Continue\r\n\r\n');
    client.write('a');
    await env.expectResponse(client, 'new');
  });

  test('ends at the call timeout', async () => {
    await using env = await inGap({ http: true, callTimeoutMs: 50 });
    expect(await readUntil(env.send(post('a')))).toMatch(
      /^HTTP\/1.1 504 .*no instance became available within the call timeout of 50 ms/s,
    );
    await env.untilHeld(0);
  });

  test('is counted by a metric', async () => {
    await using env = await inGap({ http: true });
    env.send(post('a'));
    await env.untilHeld(1);
    const server = metricsServer(env.proxy);
    const text = await (
      await fetch(`http://127.0.0.1:${await listenLocally(server)}/metrics`)
    ).text();
    server.close().closeAllConnections();
    expect(text).toContain('_held_requests{namespace="default",service="payment",port=""} 1\n');
  });
});

describe('if the last instance leaves and refuses the connection', () => {
  test('a TCP connection waits for a successor with its id and address', async () => {
    const [port = 0] = await freePorts(1);
    await using env = await restartFixture({ host: '127.0.0.1', port }, {});
    const dialing = dial(
      env.route.balancer,
      1000,
      undefined,
      () => new Hold(env.route, () => undefined),
    );
    await env.leave();
    await env.untilHeld(1);
    await using successor = await tcpInstance(undefined, port);
    env.put(successor);
    const { socket, picked } = await dialing;
    expect(socket.remotePort).toBe(port);
    socket.destroy();
    picked.cancel();
  });

  test('a request waits for a successor with its id and address', async () => {
    const [port = 0] = await freePorts(1);
    await using env = await restartFixture({ host: '127.0.0.1', port }, {});
    const { route } = env;
    const pool = new Pool(() => route.balancer.picker, Date.now);
    const parts = { route, pool, connectMs: 1000, affinity: undefined };
    const attempts = new Attempts(parts, new Map(), undefined, false, () => undefined);
    await env.leave();
    await env.untilHeld(1);
    await using successor = await tcpInstance(undefined, port);
    env.put(successor);
    await until(() => attempts.upstream !== undefined, 'the connection');
    attempts.cancel();
  });
});

describe('a pooled connection', () => {
  test('closes as soon as its instance leaves', async () => {
    await using server = await webInstance('old');
    // The pool's own expiry never runs on this clock.
    await using env = await restartFixture(server, { http: true }, 'frozen');
    await env.expectResponse(env.send(post('a')), 'old');
    await env.leave();
    await until(() => server.sockets[0]?.closed === true, 'the close');
  });

  test('is not reused for a successor at the same address', async () => {
    await using server = await webInstance('same');
    await using env = await restartFixture(server, { http: true }, 'frozen');
    const client = env.send(post('a').slice(0, -1));
    await until(() => server.sockets.length === 1, 'the request');
    await env.leave();
    env.put(server);
    client.write('a');
    await env.expectResponse(client, 'same');
    client.write(post('b'));
    await env.expectResponse(client, 'same');
    expect(server.sockets).toHaveLength(2);
  });
});
