// Connections to instances in HTTP mode: pooling, stale connections, early responses, backpressure.
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { describe, test } from 'vitest';
import { processRuntime } from '../../../../src/client/core/process.ts';
import { pollUntil } from '../../../support/poll.ts';
import {
  dialTo,
  httpProxy,
  rawInstance,
  readUntil,
  received,
  tcpInstance,
} from './proxy-fixture.ts';

const timeoutMs = 20_000;
const GET = 'GET / HTTP/1.1\r\nHost: a\r\n\r\n';
const POST = 'POST / HTTP/1.1\r\nHost: a\r\n\r\n';
const OK = 'HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok';

async function call(client: Socket, request: string): Promise<string> {
  client.write(request);
  return String(await once(client, 'data'));
}

/** A keep-alive client. The proxy's shutdown resets it. */
const clientOf = ({ port }: { readonly port: number }): Socket =>
  dialTo(port).on('error', () => undefined);

/** A runtime whose clock moves only when the test sets it. */
function manualClock(): { nowMs: number; readonly runtime: typeof processRuntime } {
  const clock = { nowMs: 0, runtime: { ...processRuntime, now: (): number => clock.nowMs } };
  return clock;
}

const isClosed = (socket: Socket): boolean => socket.readableEnded || socket.destroyed;

/** Serves one request on each connection, as if its idle timeout expired just before the next. */
const expiring = (expire: (socket: Socket) => void): ReturnType<typeof rawInstance> => {
  const used = new Set<Socket>();
  return rawInstance((socket) => {
    if (used.has(socket)) return expire(socket);
    used.add(socket.once('close', () => used.delete(socket)));
    socket.write(OK);
  });
};

describe.concurrent('an idle connection', () => {
  test.for([
    ['closes', (socket: Socket) => socket.end()],
    ['resets', (socket: Socket) => socket.resetAndDestroy()],
    ['ends with 408', (socket: Socket) => socket.end('HTTP/1.1 408 Timeout\r\n\r\n')],
  ] as const)('that the only instance %s fails no GET', async ([, expire], { expect }) => {
    await using instance = await expiring(expire);
    await using env = await httpProxy([instance], { runtime: manualClock().runtime });
    const client = clientOf(env);
    // More than the retry budget allows.
    for (let count = 0; count < 30; count += 1) expect(await call(client, GET)).toBe(OK);
    expect(env.proxy.routes[0]?.retries).toBe(29);
  });

  test('is not used for a POST after 500 ms, and a POST is never sent twice', async ({
    expect,
  }) => {
    const clock = manualClock();
    await using instance = await expiring((socket) => socket.end());
    await using env = await httpProxy([instance], { runtime: clock.runtime });
    const client = clientOf(env);
    await call(client, POST);
    clock.nowMs = 500;
    expect(await call(client, POST)).toBe(OK);
    expect(await call(client, POST)).toMatch(/^HTTP\/1.1 502 /);
    expect(instance.sockets).toHaveLength(2);
  });

  test('is not used for a POST near a shorter timeout observed on the instance', async ({
    expect,
  }) => {
    const clock = manualClock();
    await using instance = await expiring((socket) => socket.end());
    await using env = await httpProxy([instance], { runtime: clock.runtime });
    const client = clientOf(env);
    await call(client, POST);
    clock.nowMs = 200;
    await Promise.all(instance.sockets.map((socket) => once(socket.end(), 'close')));
    await call(client, POST);
    clock.nowMs = 390;
    expect(await call(client, POST)).toBe(OK);
  });

  test.for(['leaves', 'stays'])('is closed when its instance %s', async (how, { expect }) => {
    const clock = manualClock();
    await using instance = await rawInstance((socket) => socket.write(OK));
    await using env = await httpProxy([instance], { runtime: clock.runtime });
    const client = clientOf(env);
    await call(client, GET);
    await call(client, GET);
    expect(instance.sockets.map(isClosed)).toEqual([false]);
    if (how === 'leaves') env.registry.remove(env.registry.instances[0]?.id ?? '');
    else clock.nowMs = 4000;
    await pollUntil(() => instance.sockets.every(isClosed), { what: 'the close', timeoutMs });
  });
});

describe.concurrent('an early response', () => {
  const SIZE = 2_000_000;
  const upload = `POST / HTTP/1.1\r\nHost: a\r\nContent-Length: ${SIZE}\r\n\r\n`;

  test('does not end the upload while the instance keeps reading', async ({ expect }) => {
    await using instance = await tcpInstance((socket) =>
      socket.once('data', () => socket.write(OK)),
    );
    await using env = await httpProxy([instance]);
    const client = dialTo(env.port);
    client.write(upload);
    expect(await readUntil(client, OK.length)).toBe(OK);
    client.write(Buffer.alloc(SIZE));
    const hasAll = (): boolean => (instance.sockets[0]?.bytesRead ?? 0) > SIZE;
    await pollUntil(hasAll, { what: 'the body', timeoutMs });
  });

  test('that lasts until the close does not look complete after a reset', async ({ expect }) => {
    await using instance = await tcpInstance();
    await using env = await httpProxy([instance]);
    const client = dialTo(env.port);
    client.write(upload);
    const hasHead = (): boolean => (instance.sockets[0]?.bytesRead ?? 0) > 0;
    await pollUntil(hasHead, { what: 'the request', timeoutMs });
    // The proxy's write, instead of its read, gets the error.
    client.write(Buffer.alloc(1000));
    instance.sockets[0]?.write('HTTP/1.1 200 OK\r\n\r\npart');
    instance.sockets[0]?.resetAndDestroy();
    await expect(received(client)).rejects.toThrow('ECONNRESET');
  });

  test.for([true, false])('survives a failed write (http: %s)', async (http, { expect }) => {
    const rejection = 'HTTP/1.1 413 Too Large\r\nContent-Length: 0\r\nConnection: close\r\n\r\n';
    await using instance = await tcpInstance();
    await using env = await httpProxy([instance], { http });
    for (let count = 0; count < 5; count += 1) {
      const client = dialTo(env.port);
      client.write(upload);
      const hasHead = (): boolean => (instance.sockets[count]?.bytesRead ?? 0) > 0;
      await pollUntil(hasHead, { what: 'the request', timeoutMs });
      // Within one turn of the event loop, so the proxy writes before it has read the response.
      client.write(Buffer.alloc(1000));
      instance.sockets[count]?.write(rejection);
      instance.sockets[count]?.resetAndDestroy();
      expect(await readUntil(client)).toBe(rejection);
      client.destroy();
    }
  });
});

test('a slow reader causes backpressure in both directions', async ({ expect }) => {
  const size = 48 << 20;
  await using instance = await tcpInstance();
  await using env = await httpProxy([instance]);
  const client = dialTo(env.port);
  client.write(`PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: ${size}\r\n\r\n`);
  await pollUntil(() => instance.sockets.length === 1, { what: 'the connection', timeoutMs });
  const [server = client] = instance.sockets;
  const part = Buffer.alloc(1 << 16);
  for (const [from, to] of [
    [client, server],
    [server, client],
  ] as const) {
    if (from === server) from.write(`HTTP/1.1 200 OK\r\nContent-Length: ${size}\r\n\r\n`);
    let sent = 0;
    const sendNext = (): void => {
      sent += part.length;
      if (sent <= size) from.write(part, sendNext);
    };
    sendNext();
    let before = -1;
    const isStalled = (): boolean => {
      const isSame = sent === before;
      before = sent;
      return isSame;
    };
    await pollUntil(isStalled, { what: 'the sender to stall', timeoutMs, everyMs: 100 });
    expect(sent).toBeLessThan(size);
    to.resume();
    await pollUntil(() => to.bytesRead > size, { what: 'the whole body', timeoutMs });
  }
  client.destroy();
});

test('an instance may be registered by host name', async ({ expect }) => {
  await using instance = await rawInstance((socket) => socket.write(OK));
  await using env = await httpProxy([{ host: 'localhost', port: instance.port }]);
  const client = clientOf(env);
  expect(await call(client, GET)).toBe(OK);
});

test.for([
  ['NTLM', 2],
  ['Negotiate', 2],
  ['Bearer', 1],
] as const)('after %s, two requests use %i connections', async ([scheme, count], { expect }) => {
  await using instance = await rawInstance((socket) => socket.write(OK));
  await using env = await httpProxy([instance], { runtime: manualClock().runtime });
  const client = clientOf(env);
  await call(client, `GET / HTTP/1.1\r\nHost: a\r\nAuthorization: ${scheme} abcd\r\n\r\n`);
  await call(client, GET);
  expect(instance.sockets).toHaveLength(count);
});
