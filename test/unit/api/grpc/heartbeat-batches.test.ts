// Which heartbeats wait for others, and for how long.
import { expect, test } from 'vitest';
import { HeartbeatBatches } from '../../../../src/api/grpc/heartbeat-batches.ts';
import { FakeClock } from '../../../support/fake-clock.ts';

test('only a periodic heartbeat that closely follows another waits, for at most 100 ms', async () => {
  const clock = new FakeClock();
  const batches = new HeartbeatBatches(clock);
  const [first, second, third] = [{}, {}, {}];
  for (const connection of [first, second, third]) expect(batches.join(connection)).toBeUndefined();
  await clock.advance(10_000);
  expect(batches.join(first)).toBeUndefined();
  const turn = batches.join(second);
  expect(batches.join(third)).toBe(turn);
  expect(batches.join(first)).toBeUndefined();
  await clock.advance(100);
  await expect(turn).resolves.toBeUndefined();
});
