// Runs a fault suite from command line to exit code. A long command is split into runs with their
// own seeds and verdicts, so that each history fits into memory.
import { copyFileSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { openContainerTestbed, whyNoContainers } from './environments/container-testbed.ts';
import { runCampaign } from './campaign.ts';
import { type FaultOptions, parseOptions, type Plan, replayLine, type Suite } from './options.ts';
import { type RunResult, linesOf, outcomeOf, injectionsOf, summaryOf, tableOf } from './outcome.ts';
import { ProgressLine } from './progress-line.ts';
import { randomRounds, sequential } from './schedule.ts';
import { writeReport } from './report/write-report.ts';
import { judge } from './verdict/judge.ts';
import { loadHistory } from './verdict/load-history.ts';

const maxRunMinutes = 4;
const maxFaultsPerRun = 12;
const exitCodes = { clean: 0, violation: 1, void: 3, failed: 4, interrupted: 130 } as const;
/** Time to heal the active faults after an interruption. */
const graceMs = 20_000;

/** Splits the command into runs of a few minutes or faults, or one run per fault. */
function plansOf({ suite, each, kinds, minutes, seed }: FaultOptions): readonly Plan[] {
  if (suite.schedule === 'inTurn') {
    return Array.from({ length: Math.ceil(kinds.length / maxFaultsPerRun) }, (_, at) => {
      const own = kinds.slice(at * maxFaultsPerRun, (at + 1) * maxFaultsPerRun);
      return { seed: seed + at, minutes: undefined, kinds: own };
    });
  }
  if (each) return kinds.map((kind) => ({ seed, minutes, kinds: [kind] }));
  const count = Math.ceil(minutes / maxRunMinutes);
  return Array.from({ length: count }, (_, at) => {
    const left = Math.round((minutes - at * maxRunMinutes) * 1000) / 1000;
    return { seed: seed + at, minutes: Math.min(maxRunMinutes, left), kinds };
  });
}

async function runOne(
  options: FaultOptions,
  plan: Plan,
  kills: number | undefined,
  line: ProgressLine,
  signal: AbortSignal,
): Promise<RunResult | undefined> {
  const { seed, minutes, kinds } = plan;
  const directory = directoryOf(options, plan);
  const { nodes, main } = options;
  const length = minutes === undefined ? `${kinds.length} faults in order` : `${minutes} minutes`;
  const only = options.each ? ` of ${kinds.join()}` : '';
  const limit = kills === undefined ? '' : ` or until leader kill ${kills}`;
  line.print(`seed ${seed}: ${nodes} nodes, ${length}${only}${limit}`);
  const run = await runCampaign({
    seed,
    nodes,
    kinds,
    kills,
    schedule: minutes === undefined ? sequential : randomRounds,
    durationMs: (minutes ?? Infinity) * 60_000,
    directory,
    ...(main === undefined ? {} : { main }),
    ...(options.compose ? { open: openContainerTestbed } : {}),
    secure: options.secure,
    grpcServer: options.grpcServer,
    replay: replayLine(options, plan),
    signal,
    log: (text) => line.print(`  ${text}`),
    progress: (now) => line.show(now),
  });
  line.end();
  if (signal.aborted) {
    line.print(`seed ${seed}: interrupted after ${run.faults.length} faults, not judged`);
    if (options.keep === undefined) rmSync(directory, { recursive: true });
    return undefined;
  }
  const loaded = await loadHistory(directory);
  const verdict = judge(loaded);
  const report = await writeReport(directory, loaded, verdict);
  if (options.report !== undefined) {
    mkdirSync(dirname(options.report), { recursive: true });
    copyFileSync(report, options.report);
  }
  const keeps = options.keep !== undefined || verdict.outcome !== 'clean';
  if (!keeps) rmSync(directory, { recursive: true });
  return { run, verdict, kept: keeps ? directory : undefined };
}

function directoryOf({ keep, each }: FaultOptions, { seed, kinds }: Plan): string {
  if (keep === undefined) return mkdtempSync(join(tmpdir(), `rollcall-chaos-${seed}-`));
  const directory = join(keep, each ? kinds.join() : `seed-${seed}`);
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  return directory;
}

/**
 * Runs until the time or kill count is reached, a guarantee is violated, or it is interrupted. With
 * one run per fault, all of them run regardless of earlier results.
 */
async function runAll(
  options: FaultOptions,
  line: ProgressLine,
  signal: AbortSignal,
  judged: RunResult[],
): Promise<void> {
  for (const plan of plansOf(options)) {
    const killed = injectionsOf(judged).get('killLeader') ?? 0;
    const kills = options.kills === undefined ? undefined : options.kills - killed;
    if (signal.aborted || (kills !== undefined && kills <= 0)) break;
    const one = await runOne(options, plan, kills, line, signal);
    if (one === undefined) break;
    judged.push(one);
    for (const text of linesOf(one)) line.print(text);
    if (one.verdict.outcome === 'violation' && !options.each) break;
  }
}

/**
 * Returns the exit code for all runs. A harness failure gives no verdict, unless an earlier run has
 * one.
 */
async function runCommand(
  options: FaultOptions,
  line: ProgressLine,
  signal: AbortSignal,
): Promise<keyof typeof exitCodes> {
  const judged: RunResult[] = [];
  let failure: keyof typeof exitCodes | undefined;
  try {
    await runAll(options, line, signal, judged);
  } catch (error) {
    line.end();
    const reason = error instanceof Error ? (error.stack ?? error.message) : String(error);
    line.print(`FAILED: ${reason}`);
    failure = 'failed';
  }
  if (options.each) for (const row of tableOf(judged)) line.print(row);
  for (const text of summaryOf(judged)) line.print(text);
  const found = outcomeOf(judged);
  const outcome = signal.aborted
    ? 'interrupted'
    : found === 'violation'
      ? found
      : (failure ?? found);
  if (options.json) {
    const runs = judged.map(({ run: { seed, nodes, replay, skipped, faults }, verdict }) => ({
      seed,
      nodes,
      replay,
      skipped,
      faults,
      verdict,
    }));
    process.stdout.write(`${JSON.stringify({ outcome, runs })}\n`);
  }
  return outcome;
}

/** Exits with the code documented in --help. */
export async function runSuite(suite: Suite): Promise<void> {
  const options = await parseOptions(suite, process.argv);
  const noContainers = options.compose ? whyNoContainers() : undefined;
  if (noContainers !== undefined) {
    process.stderr.write(`${noContainers}\n`);
    process.exit(2);
  }
  const line = new ProgressLine(options.json ? process.stderr : process.stdout);
  const signal = healWhenInterrupted(line);
  process.exitCode = exitCodes[await runCommand(options, line, signal)];
}

function healWhenInterrupted(line: ProgressLine): AbortSignal {
  const interrupt = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    // Keep the handler installed: without one, the testbed would exit the process on any signal.
    process.on(signal, () => {
      if (interrupt.signal.aborted) process.exit(exitCodes.interrupted);
      line.print(`${signal}: healing and cleaning up; repeat to exit immediately`);
      interrupt.abort();
      // The testbed cleans up any remaining faults when this process exits.
      setTimeout(() => process.exit(exitCodes.interrupted), graceMs).unref();
    });
  }
  process.on('uncaughtException', (error) => {
    line.end();
    line.print(`FAILED: ${error.stack ?? error.message}`);
    process.exit(interrupt.signal.aborted ? exitCodes.interrupted : exitCodes.failed);
  });
  return interrupt.signal;
}
