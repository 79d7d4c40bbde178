// The time budget for the input of a server's connections.
import { once } from 'node:events';
import { Readable } from 'node:stream';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { ReadSlice } from '../../../../../src/shared/net/http2/read-slice.ts';

/** Each byte is a frame that takes half a millisecond, of a slice of five. */
function startServer() {
  const state = { nowMs: 0, frames: '', waitsMs: [] as number[] };
  const slice = new ReadSlice(
    5,
    () => state.nowMs,
    (waitedMs) => state.waitsMs.push(waitedMs),
  );
  const consume = (chunk: Buffer, isOver: () => boolean): number => {
    let used = 0;
    do {
      state.frames += chunk.toString('latin1', used, ++used);
      state.nowMs += 0.5;
    } while (used < chunk.length && !isOver());
    return used;
  };
  const connect = async (): Promise<Readable> => {
    const socket = new Readable({ read: () => undefined });
    socket.on('data', (chunk: Buffer) => slice.read(socket, chunk, consume));
    await nextIteration();
    return socket;
  };
  return { state, connect };
}

test('idle time does not count, but the short reads of all sockets add up to a slice', async () => {
  const { state, connect } = startServer();
  const [first, ...others] = await Promise.all(Array.from({ length: 25 }, connect));
  first?.push('a');
  state.nowMs += 1000;
  for (const socket of others) socket.push('b');
  for (const frames of [10, 20, 25]) {
    expect(state.frames).toHaveLength(frames);
    await nextIteration();
  }
  expect(state.waitsMs).toHaveLength(1);
});

test('sockets take turns, and lose nothing before their end', async () => {
  const { state, connect } = startServer();
  const [busy, quiet, closed] = await Promise.all([connect(), connect(), connect()]);
  busy.push('abcdefghijklmnopqrstuvwxyz');
  closed.push('-');
  closed.destroy();
  quiet.push('1');
  quiet.push('2');
  busy.push(null);
  await once(busy, 'end');
  quiet.push('3');
  quiet.push(null);
  await once(quiet, 'end');
  expect(state.frames).toBe('abcdefghijklmnopqrst12uvwxyz3');
});

test('a waiting socket signals backpressure at once', async () => {
  const { connect } = startServer();
  const [busy, late] = await Promise.all([connect(), connect()]);
  expect([busy.push('0123456789'), late.push('a')]).toEqual([true, false]);
});

test.for([
  { sockets: 60, waitedMs: 2005 },
  { sockets: 30, waitedMs: 0 },
])(
  'a backlog of $sockets sockets reports a wait of $waitedMs ms',
  async ({ sockets, waitedMs }) => {
    const { state, connect } = startServer();
    for (const socket of await Promise.all(Array.from({ length: sockets }, connect)))
      socket.push('a');
    state.nowMs += 2000;
    await nextIteration();
    expect(state.waitsMs).toEqual([waitedMs]);
  },
);
