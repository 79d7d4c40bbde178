// The timeout of a poll measures the time without progress.
import { expect, test } from 'vitest';
import { pollUntil } from './poll.ts';

/** Polls once for each value of progress, with a timeout that has always expired. */
function pollThrough(values: readonly number[]): Promise<void> {
  let polls = 0;
  return pollUntil(() => ++polls === values.length, {
    what: 'the transfer',
    timeoutMs: -1,
    everyMs: 0,
    progress: () => values[polls] ?? 0,
  });
}

test('the timeout restarts while the work advances', async () => {
  await expect(pollThrough([0, 1, 2, 3])).resolves.toBeUndefined();
});

test.each([
  ['stalls', [0, 1, 1, 2]],
  ['starts again', [0, 2, 1, 3]],
])('the timeout expires if the work %s', async (_, values) => {
  await expect(pollThrough(values)).rejects.toThrow('timed out waiting for the transfer');
});
