// How the server handles HTTP/2 protocol violations, valid edge cases and floods.
import { describe, expect, test } from 'vitest';
import { ERROR_CODE, FLAG, FRAME_TYPE } from '../../../../../src/shared/net/http2/codes.ts';
import type { Stream } from '../../../../../src/shared/net/http2/stream.ts';
import { frame, headerBlock, HELLO, limits, number, SETTINGS, rawPeer } from './pair.ts';

const bytes = (...values: readonly number[]): Buffer => Buffer.from(values);
const ENDS = FLAG.endHeaders | FLAG.endStream;
const request = (id: number, flags: number = FLAG.endHeaders): Buffer =>
  frame(FRAME_TYPE.headers, flags, id, headerBlock());
const setting = (name: number, value: number): Buffer =>
  frame(FRAME_TYPE.settings, 0, 0, Buffer.concat([bytes(0, name), number(value)]));

const noop = (): void => undefined;
const many = (part: Buffer, count: number): Buffer => Buffer.concat(Array(count).fill(part));

describe('a connection error', () => {
  test.for([
    ['that begins with TLS', [bytes(22, 3, 1, 0, 1)], ERROR_CODE.protocol],
    ['without initial SETTINGS', [HELLO.subarray(0, 24), request(1)], ERROR_CODE.protocol],
    [
      'with a frame that is too large',
      [HELLO, frame(0, 0, 1, Buffer.alloc(16_385))],
      ERROR_CODE.frameSize,
    ],
    ['with DATA on an idle stream', [HELLO, frame(0, 0, 1, bytes(1))], ERROR_CODE.protocol],
    ['with an even stream id', [HELLO, request(2)], ERROR_CODE.protocol],
    [
      'with an interrupted field block',
      [HELLO, request(1, 0), frame(FRAME_TYPE.ping, 0, 0, Buffer.alloc(8))],
      ERROR_CODE.protocol,
    ],
    [
      'with CONTINUATION after END_HEADERS',
      [HELLO, request(1), frame(9, 4, 1, bytes())],
      ERROR_CODE.protocol,
    ],
    [
      'with invalid HPACK field block',
      [HELLO, frame(1, 4, 1, bytes(0x80))],
      ERROR_CODE.compression,
    ],
    ['with oversized padding', [HELLO, frame(1, 12, 1, bytes(9, 0x82))], ERROR_CODE.protocol],
    [
      'with a ping of the wrong length',
      [HELLO, frame(FRAME_TYPE.ping, 0, 0, bytes(1))],
      ERROR_CODE.frameSize,
    ],
    ['with PRIORITY on stream 0', [HELLO, frame(2, 0, 0, Buffer.alloc(5))], ERROR_CODE.protocol],
    [
      'with a ping on a stream',
      [HELLO, frame(FRAME_TYPE.ping, 0, 1, Buffer.alloc(8))],
      ERROR_CODE.protocol,
    ],
    [
      'with truncated SETTINGS',
      [HELLO, frame(FRAME_TYPE.settings, 0, 0, bytes(0, 1, 0))],
      ERROR_CODE.frameSize,
    ],
    [
      'with settings on a stream',
      [HELLO, frame(FRAME_TYPE.settings, 0, 1, bytes())],
      ERROR_CODE.protocol,
    ],
    ['with a window of 2 GiB', [HELLO, setting(4, 2 ** 31)], ERROR_CODE.flowControl],
    ['with MAX_FRAME_SIZE too small', [HELLO, setting(5, 100)], ERROR_CODE.protocol],
    ['with a push', [HELLO, frame(FRAME_TYPE.pushPromise, 4, 1, number(2))], ERROR_CODE.protocol],
    [
      'with RST_STREAM on an idle stream',
      [HELLO, frame(FRAME_TYPE.rstStream, 0, 1, number(8))],
      ERROR_CODE.protocol,
    ],
    [
      'with a WINDOW_UPDATE of 0',
      [HELLO, frame(FRAME_TYPE.windowUpdate, 0, 0, number(0))],
      ERROR_CODE.protocol,
    ],
    [
      'with a connection window over 2 GiB',
      [HELLO, frame(8, 0, 0, number(2 ** 31 - 1))],
      ERROR_CODE.flowControl,
    ],
  ] as const)('%s', async ([, parts, code]) => {
    const peer = rawPeer(noop);
    await peer.send(...parts);
    expect(peer.goAwayCode).toBe(code);
    expect(peer.isClosed).toBe(true);
  });
});

const reset = (id: number, code: number): object => ({
  type: FRAME_TYPE.rstStream,
  stream: id,
  payload: number(code),
});

describe('a stream error', () => {
  test.for([
    [
      'with DATA after END_STREAM',
      [request(1, ENDS), frame(0, 0, 1, bytes(1))],
      ERROR_CODE.streamClosed,
    ],
    ['with a WINDOW_UPDATE of 0', [request(1), frame(8, 0, 1, number(0))], ERROR_CODE.protocol],
    [
      'with a window over 2 GiB',
      [request(1), frame(8, 0, 1, number(2 ** 31 - 1))],
      ERROR_CODE.flowControl,
    ],
    ['with headers in the middle of its body', [request(1), request(1)], ERROR_CODE.protocol],
  ] as const)('%s', async ([, parts, code]) => {
    const peer = rawPeer(noop);
    await peer.send(HELLO, ...parts, request(3));
    expect(peer.frames).toContainEqual(expect.objectContaining(reset(1, code)));
    expect(peer.goAwayCode).toBeUndefined();
    expect(peer.server.streams).toBe(1);
  });

  test('beyond the stream limit, which the client may retry', async () => {
    const peer = rawPeer(noop);
    await peer.send(HELLO, ...[1, 3, 5, 7].map((id) => request(id)));
    expect(peer.frames.at(-1)).toMatchObject(reset(7, ERROR_CODE.refusedStream));
    expect(peer.server.streams).toBe(3);
  });
});

describe('the server accepts', () => {
  test.for([
    ['an unknown frame type', [frame(200, 255, 7, bytes(1, 2))]],
    ['a priority', [frame(FRAME_TYPE.priority, 0, 9, Buffer.alloc(5))]],
    [
      'DATA on a stream that was reset',
      [request(1), frame(3, 0, 1, number(8)), frame(0, 0, 1, bytes(1))],
    ],
    [
      'trailers',
      [request(1), frame(FRAME_TYPE.headers, ENDS, 1, headerBlock([{ name: 'a', value: 'b' }]))],
    ],
    ['an unknown setting', [setting(99, 1)]],
  ] as const)('%s', async ([, parts]) => {
    const peer = rawPeer(noop);
    await peer.send(HELLO, ...parts, frame(FRAME_TYPE.ping, 0, 0, Buffer.from('12345678')));
    expect(peer.goAwayCode).toBeUndefined();
    expect(peer.frames.at(-1)).toMatchObject({ type: FRAME_TYPE.ping, flags: FLAG.ack });
  });

  test('frames split at any byte', async () => {
    const all = Buffer.concat([HELLO, request(1), frame(0, 1, 1, Buffer.from('hello'))]);
    for (const size of [1, 2, 7, 10, 30]) {
      const got: string[] = [];
      const peer = rawPeer((stream) => {
        stream.events = {
          onHeaders: noop,
          onData: (chunk) => got.push(chunk.toString()),
          onEnd: () => got.push('end'),
          onAbort: noop,
        };
      });
      for (let at = 0; at < all.length; at += size) await peer.send(all.subarray(at, at + size));
      expect(got, `${size} at a time`).toEqual(['hello', 'end']);
    }
  });
});

test('the server sends nothing before the client preface', async () => {
  const peer = rawPeer(noop);
  peer.server.ping();
  await peer.send(HELLO.subarray(0, 24));
  expect(peer.frames).toEqual([]);
  await peer.send(SETTINGS);
  expect(peer.frames[0]).toMatchObject({ type: FRAME_TYPE.settings, flags: 0 });
});

test('a window raised by SETTINGS is used only after the acknowledgment', async () => {
  const peer = rawPeer((stream) => stream.writeLast(Buffer.from('hello')));
  await peer.send(HELLO, setting(4, 0), request(1, ENDS));
  expect(peer.frames.at(-1)).toMatchObject({ type: FRAME_TYPE.settings, flags: FLAG.ack });
  await peer.send(setting(4, 3));
  expect(peer.frames.slice(-2)).toMatchObject([
    { type: FRAME_TYPE.settings, flags: FLAG.ack },
    { type: FRAME_TYPE.data, payload: Buffer.from('hel') },
  ]);
});

describe('flood protection', () => {
  const { burst } = limits.floodLimits;
  test.for([
    ['pings', frame(FRAME_TYPE.ping, 0, 0, Buffer.alloc(8))],
    ['settings', SETTINGS],
    ['empty DATA frames', frame(0, 0, 1, bytes())],
    ['priorities', frame(FRAME_TYPE.priority, 0, 1, Buffer.alloc(5))],
    ['unknown frames', frame(77, 0, 0, bytes())],
  ] as const)('%s', async ([, part]) => {
    let nowMs = 0;
    const peer = rawPeer(noop, {}, () => nowMs);
    // The initial SETTINGS frame also cost a token.
    await peer.send(HELLO, request(1), many(part, burst - 1));
    expect(peer.goAwayCode).toBeUndefined();
    nowMs += 1000;
    await peer.send(many(part, limits.floodLimits.perSecond));
    expect(peer.goAwayCode).toBeUndefined();
    await peer.send(many(part, 2));
    expect(peer.goAwayCode).toBe(ERROR_CODE.enhanceYourCalm);
  });

  test('streams that the client resets immediately (rapid reset)', async () => {
    const peer = rawPeer(noop);
    await peer.send(
      HELLO,
      ...Array.from({ length: burst + 1 }, (_, at) =>
        Buffer.concat([request(2 * at + 1), frame(FRAME_TYPE.rstStream, 0, 2 * at + 1, number(8))]),
      ),
    );
    expect(peer.goAwayCode).toBe(ERROR_CODE.enhanceYourCalm);
  });

  test('invalid streams that make the server send resets', async () => {
    const peer = rawPeer(noop);
    await peer.send(
      HELLO,
      ...Array.from({ length: burst + 1 }, (_, at) =>
        Buffer.concat([
          request(2 * at + 1),
          frame(FRAME_TYPE.windowUpdate, 0, 2 * at + 1, number(0)),
        ]),
      ),
    );
    expect(peer.goAwayCode).toBe(ERROR_CODE.enhanceYourCalm);
  });

  test('endless CONTINUATION frames', async () => {
    const peer = rawPeer(noop);
    await peer.send(HELLO, request(1, 0), ...Array(20).fill(frame(9, 0, 1, Buffer.alloc(1000))));
    expect(peer.goAwayCode).toBe(ERROR_CODE.enhanceYourCalm);
    const goAway = peer.frames.find(({ type }) => type === FRAME_TYPE.goAway);
    expect(goAway?.payload.toString('utf8', 8)).toBe(
      'field block exceeds 16384 bytes (header limit 4096)',
    );
  });
});

test('headers of a few times the limit fail only their stream', async () => {
  const got: unknown[] = [];
  const peer = rawPeer((_stream, fields) => void got.push(fields));
  const long = headerBlock([{ name: 'a', value: 'b'.repeat(3 * limits.headerBytes) }]);
  const [first, rest] = [long.subarray(0, 4096), long.subarray(4096)];
  await peer.send(HELLO, request(1), frame(FRAME_TYPE.headers, 0, 3, first));
  await peer.send(frame(FRAME_TYPE.continuation, FLAG.endHeaders, 3, rest), request(5));
  expect(peer.goAwayCode).toBeUndefined();
  expect(got).toEqual([expect.anything(), undefined, expect.anything()]);
});

test('a request that is still open after its response is reset with NO_ERROR', async () => {
  const peer = rawPeer((stream) => stream.writeHeaders([{ name: ':status', value: '415' }], true));
  await peer.send(HELLO, request(1), request(3, ENDS));
  const resets = peer.frames.filter(({ type }) => type === FRAME_TYPE.rstStream);
  expect(resets).toEqual([
    expect.objectContaining({ stream: 1, payload: number(ERROR_CODE.noError) }),
  ]);
});

describe('graceful shutdown', () => {
  test('sends the last accepted stream in GOAWAY, and closes after it ends', async () => {
    const streams: Stream[] = [];
    const peer = rawPeer((stream) => void streams.push(stream));
    await peer.send(HELLO, request(1), request(3));
    peer.server.shutdown();
    await peer.send(request(5));
    expect(peer.frames.at(-1)).toMatchObject({
      type: FRAME_TYPE.goAway,
      payload: expect.anything(),
    });
    expect(peer.frames.at(-1)?.payload.readUInt32BE(0)).toBe(3);
    expect(streams).toHaveLength(2);
    for (const stream of streams) stream.writeHeaders([{ name: ':status', value: '200' }], true);
    await peer.send();
    expect(peer.isClosed).toBe(true);
    expect(peer.goAwayCode).toBe(ERROR_CODE.noError);
  });
});
