// Translates the options that all scenario suites share into those of vitest.
import { Command } from 'commander';
import { integerArg } from '../src/programs/cli/options/client-options.ts';
import type { Scenarios } from './suite-list.ts';
import { parseUsage } from './support/usage.ts';

/** The generators take 32 bits, so larger seeds would collide. */
const MAX_SEED = 2 ** 32 - 1;

export interface VitestOptions {
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly quick: boolean;
}

/** @throws CommanderError, see parseUsage. */
export function parseScenarioOptions(
  name: string,
  { about, variables = '' }: Scenarios,
  given: readonly string[],
): VitestOptions {
  const command = new Command(`npm run suite -- ${name}`)
    .description(about)
    .option('--quick', 'leave out or shorten the long scenarios', false)
    .option('--only <pattern>', 'only the scenarios whose name matches this regular expression')
    .option('--seed <n>', 'the seed (default: TEST_SEED, or 1)', integerArg(0, MAX_SEED))
    .addHelpText('after', variables && `\nVariables: ${variables}`);
  type Flags = { readonly quick: boolean; readonly only?: string; readonly seed?: number };
  const { quick, only, seed } = parseUsage(command, given).opts<Flags>();
  return {
    args: [
      ...(quick ? ['--tagsFilter=!full'] : []),
      ...(only === undefined ? [] : [`--testNamePattern=${only}`]),
    ],
    env: seed === undefined ? {} : { TEST_SEED: String(seed) },
    quick,
  };
}
