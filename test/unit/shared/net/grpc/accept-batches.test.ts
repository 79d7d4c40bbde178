// When the server starts to read new connections.
import { PassThrough } from 'node:stream';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { AcceptBatches } from '../../../../../src/shared/net/grpc/accept-batches.ts';

test('connections wait while more arrive, until the batch is full or the arrivals end', async () => {
  const batches = new AcceptBatches();
  const sockets = Array.from({ length: 100 }, () => new PassThrough().pause());
  const reading = (): number => sockets.filter((socket) => !socket.isPaused()).length;
  const counts = new Set<number>();
  for (const socket of sockets) {
    batches.add(socket);
    await nextIteration();
    counts.add(reading());
  }
  await nextIteration();
  expect([...counts, reading()]).toEqual([0, 64, 100]);
});
