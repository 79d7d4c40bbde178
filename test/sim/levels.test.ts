// Fails if a command level is added without simulated clients that use it.
import { expect, test } from 'vitest';
import { NEWEST_LEVEL } from '../../src/shared/model/levels/command-levels.ts';
import {
  CHECK_REFUSAL_LEVEL,
  CONDITION_LEVEL,
  GRANT_CHANGES_LEVEL,
  PORT_SHARES_LEVEL,
  FINGERPRINT_KEY_LEVEL,
} from '../../src/shared/model/levels/replay-levels.ts';
import { drawCampaignPlan } from './plan/campaign-plan.ts';
import { withAgents } from './plan/plan.ts';
import { runPlan } from './run-plan.ts';

const MAX_SEED = 10;

test('the simulated clients commit commands of every level', async () => {
  const unused = new Set(Array.from({ length: NEWEST_LEVEL }, (_, at) => at + 1));
  // These change how earlier commands are applied, and add none.
  for (const level of [
    FINGERPRINT_KEY_LEVEL,
    GRANT_CHANGES_LEVEL,
    CONDITION_LEVEL,
    PORT_SHARES_LEVEL,
  ])
    unused.delete(level);
  // Only nodes of 0.7.0 send its command.
  unused.delete(CHECK_REFUSAL_LEVEL);
  for (let seed = 3; seed <= MAX_SEED && unused.size > 0; seed++) {
    const { violations, levels } = await runPlan(withAgents(drawCampaignPlan(seed, 7000)));
    expect(violations).toEqual([]);
    for (const level of levels) unused.delete(level);
  }
  expect([...unused]).toEqual([]);
});
