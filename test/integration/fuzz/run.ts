// npm run suite -- fuzz: runs every fuzz target for the given number of cases. A failure prints its
// replay command.
import { Worker } from 'node:worker_threads';
import { Command, Option } from 'commander';
import { outcomeOf } from '../../support/properties.ts';
import type { Target } from './target.ts';
import { targets } from './targets.ts';
import type { Watched } from './watchdog.ts';

const batchCases = 1000;
/** A slower case is a defect, even on a busy machine. */
const slowMs = 5_000;
const hangMs = 30_000;

interface Options {
  readonly seed: string;
  readonly cases: string;
  readonly minutes?: string;
  readonly target?: readonly string[];
  readonly path?: string;
}

interface Stats {
  cases: number;
  slowestMs: number;
}

const watched: Watched = {
  counter: new Int32Array(new SharedArrayBuffer(4)).fill(-1),
  line: new Uint8Array(new SharedArrayBuffer(512)),
  limitMs: hangMs,
};

const replayLine = (target: Target, seed: number): string =>
  `npm run suite -- fuzz --target ${target.name} --seed ${seed}`;

/** Runs one batch and returns the error message if it fails. */
async function runBatch(
  target: Target,
  batch: { readonly seed: number; readonly numRuns: number; readonly path?: string },
  stats: Stats,
): Promise<string | undefined> {
  const { counter, line } = watched;
  const replay = replayLine(target, batch.seed);
  line.fill(0).set(Buffer.from(replay));
  Atomics.store(counter, 0, 0);
  let beganMs = performance.now();
  const recordDuration = (): void => {
    stats.slowestMs = Math.max(stats.slowestMs, performance.now() - beganMs);
  };
  const details = await outcomeOf(
    target.property(() => {
      if (Atomics.add(counter, 0, 1) > 0) recordDuration();
      beganMs = performance.now();
      stats.cases++;
    }),
    batch,
  );
  recordDuration();
  Atomics.store(counter, 0, -1);
  if (details.failed) {
    const path = details.counterexamplePath ?? '';
    const error = details.errorInstance instanceof Error ? details.errorInstance.stack : '';
    return `${error}\nreplay: ${replay} --path ${path}`;
  }
  if (stats.slowestMs > slowMs) {
    return `a case took ${Math.round(stats.slowestMs)} ms\nreplay: ${replay} --cases ${batch.numRuns}`;
  }
  return undefined;
}

async function runTarget(
  target: Target,
  { cases, limitMs }: { readonly cases: number; readonly limitMs: number },
  seed: number,
): Promise<boolean> {
  const stats: Stats = { cases: 0, slowestMs: 0 };
  const beganMs = performance.now();
  for (let done = 0; done < cases && performance.now() - beganMs < limitMs; done += batchCases) {
    const numRuns = Math.min(batchCases, cases - done);
    const failure = await runBatch(target, { seed: seed + done / batchCases, numRuns }, stats);
    if (failure !== undefined) {
      process.stdout.write(`${target.name}: FAILED after ${stats.cases} cases\n${failure}\n`);
      return false;
    }
    if (process.stdout.isTTY) process.stdout.write(`\r${target.name}: ${stats.cases}/${cases}`);
  }
  const seconds = ((performance.now() - beganMs) / 1000).toFixed(1);
  const slowest = stats.slowestMs.toFixed(0);
  process.stdout.write(
    `${process.stdout.isTTY ? '\r' : ''}${target.name}: ${stats.cases} cases in ${seconds} s, the slowest ${slowest} ms\n`,
  );
  return true;
}

async function fuzz({ seed, cases, minutes, target: only, path }: Options): Promise<void> {
  const chosen = targets.filter(({ name }) => only === undefined || only.includes(name));
  const [first] = chosen;
  const start = Number(seed);
  if (path !== undefined && first !== undefined) {
    const failure = await runBatch(
      first,
      { seed: start, numRuns: 1, path },
      { cases: 0, slowestMs: 0 },
    );
    await first.end?.();
    process.stdout.write(`${failure ?? 'no failure'}\n`);
    process.exitCode = failure === undefined ? 0 : 1;
    return;
  }
  const each = Math.ceil(Number(cases) / chosen.length);
  const extent = minutes === undefined ? `${each} cases` : `${minutes} minutes`;
  process.stdout.write(`${chosen.length} targets, ${extent} each, seed ${start}\n`);
  let failed = 0;
  for (const target of chosen) {
    const limit =
      minutes === undefined
        ? { cases: Math.ceil(each * (target.share ?? 1)), limitMs: Infinity }
        : { cases: Infinity, limitMs: Number(minutes) * 60_000 };
    if (!(await runTarget(target, limit, start))) failed++;
    await target.end?.();
  }
  process.stdout.write(`${chosen.length - failed} passed, ${failed} failed\n`);
  process.exitCode = failed === 0 ? 0 : 1;
}

const help = targets.map(({ name, what }) => `  ${name.padEnd(20)}${what}`).join('\n');
const names = targets.map(({ name }) => name);
const watchdog = new Worker(new URL('./watchdog.js', import.meta.url), { workerData: watched });
try {
  await new Command('npm run suite -- fuzz')
    .description('fuzzes every parser with invalid input')
    .option('--seed <n>', 'initial seed, incremented after each batch of 1000 cases', '1')
    .option('--cases <n>', 'total number of cases across all targets', '110000')
    .option('--minutes <n>', 'run each target for this long, instead of a number of cases')
    .addOption(new Option('--target <names...>', 'only these targets').choices(names))
    .option('--path <path>', 'path of the case to replay; needs --target and --seed')
    .addHelpText('after', `\nTargets:\n${help}`)
    .action(fuzz)
    .parseAsync();
} finally {
  await watchdog.terminate();
}
