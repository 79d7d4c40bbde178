// The traffic suite judges the requests of real callers (G24 to G26), not the registry's history. Its
// rounds replace a service during faults of the registry. Its incidents are operational mishaps on
// a production cluster, with every kind of caller.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { Command, InvalidArgumentError, Option } from 'commander';
import { integerArg } from '../../../../../src/programs/cli/options/client-options.ts';
import { seededRandom } from '../../../../../src/shared/lib/random.ts';
import { print } from '../../../../support/print.ts';
import { repositoryRoot } from '../../../../support/repository-root.ts';
import { parseUsage, usageOrExit } from '../../../../support/usage.ts';
import { Builds } from '../../../operations/upgrade/builds.ts';
import { FAULT_NAMES, type FaultName } from './faults.ts';
import { INCIDENT_NAMES, type IncidentName } from './incidents/catalog.ts';
import { installCallers } from './incidents/installation.ts';
import { CALLER_KINDS, hasPassed, isWorseProtected, tableOf } from './incidents/results.ts';
import { runIncidents, whyNoIncidents } from './incidents/seed.ts';
import type { SeedOptions } from './rounds.ts';
import { combine, summaryOf, type Verdict } from './verdict.ts';

const COMMAND = 'npm run suite -- traffic';
const QUICK: readonly FaultName[] = ['isolateFollower', 'removeMember'];
const QUICK_INCIDENTS: readonly IncidentName[] = [
  'node-frozen',
  'split-to-zero',
  'checks-fail-everywhere',
];

interface Options {
  readonly only?: RegExp;
  readonly quick?: boolean;
  readonly faults?: readonly FaultName[];
  readonly rounds: number;
  readonly seed: number;
  readonly seeds: number;
  readonly parallel: number;
  readonly commit?: string;
  readonly main?: string;
}

function patternArg(text: string): RegExp {
  const pattern = new RegExp(text);
  if (INCIDENT_NAMES.some((name) => pattern.test(name))) return pattern;
  throw new InvalidArgumentError(`The incidents are ${INCIDENT_NAMES.join(', ')}.`);
}

const parseOptions = (args: readonly string[]): Options =>
  parseUsage(
    new Command(COMMAND)
      .description('rounds of faults, and then incidents; no request of a caller may fail')
      .option('--quick', [...QUICK, ...QUICK_INCIDENTS].join(', '))
      .option('--only <pattern>', 'only the incidents that match; . selects all', patternArg)
      .addOption(
        new Option('--faults <names...>', 'only these faults, in order').choices(FAULT_NAMES),
      )
      .option('--rounds <n>', 'faults per seed', integerArg(1, FAULT_NAMES.length), 5)
      .option('--seed <n>', 'the first seed', integerArg(0, Number.MAX_SAFE_INTEGER), 1)
      .option('--seeds <n>', 'the number of consecutive seeds', integerArg(1, 1000), 1)
      .option('--parallel <n>', 'how many seeds run at once', integerArg(1, 32), 1)
      .option('--commit <name>', 'build this commit, and test its servers and clients')
      .option('--main <file>', 'the same for the dist/cli/main.js of an existing build')
      .addHelpText('after', `\nIncidents: ${INCIDENT_NAMES.join(', ')}.`)
      .addHelpText('after', '\nExit codes: 0 passed, 1 violation, 2 usage error, 4 no verdict.'),
    args,
  ).opts();

const options = usageOrExit(parseOptions);

/** Consecutive seeds take consecutive parts of shuffled lists, so a few seeds cover all faults. */
function faultsOf(seed: number): readonly FaultName[] {
  const { faults, quick, rounds } = options;
  if (faults !== undefined || quick) return faults ?? QUICK;
  return Array.from({ length: rounds }, (_, round) => seed * rounds + round).flatMap((position) => {
    const random = seededRandom(Math.floor(position / FAULT_NAMES.length));
    const shuffled = FAULT_NAMES.map((name) => ({ name, rank: random.next() })).toSorted(
      (one, other) => one.rank - other.rank,
    );
    return shuffled[position % shuffled.length]?.name ?? [];
  });
}

/** Resolves with undefined if the harness failed. */
async function forkSeed(seed: number, main: string): Promise<Verdict | undefined> {
  const directory = mkdtempSync(join(tmpdir(), `rollcall-traffic-${seed}-`));
  const settings: SeedOptions = { seed, faults: faultsOf(seed), main, directory };
  const child = fork(new URL('./programs/seed.js', import.meta.url), [JSON.stringify(settings)]);
  let verdict: Verdict | undefined;
  child.once('message', (message: Verdict) => {
    verdict = message;
  });
  await once(child, 'close');
  const log = (line: string): void => print(`seed ${seed}: ${line}`);
  log(verdict === undefined ? 'FAILED without a verdict' : summaryOf(verdict));
  for (const one of verdict?.violations ?? []) log(`FAILED ${one.guarantee}: ${one.evidence}`);
  if (verdict?.violations.length === 0) rmSync(directory, { recursive: true });
  else {
    log(`the logs and calls are in ${directory}`);
    log(`replay: ${COMMAND} --seed ${seed} --faults ${settings.faults.join(' ')}`);
  }
  return verdict;
}

function mainOf(builds: Builds): string {
  const { commit, main = join(repositoryRoot(), 'dist/cli/main.js') } = options;
  return commit === undefined ? resolve(main) : builds.mainOf(commit);
}

/** Runs `--parallel` seeds at a time. */
async function forEachSeed<T>(run: (seed: number) => Promise<T>): Promise<readonly T[]> {
  const results: T[] = [];
  const seeds = Array.from(
    { length: options.seeds },
    (_, offset) => options.seed + offset,
  ).values();
  const work = async (): Promise<void> => {
    for (const seed of seeds) results.push(await run(seed));
  };
  await Promise.all(Array.from({ length: options.parallel }, work));
  return results;
}

async function reportRounds(main: string): Promise<void> {
  const results = await forEachSeed((seed) => forkSeed(seed, main));
  const total = combine(results.filter((verdict) => verdict !== undefined));
  const passed = results.filter((verdict) => verdict?.violations.length === 0).length;
  print(`traffic: ${passed} of ${results.length} seeds passed; ${summaryOf(total)}`);
  if (total.violations.length > 0) process.exitCode = 1;
  else if (passed < results.length) process.exitCode = 4;
}

async function reportIncidents(main: string): Promise<void> {
  const { only, quick: isQuick = false } = options;
  const usual = isQuick ? QUICK_INCIDENTS : INCIDENT_NAMES;
  const names = only === undefined ? usual : INCIDENT_NAMES.filter((name) => only.test(name));
  if (names.length === 0) return;
  const kinds = CALLER_KINDS.filter((kind) => !isQuick || kind !== 'Unbound');
  const reason = whyNoIncidents(kinds);
  if (reason !== undefined) return print(`skipped: the incidents, as ${reason}`);
  const settings = { names, isQuick, kinds, main, commands: await installCallers(main) };
  const results = (await forEachSeed((seed) => runIncidents({ ...settings, seed }))).flat();
  print(`\nFailed requests/wrong responses/all requests:\n\n${tableOf(names, results)}\n`);
  print(`traffic: ${results.filter(hasPassed).length} of ${results.length} incidents passed`);
  const worse = names.filter((name) => isWorseProtected(name, results));
  for (const name of worse) print(`traffic: FAILED: ${name} is worse with protection`);
  if (!results.every(hasPassed) || worse.length > 0) process.exitCode = 1;
}

const builds = new Builds();
try {
  const { faults, only } = options;
  const main = mainOf(builds);
  if (faults !== undefined || only === undefined) await reportRounds(main);
  if (only !== undefined || faults === undefined) await reportIncidents(main);
} finally {
  builds.remove();
}
