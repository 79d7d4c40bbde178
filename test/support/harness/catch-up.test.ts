// Tests when the nodes count as recovered from a round of faults.
import { expect, test } from 'vitest';
import { CatchUp } from './catch-up.ts';

test('a resumed node has not recovered until it applies what it missed', () => {
  const catchUp = new CatchUp();
  expect(catchUp.isReached({ firstIndex: 1500, commitIndex: 1800 }, [1800, 1756])).toBe(false);
  expect(catchUp.isReached({ firstIndex: 1500, commitIndex: 1830 }, [1830, 1756])).toBe(false);
  expect(catchUp.isReached({ firstIndex: 1500, commitIndex: 1860 }, [1860, 1810])).toBe(true);
});

test.for([
  { what: 'is about to need a snapshot', firstIndex: 1700, commitIndex: 2239 },
  { what: 'is behind the compaction point', firstIndex: 1758, commitIndex: 1800 },
])('a node that $what has not recovered', (log) => {
  const catchUp = new CatchUp();
  expect(catchUp.isReached({ firstIndex: 1, commitIndex: 1000 }, [1000, 900])).toBe(false);
  expect(catchUp.isReached(log, [log.commitIndex, 1756])).toBe(false);
});

test('an idle cluster has recovered at once', () => {
  expect(new CatchUp().isReached({ firstIndex: 1, commitIndex: 8 }, [8, 8, 8])).toBe(true);
});
