// Clients that stop without an event that the proxy could read.
import { once } from 'node:events';
import { afterEach, expect, test, vi } from 'vitest';
import { BODY_IDLE_MS } from '../../../../src/programs/proxy/http/client-timers.ts';
import { until } from '../../../support/poll.ts';
import { dialTo, httpProxy, readUntil, tcpInstance } from './proxy-fixture.ts';

const GET = 'GET / HTTP/1.1\r\nHost: a\r\n\r\n';
const POST = 'POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\nhi';
const OK = 'HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok';

afterEach(() => void vi.useRealTimers());

/** A request that has reached an instance, under fake timeouts. */
async function exchange(request: string) {
  const instance = await tcpInstance((socket) => socket.resume().on('end', () => socket.end()));
  const env = await httpProxy([instance]);
  await env.proxy.ready(new AbortController().signal);
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const client = dialTo(env.port).on('error', () => undefined);
  const bytesRead = (): number => instance.sockets[0]?.bytesRead ?? 0;
  const send = (text: string): Promise<void> => {
    const before = bytesRead();
    client.write(text);
    return until('the input', () => bytesRead() > before);
  };
  await send(request);
  return {
    client,
    send,
    respond: (text: string) => instance.sockets[0]?.write(text),
    untilFreed: () => until('the close', () => instance.sockets.every((one) => one.destroyed)),
    async [Symbol.asyncDispose]() {
      vi.useRealTimers();
      await env[Symbol.asyncDispose]();
      await instance[Symbol.asyncDispose]();
    },
  };
}

test('a stalled request body gets 408', async () => {
  await using one = await exchange(POST);
  vi.advanceTimersByTime(BODY_IDLE_MS);
  expect(await readUntil(one.client)).toMatch(/^HTTP\/1.1 408 [^]*stalled for longer than 60 s/);
  await one.untilFreed();
});

test('a body that stalls after an early response closes both connections', async () => {
  await using one = await exchange(POST);
  one.respond(OK);
  await once(one.client, 'data');
  vi.advanceTimersByTime(BODY_IDLE_MS);
  expect(await readUntil(one.client)).toBe('');
  await one.untilFreed();
});

test('a slow body and a slow response have no limit', async () => {
  await using one = await exchange(POST);
  for (const part of ['abc', 'defg']) {
    vi.advanceTimersByTime(BODY_IDLE_MS - 1);
    await one.send(part);
  }
  vi.advanceTimersByTime(2 * BODY_IDLE_MS);
  one.respond(OK);
  expect(await readUntil(one.client, OK.length)).toBe(OK);
});

test('a reset is noticed while the proxy does not read from the client', async () => {
  await using instance = await tcpInstance((socket) => socket.resume());
  await using env = await httpProxy([instance]);
  const client = dialTo(env.port);
  // The pipelined input fills the socket's buffer, after which Node stops polling it.
  await new Promise((resolve) => client.write(GET.repeat(6000), resolve));
  await until('the request', () => (instance.sockets[0]?.bytesRead ?? 0) > 0);
  client.resetAndDestroy();
  await until('the close', () => env.proxy.openConnections === 0);
});
