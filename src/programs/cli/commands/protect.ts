// `rollcall protect`: shows and changes the protection of services.
import type { Command } from 'commander';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { printable } from '../../../shared/text/printable.ts';
import { LAST_RESORT_LIMITS } from '../../../shared/model/health/protection.ts';
import type { CliContext } from '../context.ts';
import {
  addClientOptions,
  type ClientFlags,
  durationArg,
  normalizeName,
  withClient,
} from '../options/client-options.ts';
import { flagUpdate } from '../options/definition-input.ts';
import { qualifiedName } from '../output/definition-text.ts';
import { jsonLine } from '../output/json-output.ts';
import { defaultText, protectionReport } from '../output/protection-report.ts';
import { applyUpdates } from './definitions.ts';

interface ProtectFlags extends ClientFlags {
  readonly all?: true;
  readonly off?: true;
  readonly default?: true;
  readonly lastResortMs?: number;
  readonly endLastResort?: true;
}

export function addProtect(program: Command, context: CliContext): void {
  const command = program
    .command('protect')
    .summary('keep the last instances of a service in use when all of them fail')
    .description(
      'Services are protected unless --off exempts one, or all with --all. If all instances of a ' +
        'protected service miss heartbeats or fail checks together, they stay in use as a last ' +
        'resort, and a command that would leave it without ' +
        "traffic needs --force. Without arguments, show the cluster's default and the last resorts.",
    )
    .argument('[name]', 'service name', normalizeName)
    .option('--all', "change the cluster's default, for services without a setting of their own")
    .option('--off', 'turn protection off')
    .option('--default', "remove the service's own setting, so that the cluster's default applies")
    .option(
      '--last-resort-ms <n>',
      "how long a last resort lasts (default: the current value, or the cluster's 15m)",
      durationArg('milliseconds', LAST_RESORT_LIMITS.minMs, LAST_RESORT_LIMITS.maxMs),
    )
    .option('--end-last-resort', "take the service's failed instances out of rotation now");
  addClientOptions(command, { namespace: true }).action(
    (name: string | undefined, flags: ProtectFlags) => {
      checkFlags(name, flags);
      if (name === undefined) return flags.all ? setDefault(flags, context) : show(flags, context);
      return (flags.endLastResort ? endLastResort : protect)(name, flags, context);
    },
  );
}

function checkFlags(name: string | undefined, flags: ProtectFlags): void {
  const [action, other] = [
    flags.off && '--off',
    flags.default && '--default',
    flags.endLastResort && '--end-last-resort',
    flags.lastResortMs && '--last-resort-ms',
  ].filter((flag) => typeof flag === 'string');
  if (other !== undefined) throw new ConfigError(`${other}: cannot be combined with ${action}`);
  if (flags.all && name !== undefined)
    throw new ConfigError(`${name}: cannot be combined with --all`);
  if (flags.all && flags.namespace)
    throw new ConfigError('--namespace: cannot be combined with --all, which covers the cluster');
  if (name !== undefined || action === undefined) return;
  if (flags.default || flags.endLastResort) throw new ConfigError(`${action}: requires a service`);
  if (!flags.all) throw new ConfigError(`${action}: requires a service, or --all`);
}

function protect(name: string, flags: ProtectFlags, context: CliContext): Promise<void> {
  const update = flagUpdate(name, flags.namespace ?? '', (stored) => ({
    ...stored,
    protect: flags.default ? 'DEFAULT' : flags.off ? 'OFF' : 'ON',
    last_resort_ms: flags.default ? 0 : (flags.lastResortMs ?? stored.last_resort_ms ?? 0),
  }));
  return applyUpdates([update], flags, context);
}

const setDefault = (flags: ProtectFlags, context: CliContext): Promise<void> =>
  withClient(flags, context, 'idempotent', async ({ definitions }) => {
    const { off, lastResortMs = 0 } = flags;
    await definitions.setProtection({ protect: off ? 'OFF' : 'ON', last_resort_ms: lastResortMs });
    const response = await definitions.getProtection({});
    context.print(flags.json === true ? jsonLine(response) : defaultText(response));
  });

const show = (flags: ProtectFlags, context: CliContext): Promise<void> =>
  withClient(flags, context, 'idempotent', async ({ definitions }) => {
    const response = await definitions.getProtection({ diagnose: true });
    const lines = [defaultText(response), ...protectionReport(response, context.command)];
    context.print(flags.json === true ? jsonLine(response) : lines.join('\n'));
  });

const endLastResort = (name: string, flags: ProtectFlags, context: CliContext): Promise<void> =>
  withClient(flags, context, 'idempotent', async ({ definitions }) => {
    const service = { namespace: flags.namespace ?? '', name };
    const response = await definitions.endLastResort(service);
    const state = response.existed ? 'last resort ended' : 'has no last resort';
    const text = printable(`${qualifiedName(service)}: ${state}`);
    context.print(flags.json === true ? jsonLine(response) : text);
  });
