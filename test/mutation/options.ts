// Command-line options of `npm run suite -- mutants`.
import { Command, Option } from 'commander';
import { integerArg } from '../../src/programs/cli/options/client-options.ts';
import { parseUsage } from '../support/usage.ts';
import { groups } from './catalogue.ts';
import { type Detector, detectorKinds } from './mutant.ts';

export interface MutationOptions {
  readonly only?: readonly string[];
  readonly group?: string;
  readonly changed?: string;
  readonly detector?: readonly Detector['kind'][];
  readonly schedules: number;
  readonly seeds: number;
  readonly runs: number;
  readonly seed: number;
  readonly workers: number;
  readonly json?: true;
  readonly list?: true;
}

const count = integerArg(1, 1_000_000);

/** @throws CommanderError, see parseUsage. */
export function parseOptions(args: readonly string[]): MutationOptions {
  const command = new Command('npm run suite -- mutants')
    .description('applies each mutant to a copy of the sources and verifies that it is detected')
    .option('--only <texts...>', 'mutants whose name or area contains one of these')
    .addOption(new Option('--group <name>', 'a group of areas').choices(Object.keys(groups)))
    .option('--changed <commit>', 'mutants whose source file or detector has changed since then')
    .addOption(new Option('--detector <kinds...>', 'only these').choices([...detectorKinds]))
    .option('--schedules <n>', 'maximum Raft schedules per mutant', count, 6000)
    .option('--seeds <n>', 'maximum simulator seeds per mutant', count, 2000)
    .option('--runs <n>', 'maximum chaos runs per mutant; needs Linux and root', count, 3)
    .option('--seed <n>', 'first seed', integerArg(0, 2 ** 32 - 1), 1)
    .option('--workers <n>', 'mutants tested in parallel', count, 1)
    .option('--json', 'print a JSON line for each mutant and detector')
    .option('--list', 'list the mutants and their detectors')
    .addHelpText('after', '\nExit codes: 0 all were caught, 1 some were not, 2 wrong usage.')
    .allowExcessArguments(false);
  return parseUsage(command, args).opts<MutationOptions>();
}
