// The command line of the damage matrix.
import { Command, Option } from 'commander';
import { integerArg } from '../../../../src/programs/cli/options/client-options.ts';
import { parseUsage } from '../../../support/usage.ts';
import { type Cell, cellsOf, type CellFilter, quickCells, roles } from './cells.ts';
import { damageKinds } from './damages.ts';
import { type LogKind, logKinds } from './fixture.ts';
import { fileClasses } from './file-classes.ts';

export interface DamageOptions {
  readonly cells: readonly Cell[];
  readonly seed: number;
  readonly timeoutMs: number;
  readonly json: boolean;
}

interface Parsed extends CellFilter {
  readonly log?: readonly LogKind[];
  readonly quick?: true;
  readonly seed: number;
  readonly patience: number;
  readonly json?: true;
}

/** The generator takes 32 bits, so larger seeds would collide. */
const maxSeed = 2 ** 32 - 1;

const listOption = (flags: string, help: string, choices: readonly string[]): Option =>
  new Option(`${flags} <names...>`, help).choices(choices);

const exitCodes = `
Exit codes: 0 passed, 1 failed, 2 usage error, 3 inconclusive (no damage was applicable), 4 the harness itself failed, or no cluster came up, 130 interrupted.`;

/** @throws CommanderError, see parseUsage. */
export function parseOptions(args: readonly string[]): DamageOptions {
  const command = new Command('npm run suite -- damage')
    .description(
      'corrupts each file of a node in each way, and checks the outcome against the guarantees',
    )
    .option(
      '--quick',
      `${quickCells.length} cells: every kind of file and every damage at least once`,
    )
    .addOption(listOption('--only', 'files of these kinds', fileClasses))
    .addOption(listOption('--damage', 'these damages', damageKinds))
    .addOption(
      listOption('--role', 'role of the node (away: a follower, with a second node down)', roles),
    )
    .addOption(listOption('--log', 'uncompacted or compacted logs', logKinds))
    .option('--seed <n>', 'selects the node and the file offset', integerArg(0, maxSeed), 1)
    .option('--patience <seconds>', 'timeout for each wait', integerArg(1, 3600), 90)
    .option('--json', 'print only the outcomes, as JSON')
    .addHelpText('after', exitCodes)
    .allowExcessArguments(false);
  const {
    quick,
    log: logs,
    seed,
    patience,
    json,
    ...filter
  } = parseUsage(command, args).opts<Parsed>();
  const cells = cellsOf({ ...filter, logs }, quick === true ? quickCells : undefined);
  if (cells.length === 0) command.error('error: there is no such cell');
  return {
    cells,
    seed,
    timeoutMs: patience * 1000,
    json: json === true,
  };
}
