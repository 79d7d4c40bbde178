// The merge sort agrees with the built-in one, and does little work in each step.
import { expect, test } from 'vitest';
import { seededRandom } from '../../../../src/shared/lib/random.ts';
import { sortInSteps } from '../../../../src/shared/scheduling/sort-in-steps.ts';

test.for([0, 1, 2048, 2049, 20_001])('%i items are sorted stably, in short steps', (length) => {
  const random = seededRandom(length);
  const items = Array.from({ length }, (_, at) => ({ key: random.integer(0, 999), at }));
  let comparisons = 0;
  const steps = sortInSteps(items, (a, b) => {
    comparisons++;
    return a.key - b.key;
  });
  let step = steps.next();
  for (; step.done !== true; step = steps.next()) {
    expect(comparisons).toBeLessThan(25_000);
    comparisons = 0;
  }
  const expected = items.toSorted((a, b) => a.key - b.key);
  expect(step.value.map(({ at }) => at).join()).toBe(expected.map(({ at }) => at).join());
});
