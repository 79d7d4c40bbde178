// Connections that wait to be accepted count as unread input (lease rule 4).
import { execFileSync } from 'node:child_process';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { splitAddress } from '../../../src/shared/net/address/address.ts';
import { Slicer } from '../../../src/shared/scheduling/time-slicing.ts';
import { startFixture } from './grpc/server-fixture.ts';

/** The measured wait in each event loop iteration after a burst. */
async function waitsAfter(
  connections: number,
  timeAt: (iteration: number) => number,
): Promise<readonly number[]> {
  const waits: number[] = [];
  const slicer = new Slicer({ now: () => timeAt(waits.length), defer: setImmediate });
  await using env = await startFixture({ slicer });
  const burst = `for (let n = 0; n < ${connections}; n++) {
    const socket = net.connect(${splitAddress(env.address).port}, '127.0.0.1', () => socket.destroy());
  }`;
  // The listener accepts nothing until the other process has exited.
  execFileSync(process.execPath, ['-e', burst]);
  while (waits.length < 2 * connections) {
    await nextIteration();
    waits.push(slicer.inputWait.takeLongestMs());
  }
  return waits;
}

test('the wait grows from the first connections until the accept queue is empty', async () => {
  const waits = await waitsAfter(10, (iteration) => 300 * iteration);
  expect(Math.max(...waits)).toBeGreaterThanOrEqual(2400);
  expect(waits.at(-1)).toBe(0);
});

test('a process pause during a burst is not overload', async () => {
  const waits = await waitsAfter(40, (iteration) => (iteration < 20 ? 0 : 60_000));
  expect(Math.max(...waits)).toBe(400);
});
