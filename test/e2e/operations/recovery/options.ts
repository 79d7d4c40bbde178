// The command line of the recovery suite.
import { Command, Option } from 'commander';
import { parseUsage } from '../../../support/usage.ts';

export const scenarioNames = [
  'all-lost',
  'scheduled-backup',
  'majority-lost',
  'disk-replaced',
  'logs-put-back',
  'interrupted',
  'members',
  'certificates',
] as const;
export type ScenarioName = (typeof scenarioNames)[number];

export interface RecoveryOptions {
  readonly only?: ScenarioName;
  readonly quick?: true;
}

/** @throws CommanderError, see parseUsage. */
export function parseOptions(args: readonly string[]): RecoveryOptions {
  const command = new Command('npm run suite -- recovery')
    .description('runs the runbooks of docs/operations/recovery.md on server processes')
    .addOption(new Option('--only <scenario>', 'run one scenario').choices([...scenarioNames]))
    .addOption(new Option('--quick', 'skip scenarios that take 30 s or more').conflicts('only'))
    .addHelpText('after', '\nExit codes: 0 passed, 1 failed, 2 usage error, 130 interrupted.');
  return parseUsage(command, args).opts<RecoveryOptions>();
}
