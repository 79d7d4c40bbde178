// `rollcall split`: divides the traffic of a service by version, and rolls a version back.
import type { Command } from 'commander';
import type { DefinitionUpdate, RegistryClient } from '../../../client/index.ts';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { printable } from '../../../shared/lib/printable.ts';
import { unquote } from '../../../shared/lib/unquote.ts';
import type { Subset } from '../../../shared/schema/gen/rollcall/v1/Subset.ts';
import { type CliContext, CommandFailed } from '../context.ts';
import { collect, normalizeName } from '../options/client-options.ts';
import { flagUpdate, subsetsOf } from '../options/definition-input.ts';
import { findInstance, similarVersionHint } from '../output/definition-warnings.ts';
import { addWriteOptions, applyUpdates, type WriteFlags } from './definitions.ts';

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
      'stop the traffic to this version, and keep the other subsets',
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
    if (rollback !== undefined) return rollBack(name, rollback.map(unquote), flags, context);
    const split = subsetsOf(shares);
    const update = flagUpdate(name, namespace, (stored) => ({ ...stored, split }));
    return applyUpdates([update], flags, context);
  });
}

function rollBack(
  name: string,
  versions: readonly string[],
  flags: SplitFlags,
  context: CliContext,
): Promise<void> {
  const { namespace = '' } = flags;
  if (versions.includes(''))
    throw new ConfigError('--rollback: is empty: name a version, such as v2');
  const update = flagUpdate(name, namespace, (stored) => ({
    ...stored,
    split: versions.reduce(withoutTraffic, stored.split ?? []),
  }));
  const check: DefinitionUpdate['check'] = async ({ split = [] }, client) => {
    for (const version of versions) {
      const isInSplit = split.some((subset) => isVersion(subset, version));
      await requireVersion(client, { namespace, services: [name] }, version, isInSplit);
      // "--rollback v1" may have been meant as "to v1", and would give the canary all traffic.
      const canary = split.find(({ selector, percent }) => percent && selector?.version)?.selector
        ?.version;
      if (isInSplit || !canary || flags.force) continue;
      const problem = `--rollback: names the version to stop, and stopping ${version} would raise the share of ${canary}: use --rollback ${canary}, or add --force`;
      throw new CommandFailed(printable(problem), EXIT.failed);
    }
  };
  return applyUpdates([{ ...update, check }], flags, context);
}

/** Whether the version is the subset's only condition. */
function isVersion({ selector }: Subset, wanted: string): boolean {
  const { version, zone, region, tags = [], metadata = {} } = selector ?? {};
  return version === wanted && !zone && !region && tags.length + Object.keys(metadata).length === 0;
}

/** The version comes first, because an instance belongs to the first subset that it matches. */
function withoutTraffic(split: readonly Subset[], version: string): Subset[] {
  const others = split.filter((subset) => !isVersion(subset, version));
  const [largest] = others.toSorted((one, other) => (other.percent ?? 0) - (one.percent ?? 0));
  // A split that took all traffic still does, so that instances on standby stay there.
  const freed = totalOf(split) === 100 ? 100 - totalOf(others) : 0;
  return [
    { selector: { version }, percent: 0 },
    ...others.map((one) =>
      one === largest && one.percent ? { ...one, percent: one.percent + freed } : one,
    ),
  ];
}

const totalOf = (split: readonly Subset[]): number =>
  split.reduce((sum, { percent = 0 }) => sum + percent, 0);

/** A mistyped version must not look like a completed rollback. */
async function requireVersion(
  client: RegistryClient,
  service: { readonly namespace: string; readonly services: string[] },
  version: string,
  isInSplit: boolean,
): Promise<void> {
  const found = await findInstance(client, { ...service, version }, () => true);
  if (found !== 'none') return;
  const hint = await similarVersionHint(client, service, version);
  if (isInSplit && hint === '') return;
  const isEmpty = (await findInstance(client, service, () => true)) === 'none';
  const problem = `--rollback: ${service.services.join()} has no ${isEmpty ? 'instances' : `version ${version}`}, so nothing was changed${hint}`;
  throw new CommandFailed(printable(problem), EXIT.failed);
}
