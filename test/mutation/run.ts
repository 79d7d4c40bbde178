// Mutation testing, run by `npm run suite -- mutants`. Applies each mutant to a copy of the sources
// and verifies that it is detected. A surviving mutant reveals a missing check.
import { repositoryRoot } from '../support/repository-root.ts';
import { usageOrExit } from '../support/usage.ts';
import type { Detector, Outcome, Mutant } from './mutant.ts';
import { Controls, fixedControls, runMutant, type Row, timed } from './run-mutant.ts';
import { parseOptions, type MutationOptions } from './options.ts';
import { changedSince, selectMutants } from './selection.ts';
import { closeWorkspace, openWorkspace, applyMutant, removeMutant } from './workspace.ts';

function triesOf({ schedules, seeds, runs }: MutationOptions, { kind }: Detector): number {
  const tries = { schedules, simulation: seeds, chaos: runs, tests: 1, scenario: 1 } as const;
  return tries[kind];
}

const isGood = ({ mutated, outcome }: Row): boolean =>
  outcome.kind === (mutated ? 'caught' : 'survived');

function describe(outcome: Outcome): string {
  switch (outcome.kind) {
    case 'caught':
      return `caught after ${outcome.after} by ${outcome.by}`;
    case 'survived':
      return `nothing found in ${outcome.after}`;
    case 'spoilt':
      return `inconclusive: ${outcome.reason}`;
  }
}

function print(row: Row, json: boolean): void {
  const good = isGood(row);
  const { name, detector, outcome, seconds } = row;
  const line = `${good ? 'ok  ' : 'FAIL'} ${name}: ${detector}: ${describe(outcome)} (${seconds.toFixed(1)} s)`;
  console.log(json ? JSON.stringify({ good, ...row }) : line);
}

const progress = (text: string): void => console.error(`     ${text}`);

async function main(options: MutationOptions, selected: readonly Mutant[]): Promise<number> {
  const { seed, workers, json = false } = options;
  const workspace = await openWorkspace(repositoryRoot());
  const controls = new Controls(workspace, progress);
  const rows: Row[] = [];
  const report = (row: Row): void => {
    rows.push(row);
    print(row, json);
  };
  const waiting = [...selected];
  const detectors = selected.flatMap((mutant) => mutant.detectors);
  const waitingControls = fixedControls(detectors, { seed, tries: options.schedules });
  const work = async (): Promise<void> => {
    for (let mutant = waiting.shift(); mutant !== undefined; mutant = waiting.shift()) {
      const { name, area, detectors: suites } = mutant;
      const tree = await applyMutant(workspace, mutant);
      let conclusive = true;
      for (const detector of suites) {
        const about = { name: `${area} | ${name}`, detector: detector.kind, mutated: true };
        const row = await timed(about, async () => {
          if (tree.kind === 'problem') return { kind: 'spoilt', reason: tree.reason };
          const limits = {
            seed,
            tries: triesOf(options, detector),
            progress: (text: string) => progress(`${name}: ${text}`),
          };
          return runMutant(detector, tree.directory, limits, controls);
        });
        report(row);
        conclusive &&= row.outcome.kind !== 'spoilt';
      }
      if (conclusive) removeMutant(tree);
    }
    for (const [detector, attempts] of waitingControls) await controls.of(detector, attempts);
  };
  await Promise.all(Array.from({ length: workers }, work));
  for (const row of await controls.rows()) report(row);
  // Keep the directory for inspection if any outcome was inconclusive.
  if (rows.every(({ outcome }) => outcome.kind !== 'spoilt')) closeWorkspace(workspace);
  const failed = rows.filter((row) => !isGood(row)).length;
  console.log(`${rows.length - failed} passed, ${failed} failed`);
  return failed === 0 && rows.length > 0 ? 0 : 1;
}

const options = usageOrExit(parseOptions);
const { changed, list } = options;
const selected = selectMutants(options, changed === undefined ? undefined : changedSince(changed));
if (list === true) {
  for (const { area, name, detectors } of selected) {
    console.log(`${area} | ${name}: ${detectors.map(({ kind }) => kind).join(', ')}`);
  }
} else if (selected.length === 0 && selectMutants(options).length > 0) {
  console.log(`No source file or detector of these mutants has changed since ${changed}.`);
} else process.exitCode = await main(options, selected);
