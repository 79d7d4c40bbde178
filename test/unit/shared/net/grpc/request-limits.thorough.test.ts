// Limits on the memory and CPU time that requests can use, on both gRPC servers.
import { deflateSync, gzipSync } from 'node:zlib';
import { describe, expect, test } from 'vitest';
import type { Call, Method } from '../../../../../src/shared/net/grpc/call.ts';
import { status } from '../../../../../src/shared/net/grpc/status.ts';
import { systemClock } from '../../../../../src/programs/server/system-clock.ts';
import { pollUntil } from '../../../../support/poll.ts';
import { framed, RawSession } from './raw-call.ts';
import { servedLimits, serveMethods } from './serve-methods.ts';

const PATH = '/a.B/C';
const echo: Method = { requests: 'one', begin: (call, request) => call.respond(request) };
const message = framed(Buffer.from('hello'));

describe('the built-in server', () => {
  const streaming: Method = {
    requests: 'many',
    begin(call) {
      call.onHalfClosed = () => call.finish();
    },
  };

  test.for([
    ['inside the prefix', message.subarray(0, 3)],
    ['inside a message', message.subarray(0, 8)],
    ['inside a second message', Buffer.concat([message, message.subarray(0, 5)])],
    ['with an invalid compressed flag', Buffer.from([2, 0, 0, 0, 0])],
  ] as const)('rejects a request that ends %s', async ([, body]) => {
    const served = await serveMethods({ [PATH]: echo, '/a.B/Stream': streaming });
    using client = new RawSession(`127.0.0.1:${served.port}`);
    expect(await client.send(PATH, body)).toBe(status.INTERNAL);
    expect(await client.send('/a.B/Stream', body)).toBe(status.INTERNAL);
    served.stop();
  });
});

describe.for(['builtin', 'grpc-js'] as const)('%s', (stack) => {
  test('limits the memory of incomplete requests, and serves other clients', async () => {
    const limits = servedLimits({ bufferedBytes: 500_000 });
    const served = await serveMethods({ [PATH]: echo }, { limits }, stack);
    using greedy = new RawSession(`127.0.0.1:${served.port}`);
    using other = new RawSession(`127.0.0.1:${served.port}`);
    const large = framed(Buffer.alloc(200_000));
    // Complete requests stop counting.
    for (let sent = 0; sent < 10; sent++) expect(await other.send(PATH, large)).toBe(status.OK);
    const calls = Array.from({ length: 4 }, () => greedy.call(PATH));
    for (const { stream } of calls) stream.write(large.subarray(0, -1));
    expect(await Promise.race(calls.map((call) => call.status))).toBe(status.RESOURCE_EXHAUSTED);
    expect(await other.send(PATH, message)).toBe(status.OK);
    served.stop();
  });

  test('delivers in order across pauses, compressed or not, and then the half-close', async () => {
    const received: string[] = [];
    const begin = (call: Call): void => {
      call.onMessage = (bytes) => {
        if (received.push(bytes.toString()) % 7 !== 0) return;
        call.pause();
        queueMicrotask(() => call.resume());
      };
      call.onHalfClosed = () => call.finish();
    };
    const served = await serveMethods({ [PATH]: { requests: 'many', begin } }, {}, stack);
    using client = new RawSession(`127.0.0.1:${served.port}`);
    const sent = Array.from({ length: 2000 }, (_, n) => `${n}`.repeat(5));
    const body = sent.map((text, n) =>
      n % 50 === 6 ? framed(gzipSync(text), 1) : framed(Buffer.from(text)),
    );
    expect(await client.send(PATH, Buffer.concat(body), { 'grpc-encoding': 'gzip' })).toBe(0);
    expect(received).toEqual(sent);
    served.stop();
  });

  test('handles compressed requests that arrive together in separate time slices', async () => {
    let spentMs = 0;
    let inIteration = 0;
    let maxInIteration = 0;
    const begin = (call: Call): void => {
      spentMs += 1000;
      if (inIteration++ === 0) setImmediate(() => (inIteration = 0));
      maxInIteration = Math.max(maxInIteration, inIteration);
      call.finish();
    };
    const clock = { ...systemClock, now: () => spentMs };
    const served = await serveMethods({ [PATH]: { requests: 'one', begin } }, { clock }, stack);
    using client = new RawSession(`127.0.0.1:${served.port}`);
    const body = framed(gzipSync(Buffer.alloc(100_000)), 1);
    const send = () => client.send(PATH, body, { 'grpc-encoding': 'gzip' });
    expect(new Set(await Promise.all(Array.from({ length: 20 }, send)))).toEqual(new Set([0]));
    expect(maxInIteration).toBeLessThanOrEqual(2);
    served.stop();
  });

  test.for([
    ['gzip', gzipSync],
    ['deflate', deflateSync],
  ] as const)('accepts %s and plain messages, but no zip bomb', async ([encoding, compress]) => {
    const limits = servedLimits({ messageIn: 10_000 });
    const served = await serveMethods({ [PATH]: echo }, { limits }, stack);
    using client = new RawSession(`127.0.0.1:${served.port}`);
    const headers = { 'grpc-encoding': encoding };
    // It starts with a zlib header.
    const plain = Buffer.from('789c0102', 'hex');
    for (const body of [framed(plain), framed(compress(plain), 1)]) {
      const { stream, messages } = client.call(PATH, headers);
      await new Promise((resolve) => stream.once('end', resolve).end(body));
      expect(messages()).toEqual([plain]);
    }
    const bomb = framed(compress(Buffer.alloc(10_001)), 1);
    expect(await client.send(PATH, bomb, headers)).toBe(status.RESOURCE_EXHAUSTED);
    served.stop();
  });

  // 2^32 ms is 0 in 32 bits, and 4294968 s is 704 ms.
  test.for(['720H', '4294968S', '99999999H'])('a timeout of %s is no deadline', async (timeout) => {
    const method: Method = {
      requests: 'one',
      begin: (call) =>
        call.deadlineMs === undefined
          ? call.finish()
          : call.fail({ code: status.ABORTED, details: '' }),
    };
    const served = await serveMethods({ [PATH]: method }, {}, stack);
    using client = new RawSession(`127.0.0.1:${served.port}`);
    expect(await client.send(PATH, message, { 'grpc-timeout': timeout })).toBe(status.OK);
    served.stop();
  });

  test('does not run a gRPC-Web call', async () => {
    const served = await serveMethods({ [PATH]: echo }, {}, stack);
    using client = new RawSession(`127.0.0.1:${served.port}`);
    const headers = { 'content-type': 'application/grpc-web+proto' };
    expect(await client.send(PATH, message, headers)).not.toBe(status.OK);
    served.stop();
  });

  test('keeps a stream while its client cancels 3000 other calls', async () => {
    let open: Call | undefined;
    const begin = (call: Call): void => {
      open ??= call;
    };
    const limits = servedLimits({ streams: 1000, floodLimits: { burst: 100_000, perSecond: 0 } });
    const served = await serveMethods({ [PATH]: { requests: 'many', begin } }, { limits }, stack);
    using client = new RawSession(`127.0.0.1:${served.port}`);
    const kept = client.call(PATH);
    await pollUntil(() => open !== undefined, { what: 'the stream' });
    // A client that gets GOAWAY makes its further calls on another connection.
    for (let round = 0; round < 6 && !client.session.closed; round++) {
      const calls = Array.from({ length: 500 }, () => client.call(PATH));
      await client.roundTrip().catch(() => undefined);
      for (const { stream } of calls) stream.close(8);
      await Promise.all(calls.map((call) => call.status));
    }
    open?.respond(Buffer.alloc(1));
    expect(await kept.status).toBe(status.OK);
    served.stop();
  });
});
