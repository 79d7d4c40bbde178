// Runs many random schedules and reports the results. Seed and path determine a schedule, so one
// command reproduces a failure.
import { property } from 'fast-check';
import { InvariantError } from '../../../../../src/shared/lib/assert.ts';
import { LostWritesError } from '../../../../../src/shared/lib/errors.ts';
import { outcomeOf } from '../../../../support/properties.ts';
import { arbitrarySchedule, type Schedule } from './action.ts';
import { CheckFailure } from './check.ts';
import { perform } from './perform.ts';
import { recover } from './recovery.ts';
import { createBranchCounts, type BranchCounts } from './branch-counts.ts';
import { createSimulation } from './simulation.ts';

export interface CampaignOptions {
  readonly count: number;
  readonly seed: number;
  /** Maximum number of actions per schedule. */
  readonly actions: number;
  /** The fast-check path of a failing schedule, as printed. Only that schedule runs. */
  readonly path?: string | undefined;
}

export interface Campaign {
  readonly schedules: number;
  readonly steps: number;
  /** The longest time any schedule took to recover. */
  readonly slowestRecoveryTicks: number;
  readonly hits: BranchCounts;
  readonly failure: CampaignFailure | undefined;
}

interface CampaignFailure {
  /** The check or assertion that failed; `error` for a harness bug or a crash. */
  readonly check: string;
  readonly message: string;
  /** The command that reproduces the failure. */
  readonly replay: string;
  readonly schedule: Schedule;
  readonly shrinks: number;
}

export const defaults = { count: 2500, seed: 20_140_619, actions: 240 } as const;

/** Runs until the first failure, which is shrunk. */
export async function runCampaign(options: CampaignOptions): Promise<Campaign> {
  const hits = createBranchCounts();
  let steps = 0;
  let slowestRecoveryTicks = 0;
  const everySchedule = property(arbitrarySchedule(options.actions), (schedule) => {
    const result = runSchedule(schedule, hits);
    steps += result.steps;
    slowestRecoveryTicks = Math.max(slowestRecoveryTicks, result.recoveryTicks);
  });
  const details = await outcomeOf(everySchedule, {
    seed: options.seed,
    numRuns: options.count,
    ...(options.path === undefined ? {} : { path: options.path }),
  });
  const schedules = details.numRuns;
  const failed = details.counterexample?.[0];
  if (!details.failed || !failed) {
    return { schedules, steps, slowestRecoveryTicks, hits, failure: undefined };
  }
  const failure: CampaignFailure = {
    ...describe(details.errorInstance),
    replay: `npm run suite -- schedules --seed ${options.seed} --actions ${options.actions} --path ${details.counterexamplePath}`,
    schedule: failed,
    shrinks: details.numShrinks,
  };
  return { schedules, steps, slowestRecoveryTicks, hits, failure };
}

/** Runs one schedule from cluster start to recovery. Throws if a check fails. */
export function runSchedule(
  schedule: Schedule,
  hits: BranchCounts,
  trace?: (line: string) => void,
): { readonly steps: number; readonly recoveryTicks: number } {
  const sim = createSimulation(schedule, hits, trace);
  for (const action of schedule.actions) perform(sim, action);
  const recoveryTicks = recover(sim);
  return { steps: sim.ledger.now, recoveryTicks };
}

function describe(error: unknown): { readonly check: string; readonly message: string } {
  if (error instanceof CheckFailure) return { check: error.check, message: error.message };
  if (error instanceof InvariantError || error instanceof LostWritesError) {
    return { check: `assertion in the core (${error.message})`, message: error.message };
  }
  return { check: 'error', message: error instanceof Error ? (error.stack ?? '') : String(error) };
}
