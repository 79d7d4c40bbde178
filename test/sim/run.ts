// The simulator's CLI.
// - Replay one seed: npm run sim -- --seed N [--trace] [--shrink]
// - Run seeds for a time: npm run sim -- --minutes N
import { Command } from 'commander';
import { defined } from '../../src/shared/lib/assert.ts';
import { runCampaign, speed, referenceSpeed } from './campaign.ts';
import { drawGuardedPlan, drawPlan, type Plan, withAgents, withDefinitions } from './plan/plan.ts';
import { drawCampaignPlan, replayOf, withCrashes } from './plan/campaign-plan.ts';
import { withProtection } from './plan/protection-plan.ts';
import { readRegressions, writeRegression } from './plan/regression.ts';
import { type RunReport, runPlan } from './run-plan.ts';
import { shrinkPlan } from './plan/shrink.ts';
import type { SimulationOptions } from './simulation.ts';

interface Options {
  readonly seed: string;
  readonly count: string;
  readonly minutes?: string;
  readonly chaosMs: string;
  readonly regression?: string;
  readonly trace?: boolean;
  readonly shrink?: boolean;
  readonly accessControl?: boolean;
  readonly agents?: boolean;
  readonly crashes?: boolean;
  readonly protection?: boolean;
  readonly serviceDefinitions?: boolean;
}

const DEFAULT_CHAOS_MS = '7000';
const MAX_SHRINK_RUNS = 400;
const MAX_VIOLATIONS = 5;

const print = (line: string): void => {
  process.stdout.write(`${line}\n`);
};
const trace = (atMs: number, who: string, what: string): void =>
  print(`${atMs.toFixed(3).padStart(10)} ${who.padEnd(6)} ${what}`);

async function runOne(plan: Plan, options: Options): Promise<void> {
  const began = performance.now();
  const traced: SimulationOptions = options.trace === true ? { trace } : {};
  const report = await runPlan(plan, traced);
  const wallMs = performance.now() - began;
  print(report.coverage.toString());
  print(
    `seed ${report.seed}: hash ${report.hash}, ${report.events} events, ${report.revisions} revisions, ` +
      `${report.undecided} instances not searched, ${(report.simulatedMs / 1000).toFixed(1)} simulated s in ${wallMs.toFixed(0)} ms`,
  );
  if (report.violations.length > 0) await fail(report, plan, options);
}

function drawnFor(seed: number, options: Options, otherwise: typeof drawPlan): Plan {
  const draw = options.accessControl === true ? drawGuardedPlan : otherwise;
  let plan = draw(seed, Number(options.chaosMs));
  if (options.serviceDefinitions === true) plan = withDefinitions(plan);
  if (options.agents === true) plan = withAgents(plan);
  if (options.protection === true) plan = withProtection(plan);
  return options.crashes === true ? withCrashes(plan) : plan;
}

async function runMany(options: Options): Promise<void> {
  const { seed, count, minutes } = options;
  const report = await runCampaign({
    firstSeed: Number(seed),
    seeds: minutes === undefined ? Number(count) : Number.POSITIVE_INFINITY,
    minutes: minutes === undefined ? Number.POSITIVE_INFINITY : Number(minutes),
    draw: (number) => drawnFor(number, options, drawCampaignPlan),
    now: () => performance.now(),
    print,
  });
  print(report.coverage.toString());
  print(speed(report));
  const reference = referenceSpeed(report);
  if (reference !== undefined) print(reference);
  const { failed, coverage } = report;
  if (failed !== undefined) {
    await fail(failed, drawnFor(failed.seed, options, drawCampaignPlan), options);
  } else if (coverage.missing.length > 0) {
    print(`inconclusive: no coverage of ${coverage.missing.join(', ')}`);
    process.exitCode = 1;
  }
}

async function fail(report: RunReport, plan: Plan, options: Options): Promise<void> {
  process.exitCode = 1;
  for (const { guarantee, evidence } of report.violations.slice(0, MAX_VIOLATIONS)) {
    print(`VIOLATION ${guarantee}: ${evidence}`);
  }
  const chaos = options.chaosMs === DEFAULT_CHAOS_MS ? '' : ` --chaos-ms ${options.chaosMs}`;
  const replay =
    options.regression === undefined
      ? replayOf(plan)
      : `npm run sim -- --regression ${options.regression}`;
  print(`replay: ${replay}${chaos}`);
  if (options.shrink === true) await shrink(report, plan);
}

async function shrink(report: RunReport, plan: Plan): Promise<void> {
  const first = defined(report.violations[0], 'a failed run has a violation');
  const small = await shrinkPlan(plan, {
    maxRuns: MAX_SHRINK_RUNS,
    fails: async (candidate) => {
      const { violations } = await runPlan(candidate);
      return violations.some(({ guarantee }) => guarantee === first.guarantee);
    },
    progress: (left, runs) => print(`${left} of ${plan.actions.length} actions left, ${runs} runs`),
  });
  print(`shrunk: ${writeRegression(small, first)}`);
}

await new Command('npm run sim --')
  .description('runs the whole system on simulated time and checks every guarantee')
  .option('--seed <n>', 'seed, or the first seed with --count or --minutes', '1')
  .option('--count <n>', 'number of seeds to run', '1')
  .option('--minutes <n>', 'run seeds for this many minutes')
  .option('--chaos-ms <n>', 'simulated milliseconds of faults', DEFAULT_CHAOS_MS)
  .option('--regression <name>', 'replay a file of test/sim/regressions instead')
  .option('--access-control', 'enable access control, with changing grants')
  .option('--service-definitions', 'add service definitions and drains')
  .option('--agents', 'add agent maintenance and reported checks, except with access control')
  .option(
    '--protection',
    'keep the default protection and reserve shares, with incidents and a restore',
  )
  .option('--crashes', 'add self-registered instances, which lose connections and are killed')
  .option('--trace', 'print every event')
  .option('--shrink', 'shrink a failing plan and save it in test/sim/regressions')
  .action(async (options: Options, command: Command) => {
    const { seed, count, minutes, regression } = options;
    if (regression !== undefined) {
      const saved = readRegressions();
      const one = saved.find(({ name }) => name === regression || name === `${regression}.json`);
      const names = saved.map(({ name }) => name).join(', ');
      if (one === undefined) command.error(`--regression: unknown ${regression}; use ${names}`);
      else await runOne(one.plan, options);
    } else if (minutes === undefined && count === '1') {
      await runOne(drawnFor(Number(seed), options, drawPlan), options);
    } else await runMany(options);
  })
  .parseAsync();
