// The time budget for a connection's input.
import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { ReadSlice } from '../../../../../src/shared/net/http2/read-slice.ts';

test('a short read schedules nothing, but short reads add up to a slice', async () => {
  let [nowMs, ends] = [0, 0];
  const slice = new ReadSlice(
    5,
    () => nowMs,
    () => ends++,
  );
  const read = (): boolean => {
    slice.beginRead();
    nowMs += 0.5;
    return slice.endRead();
  };
  expect(read()).toBe(true);
  nowMs += 1000;
  await setImmediate();
  expect(ends).toBe(0);
  expect(Array.from({ length: 9 }, read).indexOf(false)).toBe(8);
  await setImmediate();
  expect([ends, read()]).toEqual([1, true]);
});
