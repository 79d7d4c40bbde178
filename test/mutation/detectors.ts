// Runs a suite in a child process against a mutated copy of the sources, and parses the outcome.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { tempDir } from '../support/disposable.ts';
import { repositoryRoot } from '../support/repository-root.ts';
import type { Detector, Limits, Outcome } from './mutant.ts';
import { runChaosDetector } from './chaos-detector.ts';
import { type Finished, parseJson, start } from './process.ts';

const LIMIT_MS = 180_000;
/** Enough for 2000 seeds on a busy machine. */
const SIMULATION_LIMIT_MS = 3_600_000;

export function runDetector(
  detector: Detector,
  directory: string,
  limits: Limits,
): Promise<Outcome> {
  const { seed, tries } = limits;
  switch (detector.kind) {
    case 'schedules':
      return runSchedules(directory, limits);
    case 'tests':
      return runTests(directory, detector.files);
    case 'simulation': {
      const seeds = ['--seed', String(seed), '--seeds', String(tries)];
      const flags = [
        ...(detector.accessControl ? ['access-control'] : []),
        ...(detector.serviceDefinitions ? ['service-definitions'] : []),
      ];
      return simulate(directory, [...seeds, ...flags.map((flag) => `--${flag}`)], limits);
    }
    case 'scenario':
      return simulate(directory, ['--scenario', detector.name], limits);
    case 'chaos':
      return runChaosDetector(detector, directory, limits);
  }
}

/** One output line of simulate.ts. */
type SimulationLine =
  | Exclude<Outcome, { readonly kind: 'spoilt' }>
  | { readonly kind: 'progress'; readonly seeds: number }
  | { readonly kind: 'broken'; readonly reason: string; readonly seed?: number };

async function simulate(
  directory: string,
  args: readonly string[],
  { progress }: Limits,
): Promise<Outcome> {
  let last: SimulationLine | undefined;
  const runner = join('build/test/mutation/simulate.js');
  const finished = await start(process.execPath, [runner, ...args], {
    cwd: directory,
    limitMs: SIMULATION_LIMIT_MS,
    onLine: (line) => {
      last = (parseJson(line) as SimulationLine | undefined) ?? last;
      if (last?.kind === 'progress') progress(`${last.seeds} seeds`);
    },
  });
  if (last === undefined || last.kind === 'progress') return inconclusive(finished);
  return last.kind === 'broken' ? { ...last, kind: 'spoilt' } : last;
}

interface ScheduleReport {
  readonly schedules: number;
  readonly check?: string;
  readonly message?: string;
}

async function runSchedules(directory: string, { seed, tries }: Limits): Promise<Outcome> {
  const runner = join('build/test/unit/core/raft/schedules/run.js');
  const args = [runner, '--json', '--count', String(tries), '--seed', String(seed)];
  const options = { cwd: directory, limitMs: LIMIT_MS };
  const finished = await start(process.execPath, args, options);
  const report = parseJson(finished.stdout) as ScheduleReport | undefined;
  if (report === undefined) return inconclusive(finished);
  const after = `${report.schedules} schedules, seed ${seed}`;
  if (report.check === undefined) return { kind: 'survived', after };
  if (report.check === 'error') return { kind: 'spoilt', reason: report.message ?? 'an error' };
  return { kind: 'caught', by: report.check, after };
}

interface TestReport {
  readonly numTotalTests: number;
  readonly testResults: readonly {
    readonly message: string;
    readonly assertionResults: readonly { readonly status: string; readonly fullName: string }[];
  }[];
}

async function runTests(directory: string, files: readonly string[]): Promise<Outcome> {
  const vitest = join(repositoryRoot(), 'node_modules', 'vitest', 'vitest.mjs');
  using temp = tempDir('mutant-report');
  const reportFile = join(temp.path, 'report.json');
  const reporter = ['--reporter', 'json', '--outputFile', reportFile];
  const paths = files.map((file) => join('test', file));
  const args = [vitest, 'run', '--root', directory, ...reporter, ...paths];
  const finished = await start(process.execPath, args, { cwd: directory, limitMs: LIMIT_MS });
  let report: TestReport;
  try {
    report = JSON.parse(readFileSync(reportFile, 'utf8')) as TestReport;
  } catch {
    return inconclusive(finished);
  }
  const after = `${report.numTotalTests} tests of ${files.join(', ')}`;
  const failed = report.testResults
    .flatMap(({ assertionResults }) => assertionResults)
    .filter(({ status }) => status === 'failed');
  const first = failed[0];
  if (first) {
    const more = failed.length > 1 ? ` and ${failed.length - 1} more` : '';
    return { kind: 'caught', by: `the test "${first.fullName}"${more}`, after };
  }
  // A file that fails to load has no failed tests and is inconclusive.
  const broken = report.testResults.find(({ message }) => message !== '');
  if (broken || report.numTotalTests === 0 || finished.code !== 0) {
    return {
      kind: 'spoilt',
      reason: broken?.message ?? `no test ran (exit ${finished.code})`,
    };
  }
  return { kind: 'survived', after };
}

function inconclusive({ code, stdout, stderr }: Finished): Outcome {
  return { kind: 'spoilt', reason: `exit ${code}: ${(stderr || stdout).trim()}` };
}
