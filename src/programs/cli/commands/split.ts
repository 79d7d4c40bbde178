// `rollcall split`: divides the traffic of a service by version, and rolls a version back.
import type { Command } from 'commander';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { unquote } from '../../../shared/text/unquote.ts';
import type { CliContext } from '../context.ts';
import { collect, normalizeName } from '../options/client-options.ts';
import { flagUpdate, subsetsOf } from '../options/definition-input.ts';
import { addWriteOptions, applyUpdates, type WriteFlags } from './definitions.ts';
import { rollBack } from './rollback.ts';

interface SplitFlags extends WriteFlags {
  readonly off?: true;
  readonly rollback?: readonly string[];
}

export function addSplit(program: Command, context: CliContext): void {
  const command = program
    .command('split')
    .summary("split a service's traffic by version")
    .description(
      'Give versions of a service a fixed percentage of its traffic, and the other instances the ' +
        'rest. Replaces the previous split, and prints the share of each version before and after.',
    )
    .argument('<name>', 'service name', normalizeName)
    .argument('[version=percent...]', 'a version and its percentage, such as v2=10')
    .option(
      '--rollback <version>',
      'stop the traffic to this version, keep the other subsets, and print the command that undoes that',
      collect,
    )
    .option('--off', 'remove the split, so that all versions get traffic');
  addWriteOptions(command).action((name: string, shares: readonly string[], flags: SplitFlags) => {
    const { namespace = '', off, rollback } = flags;
    if ([shares.length > 0, off, rollback].filter(Boolean).length !== 1) {
      throw new ConfigError(
        'specify either percentages or --off or --rollback, for example: rollcall split payment v2=10',
      );
    }
    if (rollback !== undefined)
      return rollBack({ name, versions: rollback.map(unquote), flags, command }, context);
    const split = subsetsOf(shares);
    const update = flagUpdate(name, namespace, (stored) => ({ ...stored, split }));
    return applyUpdates([update], flags, context);
  });
}
