// The simulator is deterministic: the same plan gives the same events in the same order, and the
// plan of a seed never changes.
import { createHash } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { drawCampaignPlan } from './plan/campaign-plan.ts';
import { drawPlan } from './plan/plan.ts';
import { runPlan } from './run-plan.ts';

/** Excludes the parameters that were added after the hash was pinned. */
const newerKeys = ['minIdleTicks', 'applyMs', 'maxUnappliedBytes'];
const omitNewer = (key: string, value: unknown): unknown =>
  newerKeys.includes(key) ? undefined : value;

describe('the simulator', () => {
  test.for([101, 102, 111, 115])('runs seed %i identically twice', async (seed) => {
    const first = await runPlan(drawCampaignPlan(seed, 4000));
    const second = await runPlan(drawCampaignPlan(seed, 4000));
    expect(second.hash).toBe(first.hash);
    expect(second.events).toBe(first.events);
  });

  test('keeps the plan of each seed stable', () => {
    const drawn = createHash('sha256');
    for (let seed = 1; seed <= 200; seed++)
      drawn.update(JSON.stringify(drawPlan(seed, 7000), omitNewer));
    // These plans predate access control. To keep them, give each new choice its own generator and
    // append its actions last.
    expect(drawn.digest('hex')).toBe(
      'dd75bb92bcea50be8c4252fafac4b576eb1f84f35c7e9849f971fe987f1f81b1',
    );
  });

  test('gives different runs for different seeds', async () => {
    const first = await runPlan(drawPlan(106, 500));
    const second = await runPlan(drawPlan(107, 500));
    expect(second.hash).not.toBe(first.hash);
  });
});
