// The list of all scenarios. Most cite the bug of another implementation that they reproduce.
import { autopilotScenarios } from './autopilot-scenarios.ts';
import { bootstrapScenarios } from './bootstrap-scenarios.ts';
import { commitScenarios } from './commit-scenarios.ts';
import { electionScenarios } from './election-scenarios.ts';
import { flowScenarios } from './flow-scenarios.ts';
import { leaseScenarios } from './lease-scenarios.ts';
import { membershipScenarios } from './membership-scenarios.ts';
import { planScenarios } from './plan-scenarios.ts';
import { replacementScenarios } from './replacement-scenarios.ts';
import type { Scenario } from './scenario.ts';
import { snapshotScenarios } from './snapshot-scenarios.ts';
import { termScenarios } from './term-scenarios.ts';

export const scenarios: readonly Scenario[] = [
  ...termScenarios,
  ...commitScenarios,
  ...membershipScenarios,
  ...snapshotScenarios,
  ...flowScenarios,
  ...leaseScenarios,
  ...electionScenarios,
  ...planScenarios,
  ...bootstrapScenarios,
  ...autopilotScenarios,
  ...replacementScenarios,
];
