// Validation of health checks (registry.proto, HealthCheck). Fills in defaults and names, and
// prevents injection into probe requests.
import { type RegistryError, invalidArgument } from '../protocol/registry-error.ts';
import { normalizeStatuses } from '../../text/status-ranges.ts';
import { certificatesIn, normalizePem } from '../../text/pem.ts';
import { invalidCharacter } from '../values/invalid-character.ts';
import {
  checkCount,
  checkHost,
  checkLabel,
  checkSize,
  checkText,
  MAX_PORT,
  quoted,
  rejectToken,
} from '../values/text.ts';
import { REDACTED, redactPath } from '../access/redact-secrets.ts';
import { type CheckFieldName, type CheckPart, FIELDS_OF } from './check-fields.ts';
import { fillCheckDefaults, MAX_FAILURE_BODY_BYTES } from './defaults.ts';
import type { RecordLimits } from './record-limits.ts';
import {
  CHECK_STATUS_BY_NUMBER,
  type CheckStatus,
  EMPTY,
  type HealthCheck,
  type Values,
} from './stored-check.ts';

const MAX_STATUSES_BYTES = 128;
/** The limit for `expected_statuses` before whitespace is removed. */
const MAX_RAW_STATUSES_BYTES = 1024;
const MAX_BODY_TEXT_BYTES = 1024;
const MAX_REQUEST_BODY_BYTES = 4096;
const MAX_REDIRECTS = 10;
/** A timeout may exceed the interval up to this value. */
const LONG_TIMEOUT_MS = 60_000;
const MAX_CA_BYTES = 8 * 1024;

/** A decoded check. `target` is undefined if no kind was set. */
export type HealthCheckInput = Omit<HealthCheck, 'target' | 'initialStatus'> & {
  readonly target: HealthCheck['target'] | undefined;
  readonly initialStatus?: number | CheckStatus;
};

/** `field` is the path of the list. Throws invalidArgument with a path below it. */
export function parseChecks(
  field: string,
  inputs: readonly HealthCheckInput[],
  limits: RecordLimits,
): readonly HealthCheck[] {
  if (inputs.length === 0) return [];
  checkCount(field, inputs.length, 'checks', limits.checks);
  const checks = inputs.map((input, position) => {
    const path = `${field}[${position}]`;
    const { name, target } = input;
    if (name !== '' && inputs.findIndex((other) => other.name === name) < position)
      throw invalidArgument(`${path}.name`, 'is already used by another check');
    if (target === undefined)
      throw invalidArgument(path, 'must set one of http, tcp, grpc and reported');
    const check = parsePart(path, 'check', input, limits);
    check['target'] = parsePart(`${path}.${target.kind}`, target.kind, target, limits);
    return check as HealthCheck;
  });
  fillCheckDefaults(checks, limits);
  for (const [position, { target, intervalMs, timeoutMs }] of checks.entries()) {
    const path = `${field}[${position}]`;
    checkDuration(`${path}.timeout_ms`, timeoutMs, 0, Math.max(intervalMs, LONG_TIMEOUT_MS));
    if (target.kind === 'http' && target.method === 'HEAD' && target.bodyContains !== '')
      throw invalidArgument(
        `${path}.http.body_contains`,
        'never matches a response to HEAD: use GET',
      );
    if (target.kind === 'http' && target.method === 'HEAD' && target.failureBodyBytes > 0)
      throw invalidArgument(`${path}.http.failure_body_bytes`, 'needs a response body: use GET');
  }
  return checks;
}

function parsePart(path: string, part: CheckPart, input: Values, limits: RecordLimits): Values {
  const parsed: Values = { ...EMPTY[part] };
  for (const { name, key, type, needs } of FIELDS_OF[part]) {
    const value = input[key];
    if (!value || (type === 'textMap' && (value as Map<string, string>).size === 0)) continue;
    const field = `${path}.${name}`;
    if (needs === 'tls' && input['tls'] !== true)
      throw invalidArgument(field, 'requires TLS: set tls, or use https or grpcs');
    if (needs === 'probe' && (input as HealthCheck).target.kind === 'reported')
      throw invalidArgument(field, 'does not apply to a reported check: remove it');
    parsed[key] = RULES[name]?.(field, value as never, limits) ?? value;
  }
  return parsed;
}

/** Throws for an invalid value, and may return its canonical form. Unset fields are skipped. */
type Rule = (field: string, value: never, limits: RecordLimits) => unknown;

/** Null: every value is valid. */
const RULES: Readonly<Record<CheckFieldName, Rule | null>> = {
  name: (field, name, limits) => checkLabel(field, name, limits.labelBytes),
  interval_ms: (field, ms, limits) =>
    checkDuration(field, ms, limits.checkIntervalMinMs, limits.checkIntervalMaxMs),
  timeout_ms: (field, ms, limits) => checkDuration(field, ms, limits.checkTimeoutMinMs, Infinity),
  failures_to_unhealthy: (field, count, limits) => checkMax(field, count, limits.checkThreshold),
  successes_to_healthy: (field, count, limits) => checkMax(field, count, limits.checkThreshold),
  initial_status: parseCheckStatus,
  address: (field, host, limits) => checkHost(field, host, limits.hostBytes),
  deregister_after_ms: null,
  ttl_ms: checkTtl,
  path: (field, path, limits) => checkPath(field, path, limits.checkPathBytes),
  port: (field, port) => checkMax(field, port, MAX_PORT),
  service: (field, name, limits) => checkText(field, name, limits.checkPathBytes),
  method: checkMethod,
  headers: checkHeaders,
  host: checkHostHeader,
  body: checkBody,
  max_redirects: (field, count) => checkCount(field, count, 'redirects', MAX_REDIRECTS),
  expected_statuses: parseStatuses,
  warning_statuses: parseStatuses,
  body_contains: (field, text) => checkText(field, text, MAX_BODY_TEXT_BYTES),
  failure_body_bytes: (field, bytes) => checkMax(field, bytes, MAX_FAILURE_BODY_BYTES),
  tls: null,
  tls_verify: null,
  tls_ca: parseCa,
  tls_server_name: (field, host, limits) => checkHost(field, host, limits.hostBytes),
};

/** Parses a rollcall.v1.CheckStatus value. */
export function parseCheckStatus(field: string, value: number | CheckStatus): CheckStatus {
  const status = typeof value === 'number' ? CHECK_STATUS_BY_NUMBER[value] : value;
  if (status === undefined) throw invalidArgument(field, 'must be PASSING, WARNING or CRITICAL');
  return status;
}

export function checkTtl(field: string, ttlMs: number, limits: RecordLimits): void {
  checkDuration(field, ttlMs, limits.ttlMinMs, limits.ttlMaxMs);
}

function checkDuration(field: string, ms: number, min: number, max: number): void {
  if (ms < min) throw invalidArgument(field, `${ms} ms is too short`, min);
  if (ms > max) throw invalidArgument(field, `${ms} ms is too long`, max);
}

export function checkMax(field: string, value: number, max: number): void {
  if (value > max) throw invalidArgument(field, `is ${value}`, max);
}

/** Returns the certificates in canonical PEM. */
function parseCa(field: string, text: string): string {
  checkText(field, text, MAX_CA_BYTES);
  const pem = normalizePem(text);
  if (pem.includes('PRIVATE KEY')) {
    throw invalidArgument(field, 'contains a private key: pass only the CA certificate');
  }
  try {
    return certificatesIn(pem).join('');
  } catch {
    throw invalidArgument(field, 'is not a PEM certificate: pass the content of the CA file');
  }
}

function parseStatuses(field: string, text: string): string {
  checkText(field, text, MAX_RAW_STATUSES_BYTES);
  const statuses = normalizeStatuses(text);
  if (statuses === undefined) {
    throw invalidArgument(field, 'must list status codes from 200 to 599, as in 200-299,401');
  }
  checkText(field, statuses, MAX_STATUSES_BYTES);
  return statuses;
}

/** The safe HTTP methods, plus those that custom health endpoints use. */
const METHODS: readonly string[] = ['GET', 'HEAD', 'OPTIONS', 'POST', 'PUT', 'PATCH'];

function checkMethod(field: string, method: string): void {
  if (METHODS.includes(method.toUpperCase())) return;
  throw invalidArgument(field, `is not one of ${METHODS.join(', ')}`);
}

function checkHostHeader(field: string, host: string, limits: RecordLimits): void {
  checkText(field, host, limits.hostBytes);
  const invalid = invalidCharacter(host, /[A-Za-z0-9._:[\]-]/);
  if (invalid !== undefined) throw invalidArgument(field, `has ${invalid}`);
}

function checkBody(field: string, body: string): void {
  checkSize(field, body, MAX_REQUEST_BODY_BYTES);
  if (body !== REDACTED) return;
  throw invalidArgument(
    field,
    `is ${REDACTED}: supply the real body; to see it, get the instance with a token that has the register permission`,
  );
}

function checkPath(field: string, path: string, limit: number): void {
  checkSize(field, path, limit);
  // Only the query string may contain a token, because reads do not redact the rest of the path.
  rejectToken(field, redactPath(path));
  if (path.endsWith(`?${REDACTED}`)) {
    throw invalidArgument(
      field,
      `the query string is ${REDACTED}: supply the real one; to see it, get the instance with a token that has the register permission`,
    );
  }
  const invalid = invalidCharacter(path, /[!-~]/);
  if (invalid !== undefined) {
    throw invalidArgument(
      field,
      `has ${invalid}; percent-encode characters that a URL cannot contain, as in %20`,
    );
  }
  if (!path.startsWith('/')) throw invalidArgument(field, 'does not begin with /, as in /healthz');
  if (path.includes('#'))
    throw invalidArgument(
      field,
      'has the character #, but URL fragments are not sent to the server',
    );
}

/** Headers that control message framing or the connection. */
export const FRAMING_HEADERS = new Set([
  'connection',
  'content-length',
  'expect',
  'keep-alive',
  'proxy-connection',
  'te',
  'trailer',
  'transfer-encoding',
  'upgrade',
]);

function checkHeaders(
  field: string,
  headers: ReadonlyMap<string, string>,
  limits: RecordLimits,
): void {
  checkCount(field, headers.size, 'headers', limits.checkHeaders);
  let bytes = 0;
  for (const [name, value] of headers) bytes += name.length + value.length;
  checkCount(field, bytes, 'bytes', limits.recordBytes);
  const seen = new Set<string>();
  for (const [name, value] of headers) {
    rejectToken(field, name);
    const error = headerProblem(field, name.toLowerCase(), value);
    if (error !== undefined) throw error;
    if (seen.has(name.toLowerCase())) throw invalidArgument(field, 'has a duplicate header name');
    seen.add(name.toLowerCase());
  }
}

function headerProblem(field: string, name: string, value: string): RegistryError | undefined {
  if (name === '') return invalidArgument(field, 'has an empty name');
  const badInName = invalidCharacter(name, /[a-z0-9!#$%&'*+.^_`|~-]/);
  if (badInName !== undefined) return invalidArgument(field, `a header name has ${badInName}`);
  if (name === 'host') return invalidArgument(field, 'must not include Host: use the host field');
  if (FRAMING_HEADERS.has(name)) {
    return invalidArgument(field, `must not include ${name}, which the check sets itself`);
  }
  if (value.trim() === REDACTED) {
    return invalidArgument(
      field,
      `${name} is ${REDACTED}: supply the real value; to see it, get the instance with a token that has the register permission`,
    );
  }
  const badInValue = invalidCharacter(value, /[\t -~]/);
  if (badInValue !== undefined)
    return invalidArgument(field, `the value of ${quoted(name)} has ${badInValue}`);
  return undefined;
}
