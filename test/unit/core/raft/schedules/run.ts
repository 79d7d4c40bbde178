// `npm run suite -- schedules --count N --seed S`: runs many random schedules, or replays a failing
// one.
import { parseArgs } from 'node:util';
import {
  type Campaign,
  type CampaignOptions,
  defaults,
  runCampaign,
  runSchedule,
} from './campaign.ts';
import { createBranchCounts, MIN_TIMES, printBranchCounts, rarelyTaken } from './branch-counts.ts';

const USAGE = `usage: npm run suite -- schedules [--count N] [--seed S] [--actions N] [--path P] [--json]
  --count    schedules to run (default ${defaults.count})
  --seed     seed of the first (default ${defaults.seed})
  --actions  maximum actions per schedule (default ${defaults.actions})
  --path     run one failing schedule again, as its replay line says, and print every step of it
  --json     print the outcome as one line of JSON`;

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      count: { type: 'string' },
      seed: { type: 'string' },
      actions: { type: 'string' },
      path: { type: 'string' },
      json: { type: 'boolean' },
      help: { type: 'boolean' },
    },
  });
  if (values.help) {
    console.log(USAGE);
    return 0;
  }
  const options: CampaignOptions = {
    count: intOption('count', values.count, defaults.count),
    seed: intOption('seed', values.seed, defaults.seed),
    actions: intOption('actions', values.actions, defaults.actions),
    path: values.path,
  };
  const campaign = await runCampaign(options);
  const { failure } = campaign;
  if (values.json) {
    const { schedules, steps } = campaign;
    console.log(
      JSON.stringify({
        schedules,
        steps,
        check: failure?.check,
        message: failure?.message,
        replay: failure?.replay,
      }),
    );
    return failure ? 1 : 0;
  }
  if (!failure) return summarize(options, campaign);
  if (options.path !== undefined) replay(failure.schedule);
  console.log(
    `failed: ${failure.message}\n${failure.schedule.actions.length} actions after ${failure.shrinks} shrinks, schedule ${campaign.schedules}`,
  );
  console.log(`replay: ${failure.replay}`);
  return 1;
}

function intOption(name: string, given: string | undefined, fallback: number): number {
  const value = given === undefined ? fallback : Number(given);
  if (!Number.isSafeInteger(value)) throw new Error(`--${name} is not a whole number: ${given}`);
  return value;
}

function summarize(options: CampaignOptions, campaign: Campaign): number {
  console.log(printBranchCounts(campaign.hits));
  console.log(
    `${campaign.schedules} schedules, ${campaign.steps} steps, seed ${options.seed}: no check failed; the slowest recovery took ${campaign.slowestRecoveryTicks} ticks`,
  );
  if (options.path !== undefined || options.count < defaults.count) return 0;
  const rare = rarelyTaken(campaign.hits);
  for (const branch of rare) console.log(`taken fewer than ${MIN_TIMES} times: ${branch}`);
  return rare.length === 0 ? 0 : 1;
}

function replay(schedule: Parameters<typeof runSchedule>[0]): void {
  console.log(JSON.stringify({ ...schedule, actions: schedule.actions.length }));
  try {
    runSchedule(schedule, createBranchCounts(), (line) => console.log(line));
  } catch (error) {
    console.log(error instanceof Error ? error.message : error);
  }
}

process.exitCode = await main();
