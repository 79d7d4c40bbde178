// Tests the checkers on model histories: valid ones must pass and mutated ones must fail.
import { describe, expect, test } from 'vitest';
import { checkHistory } from './check-history.ts';
import { seededRandom } from '../../../src/shared/lib/random.ts';
import { mutations } from './history-mutation.ts';
import { modelHistory, smallModel } from './model-history.ts';

const seeds = Array.from({ length: 60 }, (_, at) => at);

describe('a valid history', () => {
  test.for(seeds)('passes for seed %i', (seed) => {
    const stepMs = seed % 2 === 0 ? 4 : 20;
    const verdict = checkHistory(modelHistory({ ...smallModel, seed, stepMs }));
    expect(verdict.violations).toEqual([]);
    expect(verdict.hidden).toBe(0);
  });

  test.for(seeds)('passes for seed %i with revisions not observed individually', (seed) => {
    const verdict = checkHistory(modelHistory({ ...smallModel, seed, stepMs: 20, deaths: true }));
    expect(verdict.violations).toEqual([]);
  });
});

describe('a mutated history', () => {
  test.for(mutations)('fails when $name ($guarantee)', ({ guarantee, mutate }) => {
    let altered = 0;
    for (const seed of seeds.slice(0, 20)) {
      const history = modelHistory({ ...smallModel, seed, stepMs: 20 });
      const mutated = mutate(history, seededRandom(seed));
      if (mutated === undefined) continue;
      altered++;
      const { violations } = checkHistory(mutated);
      expect(
        violations.map((violation) => violation.guarantee),
        `seed ${seed}`,
      ).toContain(guarantee);
    }
    expect(altered).toBeGreaterThanOrEqual(10);
  });
});

describe('a mutated history with revisions not observed individually', () => {
  // The earlier state is unknown, so another guarantee may be reported. G10 is not checked for a
  // generation that was registered in such a revision.
  test.for(mutations.filter(({ guarantee }) => guarantee !== 'G10'))(
    'fails when $name',
    ({ mutate }) => {
      for (const seed of seeds.slice(0, 20)) {
        const history = modelHistory({ ...smallModel, seed, stepMs: 20, deaths: true });
        const mutated = mutate(history, seededRandom(seed));
        if (mutated !== undefined) {
          expect(checkHistory(mutated).violations, `seed ${seed}`).not.toEqual([]);
        }
      }
    },
  );
});
