// Deterministic simulation of the whole system. A failing seed prints the command to replay it.
import { drawUnprotectedPlan } from './plan/campaign-plan.ts';
import { describeSeeds } from './seed-suite.ts';

describeSeeds(1, 14);
// One snapshot chunk occupies a narrow link for more than a second.
describeSeeds(432_719_815, 1);
// Nine tenths of the log arrive after the faults have ended, on nodes that apply slowly.
describeSeeds(12_152_669, 1, drawUnprotectedPlan);
// A namespace reaches its share while the level is held, and services are not yet protected.
describeSeeds(67_276_677, 1);
