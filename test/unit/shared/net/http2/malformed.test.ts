// Malformed requests (RFC 9113, 8.1 to 8.3), frames on closed streams, and the cost of reading.
import { describe, expect, test } from 'vitest';
import { ERROR_CODE, FLAG, FRAME_TYPE } from '../../../../../src/shared/net/http2/codes.ts';
import type { Stream } from '../../../../../src/shared/net/http2/stream.ts';
import { frame, headerBlock, HELLO, limits, rawPeer } from './pair.ts';

type Fields = Readonly<Record<string, string>>;

const END = FLAG.endHeaders | FLAG.endStream;
const blockOf = (fields: Fields): Buffer =>
  headerBlock(Object.entries(fields).map(([name, value]) => ({ name, value })));
const headers = (fields: Fields = {}, flags: number = FLAG.endHeaders, id = 1): Buffer =>
  frame(
    FRAME_TYPE.headers,
    flags,
    id,
    blockOf({ ':method': 'POST', ':scheme': 'http', ':path': '/a', ...fields }),
  );
const trailers = (fields: Fields): Buffer => frame(FRAME_TYPE.headers, END, 1, blockOf(fields));
const data = (bytes: number, flags = 0): Buffer =>
  frame(FRAME_TYPE.data, flags, 1, Buffer.alloc(bytes));
const length = (value: string): Buffer => headers({ 'content-length': value });
const respond = (stream: Stream): void =>
  stream.writeHeaders([{ name: ':status', value: '200' }], true);
const window = (size: number): Buffer =>
  frame(FRAME_TYPE.settings, 0, 0, Buffer.from([0, 4, 0, 0, 0, size]));
const PING = frame(FRAME_TYPE.ping, 0, 0, Buffer.alloc(8));

/** Whether the request reached its handler completely, and the codes of the server's resets. */
async function outcomeOf(frames: readonly Buffer[]) {
  let isServed = false;
  const onEnd = (): void => {
    isServed = true;
  };
  const client = rawPeer((stream) => {
    stream.events = { ...stream.events, onEnd };
  });
  await client.send(HELLO, ...frames);
  expect(client.goAwayCode).toBeUndefined();
  const resets = client.frames.filter(({ type }) => type === FRAME_TYPE.rstStream);
  return { isServed, resets: resets.map(({ payload }) => payload.readUInt32BE()) };
}

test.for([
  ['a body shorter than content-length', [length('5'), data(4, FLAG.endStream)]],
  ['a body longer than content-length', [length('5'), data(3), data(3)]],
  ['a short body before trailers', [length('5'), data(4), trailers({ a: 'b' })]],
  ['content-length without a body', [headers({ 'content-length': '1' }, END)]],
  ['a content-length that is invalid', [length('-1'), data(0, FLAG.endStream)]],
  ['a pseudo-header in trailers', [headers(), trailers({ ':method': 'POST' })]],
  ['a capital in a trailer name', [headers(), trailers({ A: 'b' })]],
  ['LF in a trailer', [headers(), trailers({ a: 'b\nc' })]],
  ['CR in a value', [headers({ a: 'b\rc' }, END)]],
  ['LF in a value', [headers({ a: 'b\nc' }, END)]],
  ['NUL in a value', [headers({ a: 'b\0c' }, END)]],
  ['LF in the path', [headers({ ':path': '/a\n' }, END)]],
  ['a space before a value', [headers({ a: ' b' }, END)]],
  ['a tab after a value', [headers({ a: 'b\t' }, END)]],
  ['an empty method', [headers({ ':method': '' }, END)]],
] as const)('a request with %s is reset', async ([, frames]) => {
  expect(await outcomeOf(frames)).toEqual({ isServed: false, resets: [ERROR_CODE.protocol] });
});

test.for([
  ['the right content-length', [length('5'), data(2), data(3, FLAG.endStream)]],
  [
    'padding beyond content-length',
    [length('1'), frame(FRAME_TYPE.data, 9, 1, Buffer.from([2, 7, 0, 0]))],
  ],
  ['valid trailers', [length('2'), data(2), trailers({ a: 'b c' })]],
  ['an empty value, and Latin-1', [headers({ a: '', b: 'é' }, END)]],
] as const)('a request with %s is served', async ([, frames]) => {
  expect(await outcomeOf(frames)).toEqual({ isServed: true, resets: [] });
});

describe('a frame on a closed stream', () => {
  test.for([data(1), headers()])('ends the connection after END_STREAM (%#)', async (late) => {
    const client = rawPeer(respond);
    await client.send(HELLO, headers({}, END), late);
    expect(client.goAwayCode).toBe(ERROR_CODE.streamClosed);
  });

  test('is ignored after the server has reset the stream', async () => {
    const client = rawPeer(respond);
    await client.send(HELLO, headers(), data(1), trailers({ a: 'b' }));
    expect(client.goAwayCode).toBeUndefined();
  });
});

test('a ping after each response is not a flood, but further pings are', async () => {
  const client = rawPeer((stream) => {
    stream.writeHeaders([{ name: ':status', value: '200' }]);
    stream.writeLast(Buffer.alloc(1));
  });
  const { burst } = limits.floodLimits;
  const calls = Array.from({ length: 10 * burst }, (_, n) => [headers({}, END, 2 * n + 1), PING]);
  await client.send(HELLO, ...calls.flat());
  expect(client.goAwayCode).toBeUndefined();
  await client.send(...Array.from({ length: burst + 1 }, () => PING));
  expect(client.goAwayCode).toBe(ERROR_CODE.enhanceYourCalm);
});

const PROBE = frame(FRAME_TYPE.ping, 0, 0, Buffer.from([2, 4, 16, 16, 9, 14, 7, 7]));

test.each([
  ['a keepalive ping at once', PING, 1, 1],
  ['a bandwidth probe after a large response at once', PROBE, 20_000, 1],
  ['a bandwidth probe after a small response with its next write', PROBE, 1, 0],
])('the server acknowledges %s', async (_, ping, bytes, atOnce) => {
  const client = rawPeer((stream) => {
    stream.writeHeaders([{ name: ':status', value: '200' }]);
    stream.writeLast(Buffer.alloc(bytes));
  });
  const acks = () => client.frames.filter(({ type }) => type === FRAME_TYPE.ping);
  await client.send(HELLO, headers({}, END));
  await client.send(ping);
  expect(acks()).toHaveLength(atOnce);
  await client.send(headers({}, END, 3));
  expect(acks()).toMatchObject([{ flags: FLAG.ack, payload: ping.subarray(9) }]);
});

test('changing the window of many open streams counts as many frames', async () => {
  const client = rawPeer(() => undefined, { streams: 1000 });
  const opened = Array.from({ length: 200 }, (_, n) => headers({}, FLAG.endHeaders, 2 * n + 1));
  await client.send(HELLO, ...opened, window(1), window(2));
  expect(client.goAwayCode).toBeUndefined();
  await client.send(window(3));
  expect(client.goAwayCode).toBe(ERROR_CODE.enhanceYourCalm);
});

test('the frames of one read are spread over loop iterations, in order', async () => {
  let nowMs = 0;
  let iteration = 0;
  const seen: (readonly [id: number, iteration: number])[] = [];
  const onStream = ({ id }: Stream): void => {
    nowMs += 3;
    seen.push([id, iteration]);
  };
  const client = rawPeer(onStream, { streams: 10, sliceMs: 5 }, () => nowMs);
  const ids = [1, 3, 5, 7, 9, 11];
  void client.send(Buffer.concat([HELLO, ...ids.map((id) => headers({}, END, id))]));
  for (; iteration < 10; iteration++) await new Promise((resolve) => setImmediate(resolve));
  expect(seen.map(([id]) => id)).toEqual(ids);
  expect(new Set(seen.map(([, at]) => at)).size).toBeGreaterThan(1);
});
