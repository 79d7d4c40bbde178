// Server-sent events while their instance or the proxy drains.
import type { Socket } from 'node:net';
import { describe, expect, test } from 'vitest';
import { tcpInstance } from './proxy-fixture.ts';
import { restartFixture, until } from './restart-fixture.ts';

const chunk = (text: string): string => `${text.length.toString(16)}\r\n${text}\r\n`;
const LAST_CHUNK = '0\r\n\r\n';
const EVENTS = 'Content-Type: text/event-stream\r\n';

/** A client that has received the head of a chunked response, and `first`. */
async function stream(first: string, method = 'GET', fields = EVENTS) {
  const head = `HTTP/1.1 200 OK\r\n${fields}Transfer-Encoding: chunked\r\n\r\n${chunk(first)}`;
  const instance = await tcpInstance((socket) => socket.once('data', () => socket.write(head)));
  const env = await restartFixture(instance, { http: true });
  let received = '';
  env.send(`${method} / HTTP/1.1\r\nHost: a\r\n\r\n`).on('data', (bytes: Buffer) => {
    received += String(bytes);
  });
  await until(() => received === head, 'the first part');
  const [socket] = instance.sockets as [Socket];
  return {
    env,
    socket,
    addOther(): Promise<void> {
      env.registry.put('payment', { id: 'other', host: instance.host, port: 1 });
      return until(() => env.route.balancer.picker.instances[0]?.id === 'other', 'the successor');
    },
    /** Waits for the text that follows `first`. */
    expectRest: (text: string) => expect.poll(() => received.slice(head.length)).toBe(text),
    async [Symbol.asyncDispose]() {
      await env[Symbol.asyncDispose]();
      await instance[Symbol.asyncDispose]();
    },
  };
}

describe('an event stream whose instance has left', () => {
  test.for([
    ['data: 1\n\n', '', ''],
    [': comment\n', '', ''],
    ['data: 1\n', '\ndata: 2', '\n'],
    ['data: 1\r', '\nid: 1\r\n\r\ndata: 2\r\n', '\nid: 1\r\n\r\n'],
    ['data: 1\n: comment\n', 'data: 2\r\rdata', 'data: 2\r\r'],
  ] as const)('ends between two events, after %j', async ([first, next, rest]) => {
    await using one = await stream(first);
    await one.env.leave();
    await one.addOther();
    if (next !== '') one.socket.write(chunk(next));
    await one.expectRest((rest === '' ? '' : chunk(rest)) + LAST_CHUNK);
    await until(() => one.socket.readableEnded || one.socket.destroyed, 'the close');
  });

  test('continues until the service has another instance', async () => {
    await using one = await stream('data: 1\n\n');
    await one.env.leave();
    one.socket.write(chunk('data: 2\n\n'));
    await one.expectRest(chunk('data: 2\n\n'));
    await one.addOther();
    await one.expectRest(chunk('data: 2\n\n') + LAST_CHUNK);
  });
});

test('an event stream ends when the proxy shuts down', async () => {
  await using one = await stream('data: 1\n\n');
  expect(await one.env.proxy.shutDown(30_000)).toBe(0);
  await one.expectRest(LAST_CHUNK);
});

test.for([
  ['events for a POST', 'POST', EVENTS],
  ['compressed events', 'GET', `${EVENTS}Content-Encoding: gzip\r\n`],
  ['another type', 'GET', 'Content-Type: text/plain\r\n'],
] as const)('a response with %s is never ended early', async ([, method, fields]) => {
  await using one = await stream('data: 1\n\n', method, fields);
  await one.env.leave();
  await one.addOther();
  one.socket.write(chunk('data: 2\n\n'));
  await one.expectRest(chunk('data: 2\n\n'));
});
