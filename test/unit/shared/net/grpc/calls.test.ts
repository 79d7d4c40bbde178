// Message decompression, backpressure and shutdown of calls on the built-in gRPC server.
import { connect as connectHttp2 } from 'node:http2';
import { connect } from 'node:net';
import { gzipSync } from 'node:zlib';
import { status } from '@grpc/grpc-js';
import { describe, expect, test } from 'vitest';
import type { Call } from '../../../../../src/shared/net/grpc/call.ts';
import {
  payloadOf,
  MessageError,
  MessageReader,
} from '../../../../../src/shared/net/grpc/message-reader.ts';
import { requestHeaders, OutgoingCall } from '../../../../../src/shared/net/grpc/outgoing-call.ts';
import { indexableField } from '../../../../../src/shared/net/http2/hpack-encoder.ts';
import { ClientConnection } from '../../../../../src/shared/net/http2/client-connection.ts';
import { until } from '../../../../support/poll.ts';
import { framed } from './raw-call.ts';
import { servedLimits, serveMethods } from './serve-methods.ts';

const ENCODED = indexableField('grpc-encoding', 'none of them');

const read = (bytes: Buffer, encoding = 'gzip'): readonly string[] => {
  const messages: string[] = [];
  const consumeMessage = (message: Buffer): boolean =>
    messages.push(payloadOf(message, encoding, 1000).toString()) > 0;
  new MessageReader(1000, { consumeMessage }).read(bytes);
  return messages;
};

describe('a message', () => {
  test('is decompressed if its compressed flag is set', () => {
    const both = Buffer.concat([framed(gzipSync('one'), 1), framed(Buffer.from('two'))]);
    expect(read(both)).toEqual(['one', 'two']);
  });

  test('is not decompressed beyond the size limit', () => {
    const bomb = framed(gzipSync(Buffer.alloc(100_000)), 1);
    expect(bomb.length).toBeLessThan(1000);
    expect(() => read(bomb)).toThrow(MessageError);
    expect(() => read(bomb)).toThrow(expect.objectContaining({ code: status.RESOURCE_EXHAUSTED }));
  });
});

/** Starts a server with the handler `begin`, and opens one call to it. */
async function callOf(begin: (call: Call) => void) {
  const served = await serveMethods(
    { '/a.B/C': { requests: 'many', begin } },
    { limits: servedLimits({ windowBytes: 65_535 }) },
  );
  const socket = connect(served.port, '127.0.0.1');
  const floodLimits = { burst: 1000, perSecond: 1000 };
  const connection = new ClientConnection(socket, {
    limits: { headerBytes: 10_000, windowBytes: 65_535, floodLimits },
    now: () => 0,
  });
  const events: string[] = [];
  const call = new OutgoingCall(connection, requestHeaders('/a.B/C', 'here', [ENCODED]), 1 << 20, {
    onMessage: (message) => void events.push(message.toString()),
    onEnd: (code, details) => void events.push(`${code} ${details}`),
  });
  const stop = (): void => {
    socket.destroy();
    served.stop();
  };
  return { connection, call, events, served, [Symbol.dispose]: stop };
}

test('a paused handler receives messages and the half-close only after resuming', async () => {
  const got: string[] = [];
  let accepted: Call | undefined;
  using one = await callOf((call) => {
    accepted = call;
    call.onMessage = (message) => {
      got.push(message.toString('latin1', 0, 5));
      call.pause();
    };
    call.onHalfClosed = () => {
      got.push('end');
      call.finish();
    };
  });
  one.call.write(Buffer.from('first'));
  one.call.write(Buffer.from('other'));
  // Larger than the flow-control window.
  one.call.write(Buffer.alloc(200_000, 'large'));
  one.call.end();
  await until('the first one', () => got.length > 0);
  await until('the window to be used', () => one.call.pendingBytes < 180_000);
  expect(got).toEqual(['first']);
  expect(one.call.pendingBytes).toBeGreaterThan(0);
  for (const count of [2, 3, 4]) {
    accepted?.resume();
    await until(`${count} of them`, () => got.length === count);
  }
  expect(got).toEqual(['first', 'other', 'large', 'end']);
  await until('the status', () => one.events.length > 0);
  expect(one.events).toEqual(['0 OK']);
});

test('a buffered message is not decompressed until it is delivered', async () => {
  let accepted: Call | undefined;
  using one = await callOf((call) => {
    accepted = call;
    call.pause();
  });
  // The encoding is unknown, so decompressing would fail the call.
  one.call.writeFramed(framed(Buffer.from('x'), 1));
  one.call.write(Buffer.from('y'));
  one.call.end();
  await until('the call', () => accepted !== undefined);
  await until('its messages to be read', () => one.call.pendingBytes === 0);
  expect(one.events).toEqual([]);
  accepted?.resume();
  await until('the error', () => one.events.length > 0);
  expect(one.events[0]).toContain('unsupported encoding "none of them"');
});

test('a handler is notified when its response exceeds the size limit', async () => {
  let hasLeft = false;
  using one = await callOf((call) => {
    call.onCancel = () => {
      hasLeft = true;
    };
    call.write(Buffer.alloc(5_000_000));
  });
  await until('the error', () => one.events.length > 0);
  expect([one.events[0]?.slice(0, 20), hasLeft]).toEqual(['8 Sent message large', true]);
});

test('graceful shutdown finishes open calls and fails unaccepted ones immediately', async () => {
  let accepted: Call | undefined;
  using one = await callOf((call) => {
    accepted = call;
  });
  one.call.write(Buffer.from('a'));
  await until('the call', () => accepted !== undefined);
  one.served.server.shutdown();
  const late: string[] = [];
  const other = new OutgoingCall(one.connection, requestHeaders('/a.B/C', 'here'), 100, {
    onMessage: () => undefined,
    onEnd: (code) => void late.push(`late ${code}`),
  });
  other.write(Buffer.from('b'));
  await until('the error', () => late.length > 0);
  expect([one.events, late]).toEqual([[], [`late ${status.UNAVAILABLE}`]]);
  accepted?.respond(Buffer.from('done'));
  await until('the end', () => one.events.length === 2);
  expect(one.events).toEqual(['done', '0 OK']);
});

test.for([
  ['application/grpc+proto', '200'],
  ['application/grpc;charset=utf-8', '200'],
  // The client could not read the response, and would treat a successful call as failed.
  ['application/grpc-web+proto', '415'],
])('content type %s gets the response %s', async ([type, expected]) => {
  let calls = 0;
  const begin = (call: Call): void => {
    calls++;
    call.respond(Buffer.alloc(0));
  };
  const served = await serveMethods({ '/a.B/C': { requests: 'one', begin } });
  const session = connectHttp2(`http://127.0.0.1:${served.port}`);
  const request = session.request({ ':method': 'POST', ':path': '/a.B/C', 'content-type': type });
  request.end(Buffer.alloc(5));
  const actual = await new Promise((resolve) =>
    request.once('response', (headers) => resolve(String(headers[':status']))),
  );
  expect([actual, calls]).toEqual([expected, expected === '200' ? 1 : 0]);
  session.destroy();
  served.stop();
});
