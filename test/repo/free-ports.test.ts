// Tests that run in parallel must get distinct ports.
import { expect, test } from 'vitest';
import { highestPort } from '../../src/programs/cli/dev/plan.ts';
import { freeBasePort, freePorts } from '../support/free-ports.ts';

/** Loads a separate copy of the module, as another test file would. */
async function another(): Promise<typeof import('../support/free-ports.ts')> {
  const specifier = '../support/free-ports.ts?copy';
  const copy: typeof import('../support/free-ports.ts') = await import(specifier);
  expect(copy.freePorts).not.toBe(freePorts);
  return copy;
}

test('two test files that allocate ports concurrently get different ones', async () => {
  const other = await another();
  const [mine, theirs] = await Promise.all([freePorts(60), other.freePorts(60)]);
  expect(new Set([...mine, ...theirs]).size).toBe(120);
  const bases = await Promise.all([freeBasePort(), other.freeBasePort(), freeBasePort()]);
  bases.sort((one, next) => one - next);
  for (const [position, base] of bases.entries()) {
    expect(bases[position + 1] ?? Infinity).toBeGreaterThan(highestPort(3, base));
    for (const port of [...mine, ...theirs]) {
      expect(port < base || port > highestPort(3, base), `${port} beside ${base}`).toBe(true);
    }
  }
});
