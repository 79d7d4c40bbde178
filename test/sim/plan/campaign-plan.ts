// Chooses the additions to each seed's plan in a range of seeds, and the flags that replay them.
import { drawLives } from './crash-plan.ts';
import { WINDOW_MS } from './incident-plan.ts';
import {
  drawGuardedPlan,
  drawPlan,
  hasAgents,
  isGuarded,
  type Plan,
  withActions,
  withAgents,
  withDefinitions,
} from './plan.ts';
import { withProtection } from './protection-plan.ts';

/** Long enough for the leader to probe after a missed heartbeat, before the TTL. */
const LONGER_TTL_MS = 2000;

/**
 * Every sixth seed has access control, and two of five have definitions. One of five has an agent,
 * unless it has access control.
 */
export function drawUnprotectedPlan(seed: number, chaosMs: number): Plan {
  const plan = (seed % 6 === 0 ? drawGuardedPlan : drawPlan)(seed, chaosMs);
  if (seed % 5 === 4) return withAgents(plan);
  return seed % 5 === 2 || seed % 5 === 3 ? withDefinitions(plan) : plan;
}

const hasCrashes = ({ actions }: Plan): boolean =>
  actions.some(({ action }) => action.kind === 'life');

/** The same plan with self-registered instances. The protection checker needs the shorter TTL. */
export function withCrashes(plan: Plan): Plan {
  if (hasCrashes(plan)) return plan;
  const ttlMs = plan.seed % 4 === 2 || plan.seed % 4 === 3 ? LONGER_TTL_MS : WINDOW_MS;
  return withActions(plan, drawLives(plan.seed, plan.parameters.chaosMs, ttlMs));
}

/** Two of four seeds also protect all services, and four of seven have crashes. */
export function drawCampaignPlan(seed: number, chaosMs: number): Plan {
  const plan = drawUnprotectedPlan(seed, chaosMs);
  const drawn = seed % 4 === 1 || seed % 4 === 2 ? withProtection(plan) : plan;
  return seed % 7 >= 3 ? withCrashes(drawn) : drawn;
}

/** How to replay a generated plan from the command line. */
export const replayOf = (plan: Plan): string =>
  [
    `npm run sim -- --seed ${plan.seed}`,
    isGuarded(plan) && '--access-control',
    plan.parameters.definitions && '--service-definitions',
    hasAgents(plan) && '--agents',
    plan.parameters.protection && '--protection',
    hasCrashes(plan) && '--crashes',
  ]
    .filter(Boolean)
    .join(' ');
