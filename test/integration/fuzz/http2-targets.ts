// The built-in HTTP/2 and gRPC stack: whole connections, HPACK, message framing and grpc-timeout.
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { gzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import type { Call, Method } from '../../../src/shared/net/grpc/call.ts';
import { timeoutMs } from '../../../src/shared/net/grpc/deadline.ts';
import {
  payloadOf,
  MessageError,
  MessageReader,
} from '../../../src/shared/net/grpc/message-reader.ts';
import { GrpcServer } from '../../../src/shared/net/grpc/server.ts';
import { ConnectionError, FLAG, FRAME_TYPE } from '../../../src/shared/net/http2/codes.ts';
import { HpackDecoder } from '../../../src/shared/net/http2/hpack-decoder.ts';
import { decodeHuffman } from '../../../src/shared/net/http2/huffman.ts';
import { contentLength, isValidRequest } from '../../../src/shared/net/http2/request-headers.ts';
import { framed } from '../../unit/shared/net/grpc/raw-call.ts';
import { frame, headerBlock, HELLO } from '../../unit/shared/net/http2/pair.ts';
import { growthTarget } from './growth.ts';
import { mutated } from './mutation.ts';
import { type Target, target, unlessRejected } from './target.ts';
import { Slicer } from '../../../src/shared/scheduling/time-slicing.ts';

const MAX_MESSAGE_BYTES = 1 << 20;
const hex = (text: string): Buffer => Buffer.from(text, 'hex');

const echo = (call: Call): void => {
  call.onMessage = (message) => call.write(message);
  call.onHalfClosed = () => call.finish();
};
const methods = new Map<string, Method>([
  ['/unary', { requests: 'one', begin: (call, request) => call.respond(request) }],
  ['/echo', { requests: 'many', begin: echo }],
  [
    '/pausing',
    {
      requests: 'many',
      begin(call) {
        call.onMessage = () => {
          call.pause();
          call.whenFlushed(() => call.resume());
        };
        call.onHalfClosed = () => call.finish();
      },
    },
  ],
]);

/** Feeds a server the bytes in chunks, and waits until it has nothing left to do. */
async function feedServer(input: Buffer, chunkBytes: number): Promise<void> {
  let clockReads = 0;
  // Every slice of deferred work reads the clock. Each read takes 10 µs, so that slices end.
  const clock = { now: () => ++clockReads / 100, after: () => () => undefined };
  const limits = {
    messageIn: MAX_MESSAGE_BYTES,
    messageOut: MAX_MESSAGE_BYTES,
    bufferedBytes: 1 << 24,
    streams: 1000,
    headerBytes: 65_536,
    windowBytes: 1 << 20,
    floodLimits: { burst: 100_000, perSecond: 0 },
    sliceMs: 5,
  };
  const socket = new Duplex({ read: () => undefined, write: (_bytes, _encoding, done) => done() });
  const slicer = new Slicer({ ...clock, defer: setImmediate });
  const server = new GrpcServer({ methods, clock, slicer, limits, idleMs: 1, checkMs: 1 });
  server.accept(Object.assign(socket, { setNoDelay: () => socket }) as unknown as Socket);
  // Errors in deferred work would be uncaught exceptions, which fail the run as well.
  for (let at = 0; at < input.length; at += chunkBytes)
    socket.push(input.subarray(at, at + chunkBytes));
  for (let before = -1; before !== clockReads;) {
    before = clockReads;
    await new Promise((resolve) => setImmediate(resolve));
  }
  socket.destroy();
}

const blockOf = (path: string, more: Readonly<Record<string, string>> = {}): Buffer => {
  const fields = {
    ':method': 'POST',
    ':scheme': 'http',
    ':path': path,
    'content-type': 'application/grpc',
    ...more,
  };
  return headerBlock(Object.entries(fields).map(([name, value]) => ({ name, value })));
};
const open = (id: number, block: Buffer): Buffer =>
  frame(FRAME_TYPE.headers, FLAG.endHeaders, id, block);
const data = (body: Buffer, flags = 0): Buffer => frame(FRAME_TYPE.data, flags, 1, body);
const hello = framed(Buffer.from('hello'));
const compressed = framed(gzipSync('hello'), 1);
const gzip = { 'grpc-encoding': 'gzip' };
const window = (size: string): Buffer => frame(FRAME_TYPE.settings, 0, 0, hex(`0004${size}`));

/** Frames that are valid, or nearly so, on a connection whose stream 1 is open. */
const frames = [
  data(hex('00')),
  data(hex('')),
  data(Buffer.alloc(1000)),
  data(hello),
  data(compressed),
  data(hex('0200000000000000'), FLAG.padded),
  frame(FRAME_TYPE.continuation, 0, 1, hex('82')),
  frame(FRAME_TYPE.ping, 0, 0, Buffer.alloc(8)),
  frame(FRAME_TYPE.priority, 0, 1, hex('0000000310')),
  frame(FRAME_TYPE.windowUpdate, 0, 0, hex('00000001')),
  frame(FRAME_TYPE.windowUpdate, 0, 1, hex('00000001')),
  frame(FRAME_TYPE.rstStream, 0, 1, hex('00000008')),
  Buffer.concat([window('00000001'), window('00000002')]),
  frame(FRAME_TYPE.settings, 0, 0, hex('000100000000')),
  frame(FRAME_TYPE.goAway, 0, 0, Buffer.alloc(8)),
  frame(0xfa, 0, 0, hex('00')),
];

const openings = [
  [open(1, blockOf('/echo', gzip))],
  [open(1, blockOf('/pausing', gzip)), data(hello)],
  [window('00000000'), open(1, blockOf('/echo')), data(framed(Buffer.alloc(10_000)))],
  [open(1, blockOf('/unary', { 'grpc-timeout': '5S' })), data(hex('00000f0000'))],
  [frame(FRAME_TYPE.headers, 0, 1, blockOf('/unary'))],
  Array.from({ length: 50 }, (_, n) => open(2 * n + 1, blockOf('/echo'))),
].map((parts) => Buffer.concat([HELLO, ...parts]));

const sessions = [
  ...openings.map((opening) => Buffer.concat([opening, ...frames.slice(0, 6), ...frames.slice(7)])),
  Buffer.concat([HELLO, open(1, blockOf('/unary', gzip)), data(compressed, FLAG.endStream)]),
  Buffer.concat([
    HELLO,
    frame(FRAME_TYPE.headers, FLAG.priority, 1, hex('0000000010')),
    frame(
      FRAME_TYPE.continuation,
      FLAG.endHeaders,
      1,
      blockOf('/unary', { 'content-length': '10' }),
    ),
    data(hello),
    frame(FRAME_TYPE.headers, FLAG.endHeaders | FLAG.endStream, 1, hex('0001610162')),
  ]),
];

const anyFrame = fc.oneof(
  { weight: 4, arbitrary: fc.constantFrom(...frames) },
  fc
    .tuple(
      fc.nat(10),
      fc.nat(63),
      fc.nat(7),
      fc.oneof(
        fc.uint8Array({ maxLength: 9 }),
        fc.constantFrom(blockOf('/echo'), blockOf('/unary'), hello),
      ),
    )
    .map(([type, flags, id, payload]) => frame(type, flags, id, Buffer.from(payload))),
);
const anySession = fc
  .tuple(fc.constantFrom(...openings), fc.array(anyFrame, { maxLength: 40, size: 'max' }))
  .map(([opening, rest]) => Buffer.concat([opening, ...rest]));

/** Repeated pieces cannot count upward, so each byte of the input becomes a call of its own. */
function manyCalls(input: Buffer): Buffer {
  const blocks = [blockOf('/unary'), blockOf('/echo'), blockOf('/pausing'), blockOf('/none')];
  const calls = [...input].flatMap((byte, n) => {
    const id = 2 * n + 1;
    const ends = [
      frame(FRAME_TYPE.data, FLAG.endStream, id, hello),
      frame(FRAME_TYPE.data, 0, id, hello),
      frame(FRAME_TYPE.rstStream, 0, id, hex('00000008')),
      frame(FRAME_TYPE.windowUpdate, 0, 0, hex('00000001')),
    ];
    return [open(id, blocks[byte & 3] ?? hello), ends[(byte >> 2) & 3] ?? hello];
  });
  return Buffer.concat([HELLO, ...calls]);
}

/** RFC 7541, C.4.1, and blocks with a table size update, a long integer and a large table entry. */
const HUFFMAN = hex('f1e3c2e5f23a6ba0ab90f4ff');
const headerBlocks = [
  Buffer.concat([hex('828684418c'), HUFFMAN]),
  Buffer.concat([hex('3fe11f'), blockOf('/a', { 'content-length': '5' }), hex('4001610162be')]),
  Buffer.concat([hex('4001617f811e'), Buffer.alloc(3968, 'v'), hex('be')]),
];

const decodeHeaders = (block: Buffer): Promise<unknown> =>
  unlessRejected(() => {
    const fields = new HpackDecoder(65_536).decode(block) ?? [];
    return [isValidRequest(fields), contentLength(fields)];
  }, ConnectionError);

const readMessages = (body: Buffer, chunkBytes: number): Promise<unknown> =>
  unlessRejected(() => {
    const consumeMessage = (one: Buffer): boolean =>
      payloadOf(one, 'gzip', MAX_MESSAGE_BYTES).length >= 0;
    const reader = new MessageReader(MAX_MESSAGE_BYTES, { consumeMessage });
    for (let at = 0; at < body.length; at += chunkBytes)
      reader.read(body.subarray(at, at + chunkBytes));
  }, MessageError);

const bodies = [Buffer.concat([hello, framed(hex('')), compressed]), hex('00000f000000')];
const chunkSizes = fc.constantFrom(1, 2, 7, 100, 65_536);

function checkTimeout(header: string): void {
  if (timeoutMs(header) < 0) throw new Error('a negative timeout');
}

export const http2Targets: readonly Target[] = [
  target({
    name: 'http2',
    what: 'connections to the built-in gRPC server, in chunks of any size',
    cases: fc.tuple(fc.oneof(mutated(sessions, [HELLO.length]), anySession), chunkSizes),
    run: ([input, chunkBytes]) => feedServer(input, chunkBytes),
  }),
  growthTarget({
    name: 'http2-cost',
    what: 'floods of one kind of HTTP/2 frame',
    seeds: openings,
    pieces: frames,
    run: (input) => feedServer(input, 65_536),
  }),
  growthTarget({
    name: 'http2-streams-cost',
    what: 'many calls on one connection',
    seeds: [Buffer.from(Array.from({ length: 16 }, (_, n) => n))],
    bytes: 256,
    run: (input) => feedServer(manyCalls(input), 65_536),
  }),
  target({
    name: 'hpack',
    what: 'header blocks and Huffman strings',
    cases: mutated([...headerBlocks, HUFFMAN]),
    async run(block) {
      await decodeHeaders(block);
      await unlessRejected(() => decodeHuffman(block, 0, block.length), ConnectionError);
    },
  }),
  growthTarget({
    name: 'hpack-cost',
    what: 'long header blocks and Huffman strings',
    seeds: [...headerBlocks, HUFFMAN],
    pieces: ['be', '20', '400000', '7e00', '4001610162', '5c0131'].map(hex),
    async run(block) {
      await decodeHeaders(block);
      await unlessRejected(() => decodeHuffman(block, 0, block.length), ConnectionError);
    },
  }),
  target({
    name: 'grpc-framing',
    what: 'length-prefixed and compressed gRPC messages, and grpc-timeout',
    cases: fc.tuple(mutated(bodies), chunkSizes, mutated([Buffer.from('99999999H')])),
    async run([body, chunkBytes, timeout]) {
      await readMessages(body, chunkBytes);
      checkTimeout(timeout.toString('latin1'));
    },
  }),
  growthTarget({
    name: 'grpc-framing-cost',
    what: 'many gRPC messages in one read, and long ones in tiny reads',
    seeds: bodies,
    pieces: [hello, hex('00')],
    run: (body) => Promise.all([readMessages(body, 3), readMessages(body, body.length)]),
  }),
  growthTarget({
    name: 'grpc-timeout-cost',
    what: 'long grpc-timeout headers',
    seeds: ['100m', '99999999 H'],
    run: (header) => checkTimeout(header.toString('latin1')),
  }),
];
