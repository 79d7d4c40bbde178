// `rollcall split`: divides the traffic of a service by version, and rolls a version back.
import type { Command } from 'commander';
import { updateDefinition } from '../../../client/index.ts';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import type { Subset } from '../../../shared/schema/gen/rollcall/v1/Subset.ts';
import { printable } from '../../../shared/text/printable.ts';
import { unquote } from '../../../shared/text/unquote.ts';
import { type CliContext, CommandFailed } from '../context.ts';
import { collect, newRequestId, normalizeName } from '../options/client-options.ts';
import { flagUpdate, subsetsOf, type UserUpdate } from '../options/definition-input.ts';
import { qualifiedName } from '../output/definition-text.ts';
import { findInstance } from '../output/definition-warnings.ts';
import { addWriteOptions, applyUpdates, type WriteFlags } from './definitions.ts';
import { rejectMetadataVersions, rollBack } from './rollback.ts';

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
        'rest. Replaces the previous split, except that a running version at 0% stays there until ' +
        'it is named. Prints the share of each version before and after.',
    )
    .argument('<name>', 'service name', normalizeName)
    .argument('[version=percent...]', 'a version and its percentage, such as v2=10')
    .option(
      '--rollback <version>',
      'stop the traffic to this version, keep the other subsets, and print the command that undoes that; needs --force if a newer version would gain traffic',
      collect,
    )
    .option(
      '--off',
      'remove the split, so that all versions get traffic; needs --force while a version at 0% is running',
    );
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
    return applyUpdates(
      [off ? update : keepingStopped(update, split, flags, context)],
      flags,
      context,
    );
  });
}

/** A version at 0% may have been rolled back, so it gets no traffic until a command names it. */
function keepingStopped(
  update: UserUpdate,
  split: readonly Subset[],
  flags: WriteFlags,
  context: CliContext,
): UserUpdate {
  const { namespace, name } = update;
  const named = split.flatMap(({ selector }) => selector?.version ?? []);
  let kept: readonly Subset[] = [];
  const modify: UserUpdate['modify'] = (stored) => ({ ...stored, split: [...kept, ...split] });
  const check: UserUpdate['check'] = async (stored, client) => {
    if (!flags.force) await rejectMetadataVersions(client, { namespace, services: [name] }, named);
    kept = [];
    for (const subset of stored.split ?? []) {
      const version = subset.selector?.version;
      if (subset.percent || !version || named.includes(version)) continue;
      const found = await findInstance(
        client,
        { namespace, services: [name], version },
        () => true,
      );
      if (found !== 'none') kept = [...kept, subset];
    }
    const version = kept[0]?.selector?.version;
    if (version === undefined || flags.force || !stored.status?.healthy) return;
    // The command may be meant to move all traffic to that version.
    const options = { dryRun: true, force: true, newRequestId: () => newRequestId(context) };
    const { response } = await updateDefinition(client, { namespace, name, modify }, options);
    if (response.healthy > 0) return;
    const problem = `no instance would be left for ${qualifiedName(update)}, because ${version} stays at 0% until it is named: add ${version}=100, or use --force`;
    throw new CommandFailed(printable(problem), EXIT.failed);
  };
  return { ...update, modify, check };
}
