// `--check` and the `--check-*` flags, which set a field of every check that has that field.
import type { Command } from 'commander';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { messageOf } from '../../../shared/lib/errors.ts';
import type { HealthCheck } from '../../../shared/schema/gen/rollcall/v1/HealthCheck.ts';
import { readCheckText } from '../../../shared/input/check-definition.ts';
import type { CheckedAddress } from '../../../shared/model/instance/check-text.ts';
import { collect, durationArg, integerArg } from './client-options.ts';
import type { CliContext } from '../context.ts';
import { camelCase } from '../../../shared/text/camel-case.ts';
import {
  appliesTo,
  CHECK_FIELDS,
  type CheckFieldType,
  kindOf,
} from '../../../shared/model/instance/check-fields.ts';
import { MAX_FAILURE_BODY_BYTES } from '../../../shared/model/instance/defaults.ts';

export interface CheckFlags {
  readonly check?: readonly string[];
}

const FLAGS = CHECK_FIELDS.flatMap(({ flag, ...field }) => (flag ? [{ ...field, flag }] : []));
type FlagField = (typeof FLAGS)[number];

const PARSERS: Partial<Record<CheckFieldType, (text: string, previous: never) => unknown>> = {
  milliseconds: durationArg('milliseconds', 1, 3_600_000),
  count: integerArg(1, 100),
  textMap: collect,
  statusCodes: collect,
};

export function addCheckOptions(command: Command): Command {
  command.option(
    '--check <check>',
    'health check: http:/healthz, https:8443/up, tcp, grpc[:service], reported[:ttl], or {…} as in a file; may be repeated',
    collect,
  );
  for (const { type, flag } of FLAGS) {
    const [name, argument, help] = flag;
    const parser =
      name === '--check-failure-body-bytes' ? integerArg(0, MAX_FAILURE_BODY_BYTES) : PARSERS[type];
    command.option(`${name} ${argument}`.trim(), help, parser as (text: string) => unknown);
  }
  return command;
}

/** Throws ConfigError, also for a flag that applies to none of the checks. */
export function checksFromFlags(
  flags: CheckFlags,
  address: CheckedAddress,
  context: Pick<CliContext, 'readText'>,
): HealthCheck[] {
  const checks = (flags.check ?? []).map((text) => parseCheck(text, address));
  for (const field of FLAGS) {
    const given: unknown = Reflect.get(flags, camelCase(field.flag[0]));
    if (given === undefined) continue;
    const affected = checksWith(field, checks);
    const value = flagValue(field, given, context);
    for (const check of affected) {
      const part = ('check' in field.in ? check : check[kindOf(check)]) as Record<string, unknown>;
      // A field set in the check's own definition takes precedence over the flag.
      part[field.name] ??= value;
    }
  }
  return checks;
}

const usesTls = ({ http, grpc }: HealthCheck): boolean => (http ?? grpc)?.tls === true;

/** The checks that have the field. Throws if there is none. */
function checksWith(field: FlagField, checks: readonly HealthCheck[]): readonly HealthCheck[] {
  const requires = (what: string): Error => new ConfigError(`${field.flag[0]}: requires ${what}`);
  if (checks.length === 0) throw requires('--check');
  if (field.name === 'name' && checks.length > 1) throw requires('exactly one --check');
  const found = checks.filter(
    (one) => appliesTo(field, kindOf(one)) && (field.needs !== 'tls' || usesTls(one)),
  );
  if (found.length > 0) return found;
  if (field.needs === 'tls') throw requires('an https or grpcs --check');
  if (field.needs === 'probe') throw requires('an http, tcp or grpc --check');
  throw requires(
    `a ${Object.keys(field.in).join(' or ')} --check`.replace('a http', 'an http or https'),
  );
}

function flagValue(
  field: FlagField,
  given: unknown,
  context: Pick<CliContext, 'readText'>,
): unknown {
  // An unset shell variable would otherwise weaken the check silently.
  if ([given].flat().includes('')) throw new ConfigError(`${field.flag[0]}: is empty`);
  if (field.type === 'textMap') return parseHeaders(given as string[]);
  if (field.type === 'statusCodes') return (given as string[]).join(',');
  return field.type === 'pem' ? readCa(given as string, context) : given;
}

function parseCheck(text: string, address: CheckedAddress): HealthCheck {
  try {
    return readCheckText('--check', text, address);
  } catch (error) {
    throw new ConfigError(messageOf(error));
  }
}

/** Errors do not repeat the value, which may be a secret. */
function parseHeaders(lines: readonly string[]): Readonly<Record<string, string>> {
  const headers = new Map<string, string>();
  for (const line of lines) {
    const [, name, value = ''] = /^\s*([^\s:=]+)\s*[:=](.*)$/s.exec(line) ?? [];
    if (name === undefined) throw new ConfigError('--check-header: must be "Name: value"');
    if (headers.has(name)) throw new ConfigError(`--check-header: ${name} is given twice`);
    headers.set(name, value.trim());
  }
  return Object.fromEntries(headers);
}

function readCa(path: string, context: Pick<CliContext, 'readText'>): string {
  let text: string;
  try {
    text = context.readText(path);
  } catch (error) {
    throw new ConfigError(`--check-tls-ca: ${path} cannot be read: ${messageOf(error)}`);
  }
  if (text.trim() === '') throw new ConfigError(`--check-tls-ca: ${path} is empty`);
  return text;
}
