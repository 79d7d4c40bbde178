// A short fuzz run of every parser: invalid input must yield a result or the module's own error
// type. `npm run suite -- fuzz` runs it for longer (docs/development/testing.md).
import * as fc from 'fast-check';
import { afterAll, expect, test } from 'vitest';
import { removeScratch } from './file-targets.ts';
import { targets } from './targets.ts';

const CASES = 300;
/** Fixed, so that a run is repeatable. The suite takes any seed. */
const SEED = 1;

afterAll(async () => {
  removeScratch();
  for (const { end } of targets) await end?.();
});

// The file targets use the file system, which is slow on a busy machine.
test.for(targets)(
  '$name: bad input gets a typed error, at a bounded cost',
  { timeout: 180_000 },
  async ({ property, share = 1 }) => {
    const numRuns = Math.ceil(CASES * share);
    let cases = 0;
    await fc.assert(
      property(() => cases++),
      { numRuns, seed: SEED },
    );
    expect(cases).toBe(numRuns);
  },
);
