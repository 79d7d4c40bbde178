// Options that define instances, shared by all commands that register them.
import { type Command, InvalidArgumentError, Option } from 'commander';
import type { InstanceSpec } from '../../../client/index.ts';
import { ConfigError } from '../../../shared/config/config-error.ts';
import {
  MAX_RESTART_TIMEOUT_MS,
  withRestartTimeout,
} from '../../../shared/model/lifecycle/restart-timeout.ts';
import { NO_TRAFFIC_ADVICE } from '../../../shared/model/routing/zero-weight.ts';
import { addCheckOptions } from './check-options.ts';
import {
  choiceArg,
  type ClientFlags,
  normalizeName,
  collect,
  durationArg,
  integerArg,
  waitArg,
} from './client-options.ts';
import type { CliContext } from '../context.ts';
import {
  type IdSource,
  type InstanceFlags,
  instanceFromFlags,
  instancesFromFile,
} from './instance-input.ts';
import { camelCase } from '../../../shared/text/camel-case.ts';
import { CHECK_FIELDS } from '../../../shared/model/instance/check-fields.ts';
import { INSTANCE_FIELDS, TEXT_FIELDS } from '../../../shared/model/instance/instance-fields.ts';

/** Instances are described either by flags or by --file. */
export interface InstanceSourceFlags extends InstanceFlags {
  readonly file?: string;
  readonly restartTimeout?: number;
}

const STATUSES = ['starting', 'healthy', 'draining'] as const;

function parseWeight(text: string): number {
  if (text.trim() !== '0') return integerArg(1, 65_535)(text);
  throw new InvalidArgumentError(`It must be a whole number, 1 to 65535; ${NO_TRAFFIC_ADVICE}.`);
}

export function addInstanceOptions(command: Command, hostHelp: string): Command {
  command
    .option('--service <name>', 'service name', normalizeName)
    .option('--host <host>', hostHelp)
    .option('--port <n>', 'port of the instance', integerArg(1, 65_535))
    .option(
      '--id <id>',
      'instance id (default: SERVICE-HOST-PORT- and 8 hex digits)',
      normalizeName,
    )
    .addOption(
      new Option('--status <status>', 'initial status (default: healthy)')
        .choices(STATUSES)
        .argParser(choiceArg(STATUSES)),
    )
    .option('--tag <tag>', 'tag; may be repeated', collect)
    .option('--meta <key=value>', 'metadata entry; may be repeated', collect)
    .option(
      '--named-port <name=port>',
      'additional named port, such as admin=9000; may be repeated',
      collect,
    );
  for (const { name, flag, help } of TEXT_FIELDS) command.option(`${flag} <${name}>`, help);
  command
    .option('--weight <n>', 'load balancing weight (default: 100)', parseWeight)
    .option(
      '--ttl-ms <n>',
      'time to live without a heartbeat (default: 30000; none for register --check without --keep)',
      durationArg('milliseconds', 1, 86_400_000),
    )
    .option(
      '--restart-timeout <time>',
      'if this is the last instance when it stops, the proxy and the client libraries hold requests up to this long for its successor; with 0, they fail at once (default: 30s)',
      waitArg(MAX_RESTART_TIMEOUT_MS),
    );
  return addCheckOptions(command)
    .option(
      '--deregister-after-ms <n>',
      'remove the instance after a check has failed for this long (default: never)',
      durationArg('milliseconds', 1, 2 ** 32 - 1),
    )
    .option(
      '-f, --file <file>',
      'JSON or YAML file with one instance or a list; - reads standard input',
    );
}

export function readInstances(
  flags: InstanceSourceFlags & Pick<ClientFlags, 'namespace'>,
  context: CliContext,
  idOf?: IdSource,
): readonly InstanceSpec[] {
  const withTimeout = (one: InstanceSpec) => withRestartTimeout(one, flags.restartTimeout);
  if (flags.file === undefined)
    return [withTimeout(instanceFromFlags(flags, flags.namespace, context, idOf))];
  const conflict = [
    ...INSTANCE_FIELDS.map(({ flag }) => flag),
    ...CHECK_FIELDS.map(({ flag }) => flag?.[0]),
  ].find((flag) => flag && flag !== '--namespace' && camelCase(flag) in flags);
  if (conflict !== undefined) {
    throw new ConfigError(
      `${conflict}: cannot be combined with --file, which defines the whole instance`,
    );
  }
  return instancesFromFile(flags.file, flags.namespace, context, idOf).map(withTimeout);
}
