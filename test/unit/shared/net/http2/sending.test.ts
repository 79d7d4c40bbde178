// Send-side flow control, and backpressure from a slow socket.
import { Duplex } from 'node:stream';
import { describe, expect, test } from 'vitest';
import { FLAG, FRAME_TYPE } from '../../../../../src/shared/net/http2/codes.ts';
import { ServerConnection } from '../../../../../src/shared/net/http2/server-connection.ts';
import type { Stream } from '../../../../../src/shared/net/http2/stream.ts';
import { frame, headerBlock, HELLO, limits, number, rawPeer } from './pair.ts';

const request = (id: number): Buffer =>
  frame(FRAME_TYPE.headers, FLAG.endHeaders, id, headerBlock());
const initWindow = (bytes: number): Buffer =>
  frame(FRAME_TYPE.settings, 0, 0, Buffer.concat([Buffer.from([0, 4]), number(bytes)]));
const grant = (id: number, bytes: number): Buffer =>
  frame(FRAME_TYPE.windowUpdate, 0, id, number(bytes));

const sendLarge = (stream: Stream): void => {
  stream.writeHeaders([{ name: ':status', value: '200' }]);
  stream.write(Buffer.alloc(200_000));
};
const sent = ({ frames }: ReturnType<typeof rawPeer>, id: number): number =>
  frames
    .filter(({ type, stream }) => type === FRAME_TYPE.data && stream === id)
    .reduce((sum, { payload }) => sum + payload.length, 0);

describe('the sender respects the window', () => {
  test('of the connection', async () => {
    const peer = rawPeer(sendLarge);
    await peer.send(HELLO, initWindow(150_000), request(1), request(3));
    expect([sent(peer, 1), sent(peer, 3)]).toEqual([65_535, 0]);
    await peer.send(grant(0, 100_000));
    expect(sent(peer, 1) + sent(peer, 3)).toBe(165_535);
    // Both streams make progress, whichever started first.
    expect(sent(peer, 3)).toBeGreaterThan(20_000);
  });

  test('of a stream, also when the initial window size changes', async () => {
    const peer = rawPeer(sendLarge);
    await peer.send(HELLO, initWindow(100), request(1));
    expect(sent(peer, 1)).toBe(100);
    await peer.send(initWindow(1000));
    expect(sent(peer, 1)).toBe(1000);
    // The window becomes negative and must be replenished first (RFC 9113, 6.9.2).
    await peer.send(initWindow(500), grant(1, 400));
    expect(sent(peer, 1)).toBe(1000);
    await peer.send(grant(1, 101));
    expect(sent(peer, 1)).toBe(1001);
  });
});

/** Holds written chunks by reference until the test drains them. */
class SlowSocket extends Duplex {
  readonly written: Buffer[] = [];
  #held: { readonly bytes: Buffer; readonly done: () => void }[] = [];

  override _read(): void {}
  override _write(bytes: Buffer, _encoding: string, done: () => void): void {
    this.#held.push({ bytes, done });
  }

  /** Drains until no more writes follow. */
  async drain(): Promise<void> {
    while (this.#held.length > 0) {
      const held = this.#held;
      this.#held = [];
      for (const { bytes, done } of held) {
        this.written.push(Buffer.from(bytes));
        done();
      }
      await new Promise((resolve) => setImmediate(resolve));
    }
  }
}

const tick = (): Promise<void> => new Promise((resolve) => void setImmediate(resolve));
const open = (
  onStream: (stream: Stream) => void,
): { readonly socket: SlowSocket; readonly server: ServerConnection } => {
  const socket = new SlowSocket();
  const floodLimits = { burst: 1e9, perSecond: 1e9 };
  const options = { limits: { ...limits, floodLimits }, now: () => 0, onStream };
  return { socket, server: new ServerConnection(socket, options) };
};

describe('a slow socket', () => {
  test('receives a large body gradually and intact', async () => {
    const body = Buffer.alloc(3_000_000, 'the quick brown fox ');
    const { socket } = open((stream) => {
      stream.writeHeaders([{ name: ':status', value: '200' }]);
      for (let at = 0; at < body.length; at += 5000) stream.write(body.subarray(at, at + 5000));
    });
    socket.push(Buffer.concat([HELLO, initWindow(2 ** 30), grant(0, 2 ** 30), request(1)]));
    await tick();
    expect(socket.writableLength).toBeLessThan(300_000);
    await socket.drain();
    const all = Buffer.concat(socket.written);
    const bodies: Buffer[] = [];
    for (let at = 0; at < all.length; at += 9 + all.readUIntBE(at, 3)) {
      if (all[at + 3] === FRAME_TYPE.data)
        bodies.push(all.subarray(at + 9, at + 9 + all.readUIntBE(at, 3)));
    }
    expect(Buffer.concat(bodies).equals(body)).toBe(true);
  });

  test('keeps its unsent data intact while more is written', async () => {
    const streams: Stream[] = [];
    const { socket } = open((stream) => void streams.push(stream));
    socket.push(Buffer.concat([HELLO, request(1)]));
    await tick();
    streams[0]?.writeHeaders([{ name: 'a', value: 'first' }]);
    await tick();
    streams[0]?.write(Buffer.from('second'));
    await tick();
    await socket.drain();
    const all = Buffer.concat(socket.written).toString('latin1');
    expect(all).toContain('first');
    expect(all).toContain('second');
  });

  test('is disconnected if it does not read acknowledgments', async () => {
    const { socket, server } = open(() => undefined);
    socket.push(HELLO);
    const ping = frame(FRAME_TYPE.ping, 0, 0, Buffer.alloc(8));
    const many = Buffer.concat(Array(10_000).fill(ping));
    for (let round = 0; round < 8; round++) {
      socket.push(many);
      await tick();
    }
    expect(server.isClosed).toBe(true);
    await socket.drain();
    expect(Buffer.concat(socket.written).subarray(-60).toString('latin1')).toContain(
      'too many unread',
    );
  });

  test('is disconnected if it keeps opening streams without reading responses', async () => {
    const response = [{ name: 'a', value: 'b'.repeat(1000) }];
    const { socket, server } = open((stream) => stream.writeHeaders(response, true));
    socket.push(HELLO);
    for (let id = 1; id < 4000 && !server.isClosed; id += 2) {
      socket.push(frame(FRAME_TYPE.headers, FLAG.endHeaders | FLAG.endStream, id, headerBlock()));
      if (id % 200 === 1) await tick();
    }
    expect(server.isClosed).toBe(true);
    expect(socket.writableLength).toBeLessThan(1_500_000);
  });
});
