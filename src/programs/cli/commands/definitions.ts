// `rollcall define`, `failover`, `policy`, `definitions` and `undefine`: manage service definitions.
import type { Command } from 'commander';
import {
  ClientError,
  type RegistryClient,
  updateDefinition,
  type UpdateResult,
} from '../../../client/index.ts';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { printable } from '../../../shared/text/printable.ts';
import type { Definition__Output } from '../../../shared/schema/gen/rollcall/v1/Definition.ts';
import { type CliContext, CommandFailed } from '../context.ts';
import { listPages } from '../list-pages.ts';
import { timeText } from '../history-pages.ts';
import {
  addClientOptions,
  type ClientFlags,
  choiceArg,
  collect,
  durationArg,
  integerArg,
  newRequestId,
  normalizeName,
  normalizeNames,
  withClient,
} from '../options/client-options.ts';
import {
  failoverServices,
  flagUpdate,
  type MemberFlags,
  membersFromFlags,
  type PolicyFlags,
  policyFromFlags,
  updatesFromFile,
  type UserUpdate,
  withUserPath,
} from '../options/definition-input.ts';
import {
  consistencyOption,
  type ReadFlags,
  readOptions,
  withReadClient,
} from '../options/read-options.ts';
import { definitionDetails, definitionTable, qualifiedName } from '../output/definition-text.ts';
import { definitionWarnings, replacedSubsetWarnings } from '../output/definition-warnings.ts';
import { FORCE_HELP } from '../options/force-option.ts';
import { withForceFlag } from '../output/field-names.ts';
import { definitionHealth } from '../service-health.ts';
import { jsonLine } from '../output/json-output.ts';
import { returnWarnings, trafficLines } from '../../../shared/model/routing/split-traffic.ts';
import { POLICY_LIMITS, PROTOCOLS } from '../../../shared/model/routing/call-policy.ts';

export interface WriteFlags extends ClientFlags {
  readonly dryRun?: true;
  readonly force?: true;
}

interface RuleFlags extends WriteFlags {
  readonly off?: true;
  readonly minHealthy?: number;
}

export const addWriteOptions = (command: Command): Command =>
  addClientOptions(
    command
      .option('--dry-run', 'show the result without changing anything')
      .option(
        '--force',
        `${FORCE_HELP}, a running version at 0% gets traffic without being named, or no healthy instance can take a share`,
      ),
    { namespace: true },
  );

export function addDefine(program: Command, context: CliContext): void {
  const command = program
    .command('define')
    .summary('define a service by label selector, or from Kubernetes Service manifests')
    .description(
      'Define the members and ports of a service. Flags and Kubernetes Service manifests change ' +
        'only what they state, and keep the split, failover and call policy. A Definition in a file replaces ' +
        'the whole definition, but keeps the protection unless it states protect. If it has an ' +
        'outdated version, it needs --force.',
    )
    .argument('[name]', 'service name', normalizeName)
    .option('--select <key=value>', 'select instances by metadata; may be repeated', collect)
    .option('--from <service>', 'select only from this service; may be repeated', normalizeNames)
    .option(
      '--port <[name=]port[:target]>',
      'virtual port, and the number or name of the instance port; may be repeated',
      collect,
    )
    .option(
      '-f, --file <file>',
      'YAML or JSON file with Definitions or Service manifests; - reads standard input',
    );
  addWriteOptions(command).action((name: string | undefined, flags: WriteFlags & MemberFlags) =>
    applyUpdates(defineUpdates(name, flags, context), flags, context),
  );
}

function defineUpdates(
  name: string | undefined,
  flags: WriteFlags & MemberFlags,
  context: CliContext,
): readonly UserUpdate[] {
  const { file, namespace = '' } = flags;
  const flag = (['select', 'from', 'port'] as const).find((one) => flags[one] !== undefined);
  if (file !== undefined) {
    if (name === undefined && flag === undefined) {
      const updates = updatesFromFile(file, namespace, context);
      return flags.force ? updates : updates.map((one) => rejectingOutdated(one, context));
    }
    throw new ConfigError(`${name ?? `--${flag}`}: cannot be combined with --file`);
  }
  if (name !== undefined && flag !== undefined) {
    return [flagUpdate(name, namespace, membersFromFlags(flags))];
  }
  throw new ConfigError(
    'specify --file, or a name with --select, --from or --port, for example: rollcall define payment --select app=payment',
  );
}

/** An exported file must not undo a later change, such as a rollback. */
function rejectingOutdated(update: UserUpdate, context: CliContext): UserUpdate {
  const { fileVersion = '0', source } = update;
  if (fileVersion === '0') return update;
  const check: UserUpdate['check'] = async ({ version }, client) => {
    if (version === undefined || String(version) === fileVersion) return;
    const options = { dryRun: true, force: true, newRequestId: () => newRequestId(context) };
    if ((await updateDefinition(client, update, options)).outcome === 'unchanged') return;
    const problem = `--file: ${source}: has version ${fileVersion}, and differs from the stored version ${String(version)}: export it again with rollcall definitions --json, or remove version from the file to replace the stored definition`;
    throw new CommandFailed(printable(problem), EXIT.failed);
  };
  return { ...update, check };
}

export function addFailover(program: Command, context: CliContext): void {
  const command = program
    .command('failover')
    .summary('fail over to other services when too few instances are healthy')
    .description(
      'While a service has too few healthy instances, add those of other services, in the given ' +
        'order. Replaces the previous list.',
    )
    .argument('<name>', 'service name', normalizeName)
    .argument('[services...]', 'failover services in the same namespace', normalizeNames)
    .option(
      '--min-healthy <n>',
      'fail over below this many healthy instances (default: the current value, or 1)',
      integerArg(1, 1000),
    )
    .option('--off', 'remove the failover');
  addWriteOptions(command).action((name: string, services: readonly string[], flags: RuleFlags) => {
    const { off = false, minHealthy, namespace = '' } = flags;
    if (off ? services.length > 0 || minHealthy !== undefined : services.length === 0) {
      throw new ConfigError(
        'specify either failover services or --off, for example: rollcall failover payment payment-west',
      );
    }
    const failover = failoverServices(services, namespace);
    const update = flagUpdate(name, namespace, (stored) => ({
      ...stored,
      failover,
      min_healthy: off ? 0 : (minHealthy ?? stored.min_healthy ?? 0),
    }));
    return applyUpdates([update], flags, context);
  });
}

export function addPolicy(program: Command, context: CliContext): void {
  const command = program
    .command('policy')
    .summary("set a service's protocol, timeout, retries and outlier ejection")
    .description(
      'Set how xDS clients, the SDK and the proxy call a service. Changes only the given ' +
        "settings; 0 restores the client's default.",
    )
    .argument('<name>', 'service name', normalizeName)
    .option(
      '--protocol <name>',
      'protocol of the main port: http (HTTP/1.1), http2, grpc, or auto to unset it',
      choiceArg([...PROTOCOLS, 'auto']),
    )
    .option(
      '--call-timeout-ms <n>',
      'time limit of a call, including retries and streaming',
      durationArg('milliseconds', 0, POLICY_LIMITS.timeout_ms),
    )
    .option(
      '--max-attempts <n>',
      'attempts of a call, including the first; 1 disables retries',
      integerArg(0, POLICY_LIMITS.max_attempts),
    )
    .option(
      '--ejection-failures <n>',
      'stop calling an instance after this many failures',
      integerArg(0, POLICY_LIMITS.ejection_failures),
    )
    .option(
      '--ejection-ms <n>',
      'duration of the first ejection (default: 10s)',
      durationArg('milliseconds', 0, POLICY_LIMITS.ejection_ms),
    )
    .option('--off', 'remove the call policy');
  addWriteOptions(command).action((name: string, flags: WriteFlags & PolicyFlags) => {
    const { namespace = '', ejectionFailures = 0, protocol = '' } = flags;
    if (ejectionFailures === 1 && !protocol.startsWith('http')) {
      context.warn(
        'warning: gRPC clients count every status other than OK, so one ordinary error can eject a healthy instance: use --ejection-failures 2 or more',
      );
    }
    return applyUpdates([flagUpdate(name, namespace, policyFromFlags(flags))], flags, context);
  });
}

export function addUndefine(program: Command, context: CliContext): void {
  const command = program
    .command('undefine')
    .summary(
      "remove a service's definition: its selector, ports, split, failover, policy and protection",
    )
    .argument('<name>', 'service name', normalizeName);
  addWriteOptions(command).action((name: string, flags: WriteFlags) =>
    applyUpdates([flagUpdate(name, flags.namespace ?? '', () => ({}))], flags, context),
  );
}

export function addDefinitions(program: Command, context: CliContext): void {
  const command = program
    .command('definitions')
    .summary('list service definitions, or show one')
    .argument('[name]', 'service name', normalizeName)
    .addOption(consistencyOption());
  addClientOptions(command, { namespace: 'all' }).action(
    (name: string | undefined, flags: ReadFlags) =>
      withReadClient(flags, context, async (client) => {
        const scope = { namespace: flags.namespace ?? '', read: readOptions(flags) };
        if (name !== undefined) {
          if (scope.namespace === '*') throw new ConfigError('-A: cannot be combined with a name');
          const response = await client.definitions.get({ ...scope, name });
          const { definition } = response;
          if (flags.json === true || definition === null) return context.print(jsonLine(response));
          const corrected = await definitionHealth(client, scope.read, context);
          return context.print(definitionDetails(corrected(definition), lastChange(definition)));
        }
        const { pages, last } = await listPages(context, 'definitions', (page_token) =>
          client.definitions.list({ ...scope, page_token }),
        );
        const definitions = pages.flatMap((page) => page.definitions);
        context.print(
          flags.json === true
            ? jsonLine({ ...last, definitions })
            : definitionTable(
                definitions.map(await definitionHealth(client, scope.read, context)),
                scope.namespace === '*',
              ),
        );
      }),
  );
}

function lastChange({ version, status }: Definition__Output): string {
  const author = status?.updated_by ? ` by ${status.updated_by}` : '';
  return `version ${version} of ${timeText(status?.updated_at_ms ?? '0')}${author}`;
}

export async function applyUpdates(
  updates: readonly UserUpdate[],
  flags: WriteFlags,
  context: CliContext,
): Promise<void> {
  const { dryRun = false, force = false } = flags;
  await withClient(flags, context, 'write', async (client) => {
    using progress = context.progress('updating definitions');
    // Definitions are written one at a time, so validate all of them first.
    if (!dryRun && updates.length > 1) {
      for (const [at, update] of updates.entries()) {
        progress.update(`validating ${at + 1} of ${updates.length}`);
        await sendUpdate(client, update, { dryRun: true, force }, context);
      }
    }
    for (const [at, update] of updates.entries()) {
      progress.update(`${at + 1} of ${updates.length}`);
      const result = await sendUpdate(client, update, { dryRun, force }, context);
      context.print(
        flags.json === true ? jsonLine(result.response) : resultText(update, result, dryRun),
      );
      for (const warning of await warningsOf(client, update, result)) {
        context.warn(printable(`rollcall: warning: ${qualifiedName(update)}: ${warning}`));
      }
    }
  });
}

async function sendUpdate(
  client: RegistryClient,
  update: UserUpdate,
  mode: { readonly dryRun: boolean; readonly force: boolean },
  context: CliContext,
): Promise<UpdateResult> {
  try {
    const options = { ...mode, newRequestId: () => newRequestId(context) };
    return await updateDefinition(client, update, options);
  } catch (error) {
    if (!(error instanceof ClientError) || error.unreachable) throw error;
    const { fate, status, reason } = error;
    const field = error.field?.replace(/^definition\./, '');
    const message = withUserPath(withForceFlag(error), update) + permissionHint(error, update);
    throw new ClientError(message, { fate, status, details: { reason, field }, cause: error });
  }
}

/** A selector that names no services needs the permission to read the whole namespace. */
function permissionHint({ permission, resource }: ClientError, { source }: UserUpdate): string {
  if (permission !== 'read' || !resource?.endsWith('/*')) return '';
  const inFile = source === '' ? '' : ', or with selector.services in a Definition';
  return `: limit the selector to services that you may read with rollcall define NAME --from SERVICE${inFile}`;
}

function resultText(
  update: UserUpdate,
  { outcome, response, traffic }: UpdateResult,
  dryRun: boolean,
): string {
  const name = printable(qualifiedName(update));
  if (outcome === 'absent') return `${name}: has no definition`;
  const state = dryRun ? `${outcome} (dry run)` : outcome;
  const details =
    outcome === 'removed' || response.definition === null
      ? `${name}: definition ${state}`
      : definitionDetails(
          response.definition,
          outcome === 'created' ? `definition ${state}` : state,
        );
  return [details, ...trafficLines(traffic).map((line) => `  traffic    ${printable(line)}`)].join(
    '\n',
  );
}

async function warningsOf(
  client: RegistryClient,
  { fileVersion = '0', source }: UserUpdate,
  { outcome, before, traffic, response: { definition, healthy } }: UpdateResult,
): Promise<readonly string[]> {
  const emptied =
    before?.status?.healthy && healthy === 0 ? ['no instance gets its traffic now'] : [];
  if (definition === null || outcome === 'removed') return [...emptied, ...returnWarnings(traffic)];
  const isOutdated =
    outcome === 'updated' && fileVersion !== '0' && fileVersion !== before?.version;
  const losesPolicy = source !== '' && before?.call_policy && !definition.call_policy;
  return [
    ...emptied,
    ...(losesPolicy ? ['the file has no call_policy, and removes the stored one'] : []),
    ...(isOutdated
      ? [`the file has version ${fileVersion}, and replaces version ${before?.version}`]
      : []),
    ...(await definitionWarnings(client, definition)),
    ...replacedSubsetWarnings(before?.split ?? [], definition.split, traffic),
    ...returnWarnings(traffic),
  ];
}
