// The peer wire format: golden vectors, round trips and safe handling of corrupt input.
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { loadSync } from '@grpc/proto-loader';
import * as fc from 'fast-check';
import { Packr } from 'msgpackr';
import { describe, expect, test } from 'vitest';
import { InvariantError } from '../../../../src/shared/lib/assert.ts';
import { logIndex, term } from '../../../../src/shared/lib/ids.ts';
import {
  NEWEST_FRAME,
  type PeerFrame,
  type Rejection,
  type RejectionReason,
} from '../../../../src/core/ports/peer-protocol.ts';
import {
  decodeMessage,
  encodeBulkHello,
  encodeFrames,
  encodeHello,
  encodeRejection,
  WireError,
} from '../../../../src/core/transport/wire.ts';
import { sampleFrames, sampleHello } from '../../../support/peer-frames.ts';
import { forAll } from '../../../support/properties.ts';
import { peerFrame } from './frame-arbitraries.ts';

const MAX_BYTES = 4 << 20;
const golden = JSON.parse(
  readFileSync(fileURLToPath(new URL('golden/payloads.json', import.meta.url)), 'utf8'),
) as Readonly<Record<string, string>>;

const encodeOne = (frame: PeerFrame): Buffer => {
  const [message, ...more] = encodeFrames([frame], MAX_BYTES);
  if (message === undefined || more.length > 0) throw new Error('one frame makes one message');
  return message;
};
const reasons: readonly RejectionReason[] = [
  'protocolVersion',
  'otherCluster',
  'wrongTarget',
  'notAMember',
  'otherIncarnation',
  'removed',
  'copy',
];
const rejectionFor = (reason: RejectionReason): Rejection => ({
  reason,
  message: `because: ${reason}`,
});

const laterHello = { ...sampleHello('n1', 'n2'), configurationIndex: logIndex(4711) };
const latestHello = { ...laterHello, lastTerm: term(12) };
const lostHello = { ...sampleHello('n1', 'n2'), replaces: ['f'.repeat(32), 'e'.repeat(32)] };
/** The hello of a node with an empty log. */
const frameHello = { ...sampleHello('n1', 'n2'), newestFrame: 13 };
const levelHello = { ...frameHello, commandLevel: 2 };
const httpHello = { ...levelHello, httpAddress: 'n1.example:7402' };

/** The encoded samples by name. */
const samples = new Map<string, Buffer>([
  ['hello', encodeHello(sampleHello('n1', 'n2'))],
  ['hello with configuration index', encodeHello(laterHello)],
  ['hello with last term', encodeHello(latestHello)],
  ['hello of a lost log', encodeHello(lostHello)],
  ['hello with newest frame', encodeHello(frameHello)],
  ['hello with command level', encodeHello(levelHello)],
  ['hello with link', encodeHello(levelHello, 77)],
  ['hello with http address', encodeHello(httpHello)],
  ['bulk', encodeBulkHello({ nodeId: sampleHello('n1', 'n2').nodeId, link: 77 })],
  ...reasons.map((reason): [string, Buffer] => [
    `refusal ${reason}`,
    encodeRejection(rejectionFor(reason)),
  ]),
  ...sampleFrames.map((frame, position): [string, Buffer] => [
    `${position} ${frame.kind}${frame.kind === 'raft' ? ` ${frame.message.kind}` : ''}`,
    encodeOne(frame),
  ]),
]);

/** Wraps any msgpack value in the tag and length of a PeerMessage. */
function messageOf(value: unknown, options = {}): Buffer {
  const packed = new Packr({ useRecords: false, ...options }).pack(value);
  const length = [(packed.length & 0x7f) | 0x80, (packed.length >>> 7) & 0x7f];
  return Buffer.concat([Buffer.from([0x0a, ...length]), packed]);
}

const helloFields = [0, 1, 'c', '', 'n1', 'i', 'p', 'c', 'v', 'n2'];
const append = (...entries: unknown[]): unknown => [2, [0, [4, 8, 3, 40, 7, entries, 39]]];

/** Returns false on a WireError and rethrows any other error. */
const decodes = (bytes: Uint8Array): boolean => {
  try {
    decodeMessage(bytes);
    return true;
  } catch (error) {
    if (error instanceof WireError) return false;
    throw error;
  }
};

describe('the wire format', () => {
  test('matches its golden vectors', () => {
    const encoded = Object.fromEntries([...samples].map(([name, b]) => [name, b.toString('hex')]));
    expect(encoded).toEqual(golden);
  });

  test('carries the replica flag of a hello without an HTTP address', () => {
    const hello = { ...levelHello, replica: true } as const;
    expect(decodeMessage(encodeHello(hello))).toEqual([{ kind: 'hello', hello }]);
  });

  test('decodes its golden vectors', () => {
    expect(decodeMessage(Buffer.from(golden['hello'] ?? '', 'hex'))).toEqual([
      { kind: 'hello', hello: sampleHello('n1', 'n2') },
    ]);
    const later = decodeMessage(Buffer.from(golden['hello with configuration index'] ?? '', 'hex'));
    expect(later).toEqual([{ kind: 'hello', hello: laterHello }]);
    const latest = decodeMessage(Buffer.from(golden['hello with last term'] ?? '', 'hex'));
    expect(latest).toEqual([{ kind: 'hello', hello: latestHello }]);
    const lost = decodeMessage(Buffer.from(golden['hello of a lost log'] ?? '', 'hex'));
    expect(lost).toEqual([{ kind: 'hello', hello: lostHello }]);
    const withFrame = decodeMessage(Buffer.from(golden['hello with newest frame'] ?? '', 'hex'));
    expect(withFrame).toEqual([{ kind: 'hello', hello: frameHello }]);
    const levelled = decodeMessage(Buffer.from(golden['hello with command level'] ?? '', 'hex'));
    expect(levelled).toEqual([{ kind: 'hello', hello: levelHello }]);
    const linked = decodeMessage(Buffer.from(golden['hello with link'] ?? '', 'hex'));
    expect(linked).toEqual([{ kind: 'hello', hello: levelHello, link: 77 }]);
    const served = decodeMessage(Buffer.from(golden['hello with http address'] ?? '', 'hex'));
    expect(served).toEqual([{ kind: 'hello', hello: httpHello }]);
    const bulk = decodeMessage(Buffer.from(golden['bulk'] ?? '', 'hex'));
    expect(bulk).toEqual([{ kind: 'bulk', bulk: { nodeId: 'n1', link: 77 } }]);
    const frames = Object.entries(golden).filter(([name]) => /^\d/.test(name));
    const decoded = frames.map(([, hex]) => decodeMessage(Buffer.from(hex, 'hex')));
    expect(decoded).toEqual(sampleFrames.map((frame) => [{ kind: 'frames', frames: [frame] }]));
  });

  test.for(reasons)('round-trips the rejection %s', (reason) => {
    const refusal = rejectionFor(reason);
    expect(decodeMessage(encodeRejection(refusal))).toEqual([{ kind: 'refusal', refusal }]);
  });

  test('round-trips any frames in order', async () => {
    await forAll(
      [fc.array(peerFrame, { minLength: 1, maxLength: 6 })],
      { numRuns: 500 },
      (frames) => {
        const [message] = encodeFrames(frames, MAX_BYTES);
        expect(decodeMessage(message ?? Buffer.alloc(0))).toEqual([{ kind: 'frames', frames }]);
      },
    );
  });

  test('conforms to proto/rollcall/peer/v1/peer.proto', () => {
    const file = fileURLToPath(
      new URL('../../../../proto/rollcall/peer/v1/peer.proto', import.meta.url),
    );
    const definition = loadSync(file)['rollcall.peer.v1.Peer'];
    if (definition === undefined || !('Exchange' in definition)) throw new Error('no service');
    const { requestSerialize, requestDeserialize, path } = definition['Exchange'] as {
      readonly path: string;
      readonly requestSerialize: (value: object) => Buffer;
      readonly requestDeserialize: (bytes: Buffer) => { readonly payload: readonly Buffer[] };
    };
    expect(path).toBe('/rollcall.peer.v1.Peer/Exchange');
    const all = Buffer.concat([...samples.values()]);
    const { payload } = requestDeserialize(all);
    expect(payload).toHaveLength(samples.size);
    expect(requestSerialize({ payload }).equals(all)).toBe(true);
  });

  test('merges messages by concatenation', () => {
    const [first, second] = sampleFrames.map(encodeOne);
    if (first === undefined || second === undefined) throw new Error('two samples');
    expect(decodeMessage(Buffer.concat([first, second]))).toHaveLength(2);
  });

  test('splits a batch between frames, never within one', () => {
    const payload = new Uint8Array(3000);
    const frames = Array.from(
      { length: 10 },
      (_, id): PeerFrame => ({
        kind: 'writeResponse',
        id,
        outcome: { kind: 'failed', code: 'notLeader', message: 'x'.repeat(payload.length) },
      }),
    );
    const messages = encodeFrames(frames, 10_000);
    expect(messages.length).toBeGreaterThan(3);
    for (const message of messages) expect(message.length).toBeLessThanOrEqual(10_000);
    const back = messages.flatMap((m) => decodeMessage(m));
    expect(back.flatMap((p) => (p.kind === 'frames' ? p.frames : []))).toEqual(frames);
    expect(() => encodeFrames(frames.slice(0, 1), 2000)).toThrow(InvariantError);
  });

  test('does not let an entry payload pin the receive buffer', () => {
    const message = Buffer.concat(sampleFrames.map(encodeOne));
    for (const payload of decodeMessage(message)) {
      if (payload.kind !== 'frames') continue;
      for (const frame of payload.frames) {
        if (frame.kind !== 'raft' || frame.message.kind !== 'appendEntries') continue;
        const { entries } = frame.message;
        const total = entries.reduce((sum, entry) => sum + entry.payload.length, 0);
        for (const entry of entries) expect(entry.payload.buffer.byteLength).toBe(total);
      }
    }
  });

  test('announces the highest frame number, so that peers know what they may send', () => {
    // A new frame kind does not compile without its own number, and this is the last sample.
    const newest = encodeOne({ kind: 'connectionReport', items: [] });
    expect(newest.subarray(2, 7)).toEqual(Buffer.from([0x92, 2, 0x92, NEWEST_FRAME, 0x90]));
    expect(() => decodeMessage(messageOf([2, [NEWEST_FRAME + 1]]))).toThrow('unknown enum value');
  });

  test('rounds times to whole milliseconds, as the decoder requires', () => {
    const frame: PeerFrame = { kind: 'lastHeartbeatResponse', id: 1, unixTimeMs: 1.5 };
    expect(decodeMessage(encodeOne(frame))).toEqual([
      { kind: 'frames', frames: [{ ...frame, unixTimeMs: 2 }] },
    ]);
  });

  test('reads the hello of a later version that has appended fields', () => {
    const hello = sampleHello('n1', 'n2');
    const { protocolVersion, clusterId, clusterUuid, nodeId, incarnation } = hello;
    const known = [protocolVersion + 1, clusterId, clusterUuid, nodeId, incarnation];
    const rest = [hello.peerAddress, hello.clientAddress, hello.softwareVersion, hello.target];
    const later = messageOf([0, ...known, ...rest, 0, 0, 'new', [1, 2]]);
    expect(decodeMessage(later)).toEqual([
      { kind: 'hello', hello: { ...hello, protocolVersion: protocolVersion + 1 } },
    ]);
  });
});

describe('corrupt bytes', () => {
  const entry = [41, 7, 2, Buffer.from('x')];
  let deep: unknown = [];
  for (let level = 0; level < 40; level++) deep = [deep];

  test.for<[string, Buffer]>([
    ['nothing', Buffer.alloc(0)],
    ['another protobuf field', Buffer.from([0x12, 0x00])],
    ['a length beyond the end', Buffer.from([0x0a, 0x05, 0x90])],
    ['an unterminated length', Buffer.from([0x0a, 0xff, 0xff, 0xff, 0xff, 0xff])],
    ['an empty payload', Buffer.from([0x0a, 0x00])],
    ['bytes after the array', Buffer.from([0x0a, 0x02, 0x90, 0x90])],
    ['an array that claims four billion items', Buffer.from('0a05ddffffffff', 'hex')],
    ['a binary that claims four billion bytes', Buffer.from('0a0691c6ffffffff', 'hex')],
    ['an extension', messageOf([2, new Date(0)], { moreTypes: true })],
    ['a map', messageOf([2, { a: 1 }])],
    ['deep nesting', messageOf(deep)],
    ['an unknown payload', messageOf([9])],
    ['an unknown frame', messageOf([2, [99, 1]])],
    ['a frame that is not an array', messageOf([2, 7])],
    ['a message with a field too many', messageOf([2, [0, [9, 1, 2, 3, 4]]])],
    ['a negative term', messageOf([2, [0, [8, -1, 2]]])],
    ['a fractional term', messageOf([2, [0, [8, 1.5, 2]]])],
    ['a term beyond the safe integers', messageOf([2, [0, [8, 2 ** 60, 2]]])],
    ['a term that is a string', messageOf([2, [0, [8, '1', 2]]])],
    ['a vote that is a number', messageOf([2, [0, [1, 8, 1]]])],
    ['an entry out of sequence', messageOf(append(entry, entry))],
    ['an entry of unknown kind', messageOf(append([41, 7, 9, Buffer.from('x')]))],
    ['an entry without payload', messageOf(append([41, 7, 2, 'x']))],
    ['a command of unknown kind', messageOf([2, [2, 1, [77], '', '', '']])],
    ['a result of unknown kind', messageOf([2, [3, 1, [0, [77]]]])],
    ['a rejection with an unknown reason', messageOf([1, 42, 'why'])],
    ['a vote whose transfer flag is a number', messageOf([2, [0, [2, 8, 41, 7, 1]]])],
    ['a hello whose configuration index is a string', messageOf([...helloFields, 'x'])],
    ['a hello without a node id', messageOf([0, 1, 'c', '', '', 'i', 'p', 'c', 'v', 'n2'])],
  ])('are rejected with a WireError: %s', ([, bytes]) => {
    expect(() => decodeMessage(bytes)).toThrow(WireError);
  });

  test.for<[string, unknown]>([
    ['an extension', new Date(0)],
    ['a map', { a: 1 }],
    ['deep nesting', deep],
  ])('are rejected even in an unused field: %s', ([, value]) => {
    const hello = [...helloFields, 0];
    expect(decodeMessage(messageOf([...hello, 1], { moreTypes: true }))).toHaveLength(1);
    expect(() => decodeMessage(messageOf([...hello, value], { moreTypes: true }))).toThrow(
      WireError,
    );
  });

  test('the entry from which the rejected ones are derived is valid', () => {
    expect(decodeMessage(messageOf(append(entry)))).toHaveLength(1);
  });

  test('yield frames or a WireError after any mutation of a valid message', async () => {
    const edit = fc.tuple(
      fc.constantFrom('set', 'insert', 'remove', 'cut'),
      fc.nat(),
      fc.integer({ min: 0, max: 255 }),
    );
    let rejected = 0;
    await forAll(
      [peerFrame, fc.array(edit, { minLength: 1, maxLength: 4 })],
      { numRuns: 5000 },
      (frame, edits) => {
        const bytes = [...encodeOne(frame)];
        for (const [kind, where, value] of edits) {
          const position = where % (bytes.length + 1);
          if (kind === 'set') bytes[position] = value;
          else if (kind === 'insert') bytes.splice(position, 0, value);
          else if (kind === 'remove') bytes.splice(position, 1);
          else bytes.length = position;
        }
        if (!decodes(Uint8Array.from(bytes))) rejected += 1;
      },
    );
    expect(rejected).toBeGreaterThan(1000);
  });

  test('yield frames or a WireError after any single-byte change of each sample', () => {
    for (const message of samples.values()) {
      for (let position = 0; position < message.length; position++) {
        for (const value of [0x00, 0x7f, 0x80, 0x91, 0xc1, 0xcf, 0xd4, 0xdd, 0xff]) {
          const copy = Uint8Array.from(message);
          copy[position] = value;
          decodes(copy);
        }
      }
    }
  });

  test('yield frames or a WireError for random input', async () => {
    await forAll([fc.uint8Array({ maxLength: 64 })], { numRuns: 5000 }, (noise) => {
      decodes(noise);
      decodes(Uint8Array.from([0x0a, noise.length, ...noise]));
    });
  });
});
