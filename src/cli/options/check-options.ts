// `--check` and the `--check-*` flags, which set a field of every check that has that field.
import type { Command } from 'commander';
import { ConfigError } from '../../config/config-error.ts';
import { messageOf } from '../../lib/errors.ts';
import type { HealthCheck } from '../../schema/gen/rollcall/v1/HealthCheck.ts';
import { readCheck } from '../../input/check-definition.ts';
import type { CheckedAddress } from '../../model/instance/check-text.ts';
import { InputError } from '../../model/values/input-error.ts';
import { parseRawDocuments } from '../../input/raw-value.ts';
import { collect, durationArg, integerArg } from './client-options.ts';
import type { CliContext } from '../context.ts';

export interface CheckFlags {
  readonly check?: readonly string[];
  readonly checkName?: string;
  readonly checkIntervalMs?: number;
  readonly checkTimeoutMs?: number;
  readonly checkFailures?: number;
  readonly checkSuccesses?: number;
  readonly checkMethod?: string;
  readonly checkHeader?: readonly string[];
  readonly checkHost?: string;
  readonly checkStatus?: readonly string[];
  readonly checkBody?: string;
  readonly checkTlsVerify?: true;
  readonly checkTlsCa?: string;
  readonly checkTlsServerName?: string;
}

export function addCheckOptions(command: Command): Command {
  const duration = durationArg('milliseconds', 1, 3_600_000);
  const count = integerArg(1, 100);
  return command
    .option(
      '--check <check>',
      'health check: http:/healthz, https:8443/up, tcp, grpc[:service], reported[:ttl], or {…} as in a file; may be repeated',
      collect,
    )
    .option('--check-name <name>', 'name of the check (default: its kind)')
    .option('--check-interval-ms <n>', 'time between checks (default: 10000)', duration)
    .option('--check-timeout-ms <n>', 'timeout of a check (default: 2000)', duration)
    .option('--check-failures <n>', 'consecutive failures until unhealthy (default: 3)', count)
    .option('--check-successes <n>', 'consecutive successes until healthy (default: 2)', count)
    .option('--check-method <method>', 'GET, HEAD, OPTIONS or POST (default: GET)')
    .option('--check-header <header>', 'request header, "Name: value"; may be repeated', collect)
    .option('--check-host <host>', 'Host header (default: host:port of the instance)')
    .option('--check-status <codes>', 'status codes that pass (default: 200-299)', collect)
    .option('--check-body <text>', 'text that the response body must contain')
    .option('--check-tls-verify', "verify the instance's certificate")
    .option('--check-tls-ca <file>', "verify the instance's certificate against this CA file")
    .option('--check-tls-server-name <name>', 'name for SNI and verification (default: the host)');
}

/** Throws ConfigError, also for a flag that applies to none of the checks. */
export function checksFromFlags(
  flags: CheckFlags,
  address: CheckedAddress,
  context: Pick<CliContext, 'readText'>,
): HealthCheck[] {
  const checks = (flags.check ?? []).map((text) => parseCheck(text, address));
  rejectUnusedFlags(flags, checks);
  const named = withoutUndefined({ name: flags.checkName });
  const probing = withoutUndefined({
    interval_ms: flags.checkIntervalMs,
    timeout_ms: flags.checkTimeoutMs,
    failures_to_unhealthy: flags.checkFailures,
    successes_to_healthy: flags.checkSuccesses,
  });
  const request = withoutUndefined({
    method: flags.checkMethod,
    headers: flags.checkHeader && parseHeaders(flags.checkHeader),
    host: flags.checkHost,
    expected_statuses: flags.checkStatus?.join(','),
    body_contains: flags.checkBody,
  });
  const verification = withoutUndefined({
    tls_verify: flags.checkTlsVerify,
    tls_ca: flags.checkTlsCa === undefined ? undefined : readCa(flags.checkTlsCa, context),
    tls_server_name: flags.checkTlsServerName,
  });
  // A field set in the check's own definition takes precedence over the flag.
  return checks.map((check) => {
    const { http, grpc } = check;
    const tls = usesTls(check) ? verification : {};
    return {
      ...named,
      ...(check.reported ? {} : probing),
      ...check,
      ...(http ? { http: { ...request, ...tls, ...http } } : {}),
      ...(grpc ? { grpc: { ...tls, ...grpc } } : {}),
    };
  });
}

const usesTls = ({ http, grpc }: HealthCheck): boolean => (http ?? grpc)?.tls === true;

const withoutUndefined = (fields: object): object =>
  Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));

function rejectUnusedFlags(flags: CheckFlags, checks: readonly HealthCheck[]): void {
  const requirements: readonly (readonly [flags: RegExp, isMet: boolean, needed: string])[] = [
    [/^check./, checks.length > 0, '--check'],
    [/^checkName/, checks.length === 1, 'exactly one --check'],
    [
      /^check(?:Method|Header|Host|Status|Body)/,
      checks.some(({ http }) => http),
      'an http or https --check',
    ],
    [
      /^check(?:Interval|Timeout|Failures|Successes)/,
      checks.some(({ reported }) => !reported),
      'an http, tcp or grpc --check',
    ],
    [/^checkTls/, checks.some(usesTls), 'an https or grpcs --check'],
  ];
  for (const [name, value] of Object.entries(flags)) {
    if (!/^check./.test(name)) continue;
    const flag = `--${name.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
    const unmet = requirements.find(([pattern, isMet]) => !isMet && pattern.test(name));
    if (unmet !== undefined) throw new ConfigError(`${flag}: requires ${unmet[2]}`);
    // An unset shell variable would otherwise weaken the check silently.
    if ([value].flat().includes('')) throw new ConfigError(`${flag}: is empty`);
  }
}

function parseCheck(text: string, address: CheckedAddress): HealthCheck {
  try {
    const [definition = null] = text.trimStart().startsWith('{') ? parseRawDocuments(text) : [text];
    return readCheck('--check', definition, address);
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    const prefix = error instanceof InputError ? '' : '--check: ';
    throw new ConfigError(prefix + error.message);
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
