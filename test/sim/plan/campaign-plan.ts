// Chooses the additions to each seed's plan in a range of seeds, and the flags that replay them.
import {
  drawGuardedPlan,
  drawPlan,
  hasAgents,
  isGuarded,
  type Plan,
  withAgents,
  withDefinitions,
} from './plan.ts';
import { withProtection } from './protection-plan.ts';

/**
 * Every sixth seed has access control, and two of five have definitions. One of five has an agent,
 * unless it has access control.
 */
export function drawUnprotectedPlan(seed: number, chaosMs: number): Plan {
  const plan = (seed % 6 === 0 ? drawGuardedPlan : drawPlan)(seed, chaosMs);
  if (seed % 5 === 4) return withAgents(plan);
  return seed % 5 === 2 || seed % 5 === 3 ? withDefinitions(plan) : plan;
}

/** Two of four seeds also protect all services. */
export function drawCampaignPlan(seed: number, chaosMs: number): Plan {
  const plan = drawUnprotectedPlan(seed, chaosMs);
  return seed % 4 === 1 || seed % 4 === 2 ? withProtection(plan) : plan;
}

/** How to replay a generated plan from the command line. */
export const replayOf = (plan: Plan): string =>
  [
    `npm run sim -- --seed ${plan.seed}`,
    isGuarded(plan) && '--access-control',
    plan.parameters.definitions && '--service-definitions',
    hasAgents(plan) && '--agents',
    plan.parameters.protection && '--protection',
  ]
    .filter(Boolean)
    .join(' ');
