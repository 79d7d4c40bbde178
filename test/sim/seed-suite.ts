// Defines one test per seed in a range. The files that call it run in parallel.
import { describe, expect, test } from 'vitest';
import { drawCampaignPlan, replayOf } from './plan/campaign-plan.ts';
import { runPlan } from './run-plan.ts';

/** With healing and lease expiry, a run takes about 11 simulated seconds. */
const CHAOS_MS = 7000;

export function describeSeeds(first: number, count: number, draw = drawCampaignPlan): void {
  describe('the whole system in simulated time', () => {
    test.for(Array.from({ length: count }, (_, position) => first + position))(
      'keeps every guarantee under seed %i',
      async (seed) => {
        const plan = draw(seed, CHAOS_MS);
        const { violations } = await runPlan(plan);
        expect(violations, `replay: ${replayOf(plan)}`).toEqual([]);
      },
    );
  });
}
