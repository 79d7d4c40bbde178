// An in-memory socket pair, and a raw client that can send arbitrary frames.
import { Duplex } from 'node:stream';
import { FRAME_TYPE, CONNECTION_PREFACE } from '../../../../../src/shared/net/http2/codes.ts';
import { HpackEncoder } from '../../../../../src/shared/net/http2/hpack-encoder.ts';
import type { HeaderField } from '../../../../../src/shared/net/http2/header-field.ts';
import {
  ServerConnection,
  type ServerConnectionOptions,
} from '../../../../../src/shared/net/http2/server-connection.ts';
import { ReadSlice } from '../../../../../src/shared/net/http2/read-slice.ts';

export function duplexPair(): readonly [Duplex, Duplex] {
  const ends: Duplex[] = [];
  const endOf = (other: number): Duplex =>
    new Duplex({
      allowHalfOpen: false,
      read: () => undefined,
      write: (chunk, _encoding, callback) => {
        // Copies like a socket, so the writer can reuse its buffer.
        ends[other]?.push(Buffer.from(chunk));
        callback();
      },
      final: (done) => {
        ends[other]?.push(null);
        done();
      },
      destroy: (error, done) => {
        if (ends[other]?.destroyed === false) ends[other].push(null);
        done(error);
      },
    });
  const [one, another] = [endOf(1), endOf(0)];
  ends.push(one, another);
  return [one, another];
}

export const limits: ServerConnectionOptions['limits'] = {
  streams: 3,
  headerBytes: 4096,
  windowBytes: 100_000,
  floodLimits: { burst: 50, perSecond: 10 },
};

interface Frame {
  readonly type: number;
  readonly flags: number;
  readonly stream: number;
  readonly payload: Buffer;
}

export function frame(type: number, flags: number, stream: number, payload: Buffer): Buffer {
  const head = Buffer.alloc(9);
  head.writeUIntBE(payload.length, 0, 3);
  head[3] = type;
  head[4] = flags;
  head.writeUInt32BE(stream, 5);
  return Buffer.concat([head, payload]);
}

export const SETTINGS = frame(FRAME_TYPE.settings, 0, 0, Buffer.alloc(0));
export const HELLO = Buffer.concat([CONNECTION_PREFACE, SETTINGS]);

export const REQUEST: readonly HeaderField[] = [
  { name: ':method', value: 'POST' },
  { name: ':scheme', value: 'http' },
  { name: ':path', value: '/a' },
];
export const headerBlock = (fields = REQUEST): Buffer =>
  Buffer.from(new HpackEncoder().encode(fields));

export interface RawPeer {
  readonly server: ServerConnection;
  /** The complete frames that the server has sent. */
  readonly frames: Frame[];
  /** Resolves once the server has read the bytes and responded. */
  send(...parts: readonly Buffer[]): Promise<void>;
  /** The error code of the server's GOAWAY. */
  readonly goAwayCode: number | undefined;
  readonly isClosed: boolean;
}

/** A raw client connected to a new server connection. */
export function rawPeer(
  onStream: ServerConnectionOptions['onStream'],
  more: Partial<typeof limits> = {},
  now: () => number = () => 0,
): RawPeer {
  const [client, socket] = duplexPair();
  const slice = new ReadSlice(more.sliceMs ?? Number.POSITIVE_INFINITY, now, () => undefined);
  const options = { limits: { ...limits, ...more }, now, slice, onStream };
  const server = new ServerConnection(socket, options);
  const frames: Frame[] = [];
  let buffer = Buffer.alloc(0);
  client.on('data', (chunk: Buffer) => {
    buffer = Buffer.concat([buffer, chunk]);
    while (buffer.length >= 9 && buffer.length >= 9 + buffer.readUIntBE(0, 3)) {
      const end = 9 + buffer.readUIntBE(0, 3);
      frames.push({
        type: buffer[3] ?? 0,
        flags: buffer[4] ?? 0,
        stream: buffer.readUInt32BE(5),
        payload: buffer.subarray(9, end),
      });
      buffer = buffer.subarray(end);
    }
  });
  client.on('error', () => undefined);
  return {
    server,
    frames,
    async send(...parts) {
      for (const part of parts) if (client.writable) client.write(part);
      for (let i = 0; i < 5; i++) await new Promise((resolve) => setImmediate(resolve));
    },
    get goAwayCode() {
      return frames.find(({ type }) => type === FRAME_TYPE.goAway)?.payload.readUInt32BE(4);
    },
    get isClosed() {
      return client.destroyed;
    },
  };
}

export const number = (value: number): Buffer => {
  const payload = Buffer.alloc(4);
  payload.writeUInt32BE(value);
  return payload;
};
