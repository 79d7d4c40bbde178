// Dead, slow and non-reading clients, with both gRPC servers.
import { connect } from 'node:net';
import { describe, expect, test } from 'vitest';
import type { Call, Method } from '../../../../../src/shared/net/grpc/call.ts';
import { FLAG, FRAME_TYPE } from '../../../../../src/shared/net/http2/codes.ts';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import { frame, headerBlock, HELLO } from '../http2/pair.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { pollUntil } from '../../../../support/poll.ts';
import { framed, RawSession } from './raw-call.ts';
import { serveMethods } from './serve-methods.ts';

const CHECK_MS = 10_000;
const PATH = '/a.B/C';
const until = (what: string, isMet: () => boolean): Promise<void> => pollUntil(isMet, { what });

/** Like nginx: advertises large windows, and then has no reason to send anything. */
const PROXY_CALL = Buffer.concat([
  HELLO,
  frame(FRAME_TYPE.settings, 0, 0, Buffer.from([0, 4, 0x40, 0, 0, 0])),
  frame(FRAME_TYPE.windowUpdate, 0, 0, Buffer.from([0x40, 0, 0, 0])),
  frame(
    FRAME_TYPE.headers,
    FLAG.endHeaders,
    1,
    headerBlock([
      { name: ':method', value: 'POST' },
      { name: ':scheme', value: 'http' },
      { name: ':authority', value: 'a' },
      { name: ':path', value: PATH },
      { name: 'content-type', value: 'application/grpc' },
    ]),
  ),
]);

const sending = (bytes: number): Method => ({
  requests: 'many',
  begin: (call) => call.write(Buffer.alloc(bytes)),
});

describe.for(['builtin', 'grpc-js'] as const)('%s', (stack) => {
  test.for([
    ['1 byte', 1, 3],
    ['1 MB, which takes 100 s at the minimum rate', 1_000_000, 10],
  ] as const)('closes a silent connection that was sent %s', async ([, bytes, checks]) => {
    const clock = new FakeClock();
    const options = { clock, checkMs: CHECK_MS, idleMs: Infinity, minReadBytesPerSecond: 10_000 };
    const served = await serveMethods({ [PATH]: sending(bytes) }, options, stack);
    const socket = connect(served.port, '127.0.0.1').resume();
    socket.on('error', () => undefined).write(PROXY_CALL);
    await until('the data', () => socket.bytesRead > bytes);
    await clock.advance(checks * CHECK_MS);
    expect(served.sockets[0]?.destroyed).toBe(false);
    await clock.advance(CHECK_MS);
    expect(served.sockets[0]?.destroyed).toBe(true);
    socket.destroy();
    served.stop();
  });

  test('keeps the calls of a live client for long after GOAWAY', async () => {
    const clock = new FakeClock();
    let open: Call | undefined;
    const begin = (call: Call): void => {
      open = call;
    };
    const options = { clock, checkMs: CHECK_MS, idleMs: Infinity };
    const served = await serveMethods({ [PATH]: { requests: 'many', begin } }, options, stack);
    using client = new RawSession(`127.0.0.1:${served.port}`);
    const { status } = client.call(PATH);
    await client.roundTrip();
    await until('the call', () => open !== undefined);
    const socket = defined(served.sockets[0], 'the client is connected');
    const { bytesRead: beforeGoAway } = socket;
    served.server.shutdown();
    await until("the client's own GOAWAY", () => socket.bytesRead > beforeGoAway);
    for (let round = 0; round < 4; round++) {
      const { bytesRead } = socket;
      await clock.advance(2 * CHECK_MS);
      await until('the response to a probe', () => socket.bytesRead > bytesRead);
    }
    open?.respond(Buffer.alloc(1));
    expect(await status).toBe(0);
    served.stop();
  });

  test('frees a response that the client never reads', async () => {
    const clock = new FakeClock();
    const method: Method = { requests: 'one', begin: (call) => call.respond(Buffer.alloc(1000)) };
    const options = { clock, checkMs: CHECK_MS, idleMs: Infinity };
    const served = await serveMethods({ [PATH]: method }, options, stack);
    using client = new RawSession(`127.0.0.1:${served.port}`, { initialWindowSize: 0 });
    const { stream } = client.call(PATH);
    stream.end(framed(Buffer.alloc(0)));
    await new Promise((resolve) => stream.once('response', resolve));
    // The client is alive throughout, so that it is not closed as dead.
    const socket = defined(served.sockets[0], 'the client is connected');
    for (let check = 1; check <= 13 && !socket.destroyed; check++) {
      if (check <= 6) expect(stream.closed).toBe(false);
      const { bytesRead } = socket;
      client.session.settings({ initialWindowSize: 0 });
      await until('the settings', () => socket.bytesRead > bytesRead);
      await clock.advance(CHECK_MS);
    }
    await until('the stream to close', () => stream.closed);
    served.stop();
  });
});
