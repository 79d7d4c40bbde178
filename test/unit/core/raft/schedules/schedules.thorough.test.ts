// Random schedules against real cores, with all checks after every step. See action.ts for the
// actions and check.ts for the checks.
import { expect, test } from 'vitest';
import { defaults, runCampaign } from './campaign.ts';
import { printBranchCounts, rarelyTaken } from './branch-counts.ts';

/** TEST_SEED selects other schedules. The default keeps runs reproducible. */
const seed = Number(process.env['TEST_SEED'] ?? defaults.seed);

test(`G1 and G2: no random schedule of ${defaults.count} breaks safety or hinders recovery, and every branch of Figure 2 is taken`, async () => {
  const campaign = await runCampaign({ ...defaults, seed });
  const { failure, schedules, steps, slowestRecoveryTicks } = campaign;
  expect(failure && `${failure.message}\nreplay: ${failure.replay}`).toBeUndefined();
  console.log(
    `${printBranchCounts(campaign.hits)}\n${schedules} schedules, ${steps} steps, seed ${seed}; slowest recovery ${slowestRecoveryTicks} ticks`,
  );
  expect(rarelyTaken(campaign.hits)).toEqual([]);
});

test('the same seed gives the same schedules, step by step', async () => {
  const once = await runCampaign({ ...defaults, count: 30, seed });
  const again = await runCampaign({ ...defaults, count: 30, seed });
  expect(again).toEqual(once);
});
