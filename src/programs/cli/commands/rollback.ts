// `rollcall split --rollback`: stops the traffic to a version. "--rollback v1" is easily meant as "to
// v1", so it looks at the effect first, and prints the way back.
import type { Command } from 'commander';
import { type RegistryClient, updateDefinition, type UpdateResult } from '../../../client/index.ts';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { printable } from '../../../shared/text/printable.ts';
import { shareText } from '../../../shared/model/routing/split-traffic.ts';
import type { Subset } from '../../../shared/schema/gen/rollcall/v1/Subset.ts';
import { type CliContext, CommandFailed } from '../context.ts';
import { newRequestId } from '../options/client-options.ts';
import { flagUpdate, type UserUpdate } from '../options/definition-input.ts';
import { qualifiedName } from '../output/definition-text.ts';
import {
  findByMetadataVersion,
  findInstance,
  similarVersionHint,
} from '../output/definition-warnings.ts';
import { onlyVersionOf, splitCommand } from '../output/split-command.ts';
import { isOlderVersion } from '../version-order.ts';
import { applyUpdates, type WriteFlags } from './definitions.ts';

interface Rollback {
  readonly name: string;
  /** The versions to stop. */
  readonly versions: readonly string[];
  readonly flags: WriteFlags;
  readonly command: Command;
}

interface Service {
  readonly namespace: string;
  readonly services: string[];
}

const serviceOf = ({ name, flags }: Rollback): Service => ({
  namespace: flags.namespace ?? '',
  services: [name],
});

const labelOf = ({ name, flags }: Rollback): string =>
  qualifiedName({ namespace: flags.namespace ?? '', name });

export async function rollBack(rollback: Rollback, context: CliContext): Promise<void> {
  const { name, versions, flags, command } = rollback;
  if (versions.includes(''))
    throw new ConfigError('--rollback: is empty: name a version, such as v2');
  const update = flagUpdate(name, flags.namespace ?? '', (stored) => ({
    ...stored,
    split: versions.reduce(withoutTraffic, stored.split ?? []),
  }));
  let undo = '';
  const check: UserUpdate['check'] = async (stored, client) => {
    if (!flags.force) await rejectMetadataVersions(client, serviceOf(rollback), versions);
    await checkVersions(rollback, stored.split ?? [], client);
    const options = { dryRun: true, force: true, newRequestId: () => newRequestId(context) };
    const preview = await updateDefinition(client, update, options);
    await warnOfEmptyService(rollback, preview, client, context);
    if (!flags.force) await checkDirection(rollback, preview, client);
    const isChanged =
      JSON.stringify(stored.split) !== JSON.stringify(preview.response.definition?.split);
    undo = isChanged ? splitCommand({ ...stored, name }, command, context, versions) : '';
  };
  await applyUpdates([{ ...update, check }], flags, context);
  if (undo === '' || flags.dryRun) return;
  const line = printable(`To undo this rollback, run: ${undo}`);
  if (flags.json) context.warn(line);
  else context.print(line);
}

/** An instance with the version only in its metadata, as from Consul, would escape the split. */
export async function rejectMetadataVersions(
  client: RegistryClient,
  service: Service,
  versions: readonly string[],
): Promise<void> {
  for (const version of versions) {
    const found = await findByMetadataVersion(client, service, version);
    if (typeof found === 'string') continue;
    const problem = `${found.instance_id} has ${version} only as metadata.version, which this split would not match, so nothing was changed: register it with the field version, or use rollcall define --file with split: [{selector: {metadata: {version: ${version}}}, percent: N}], or add --force`;
    throw new CommandFailed(printable(problem), EXIT.failed);
  }
}

async function checkVersions(
  rollback: Rollback,
  split: readonly Subset[],
  client: RegistryClient,
): Promise<void> {
  for (const version of rollback.versions) {
    const isInSplit = split.some((subset) => isVersion(subset, version));
    await requireVersion(client, serviceOf(rollback), version, isInSplit);
    const canary = split.find(({ selector, percent }) => percent && selector?.version)?.selector
      ?.version;
    if (isInSplit || !canary || rollback.flags.force) continue;
    const problem = `--rollback: names the version to stop, and stopping ${version} would raise the share of ${canary}: use --rollback ${canary}, or add --force`;
    throw new CommandFailed(printable(problem), EXIT.failed);
  }
}

/** After a mistyped rollback, its correction would stop the only version that has traffic. */
async function warnOfEmptyService(
  rollback: Rollback,
  { response: { definition, healthy } }: UpdateResult,
  client: RegistryClient,
  context: CliContext,
): Promise<void> {
  if (definition === null || healthy > 0) return;
  const stopped = definition.split.filter(({ percent }) => percent === 0);
  for (const subset of stopped) {
    const version = onlyVersionOf(subset);
    if (version === undefined || rollback.versions.includes(version)) continue;
    if ((await findInstance(client, { ...serviceOf(rollback), version }, () => true)) === 'none')
      continue;
    const split = stopped.map((one) => (one === subset ? { ...one, percent: 100 } : one));
    const restore = splitCommand({ ...definition, split }, rollback.command, context);
    const warning = `this leaves no instance, because ${version} has 0%. To give ${version} all traffic, run: ${restore}`;
    return context.warn(printable(`rollcall: warning: ${labelOf(rollback)}: ${warning}`));
  }
}

async function checkDirection(
  rollback: Rollback,
  { traffic }: UpdateResult,
  client: RegistryClient,
): Promise<void> {
  const gains = traffic.filter(({ version, before, after }) => version !== '' && after > before);
  for (const { version: gaining, before, after } of gains) {
    for (const stopped of rollback.versions) {
      if (!(await isOlderVersion(client, serviceOf(rollback), stopped, gaining))) continue;
      const problem = `--rollback: names the version to stop, and stopping ${stopped} would raise the newer ${gaining} from ${shareText(before)} to ${shareText(after)}: use --rollback ${gaining}, or add --force`;
      throw new CommandFailed(printable(problem), EXIT.failed);
    }
  }
}

const isVersion = (subset: Subset, version: string): boolean => onlyVersionOf(subset) === version;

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
  service: Service,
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
