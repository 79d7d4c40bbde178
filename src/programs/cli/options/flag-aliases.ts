// Accepts the spellings of flags that users expect from other commands, files and APIs.
import type { Command, Option } from 'commander';
import { ConfigError } from '../../../shared/config/config-error.ts';

export const ALIAS_HELP =
  'Every command that takes a service accepts --service, and NAMESPACE/SERVICE.\n' +
  'Flags that end in -ms also take a unit: --ttl-ms 30000 is the same as --ttl 30s.';

/** Whether the first argument of the command is a service. */
export const takesService = ({ registeredArguments: [first] }: Command): boolean =>
  first?.description.startsWith('service name') === true;

/** The option that `flag` names, directly or as an alias. */
export function optionOf({ options }: Command, flag: string): Option | undefined {
  const named = (name: string): Option | undefined =>
    options.find(({ long, short }) => long === name || short === name);
  return named(flag) ?? named(flag === '--version' ? '--service-version' : `${flag}-ms`);
}

/** Rewrites the aliases in a command line that starts with the command. */
export function resolveAliases(args: readonly string[], parent: Command): readonly string[] {
  const [name = '', ...rest] = args;
  const command = parent.commands.find((known) => known.name() === name);
  if (command === undefined) return args;
  if (command.commands.length > 0) return [name, ...resolveAliases(rest, command)];
  const services: string[] = [];
  const resolved: string[] = [];
  for (let arg = rest.shift(); arg !== undefined; arg = rest.shift()) {
    if (arg === '--') return [name, ...services, ...resolved, arg, ...rest];
    const [, flag = arg, attached] = /^(--[^=]+)=(.*)$/s.exec(arg) ?? [];
    const option = optionOf(command, flag);
    const value = attached ?? rest[0];
    const isService = flag === '--service' && takesService(command);
    if (option === undefined) rejectVersionValue(name, flag, value);
    // As in `--version $UNSET`. Only `COMMAND --version` alone asks for the program's version.
    else if (flag === '--version' && value === undefined && args.length > 2)
      throw new ConfigError('--version: needs a value, as in --version v2');
    if (value === undefined || !(isService || option?.required === true)) {
      resolved.push(arg);
      continue;
    }
    if (attached === undefined) rest.shift();
    if (option === undefined) services.push(value);
    else resolved.push(...spell(option, flag, value, attached !== undefined));
  }
  return [name, ...services, ...resolved];
}

/** Otherwise the program would print its own version, and succeed without running the command. */
function rejectVersionValue(command: string, flag: string, value = '-'): void {
  if (flag !== '--version' || value.startsWith('-')) return;
  throw new ConfigError(`--version: is not an option of ${command}, see its --help`);
}

function spell(option: Option, flag: string, value: string, isAttached: boolean): string[] {
  const name = flag === option.short ? flag : (option.long ?? flag);
  if (name === `${flag}-ms` && Number(value) > 0)
    throw new ConfigError(`${flag}: ${value} has no unit: use ${value}s or ${value}ms`);
  return isAttached ? [`${name}=${value}`] : [name, value];
}
