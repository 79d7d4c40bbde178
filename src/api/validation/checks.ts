// Validation of health checks (registry.proto, HealthCheck). Fills in defaults and names, and
// prevents injection into probe requests.
import { type RegistryError, invalidArgument } from '../../model/registry-error.ts';
import { normalizeStatuses } from '../../lib/status-ranges.ts';
import {
  CHECK_STATUS_BY_NUMBER,
  type CheckStatus,
  type CheckTarget,
  type GrpcTarget,
  type HealthCheck,
  type HttpTarget,
  REDACTED,
  redactPath,
  type TlsSettings,
} from '../../registry/index.ts';
import { certificatesIn, normalizePem } from '../../lib/pem.ts';
import { invalidCharacter } from '../../model/values/invalid-character.ts';
import type { ApiLimits } from './limits.ts';
import type { HealthCheckInput } from './request-types.ts';
import {
  checkCount,
  checkHost,
  checkLabel,
  checkSize,
  checkText,
  quoted,
  rejectToken,
} from '../../model/values/text.ts';

const DEFAULT_INTERVAL_MS = 10_000;
const DEFAULT_TIMEOUT_MS = 2_000;
const FAILURES_TO_UNHEALTHY = 3;
const SUCCESSES_TO_HEALTHY = 2;
const MAX_PORT = 65_535;
const MAX_STATUSES_BYTES = 128;
/** The limit for `expected_statuses` before whitespace is removed. */
const MAX_RAW_STATUSES_BYTES = 1024;
const MAX_BODY_TEXT_BYTES = 1024;
const MAX_REQUEST_BODY_BYTES = 4096;
const MAX_REDIRECTS = 10;
/** A timeout may exceed the interval up to this value. */
const LONG_TIMEOUT_MS = 60_000;
const MAX_CA_BYTES = 8 * 1024;

/** `field` is the path of the list. Throws invalidArgument with a path below it. */
export function parseChecks(
  field: string,
  inputs: readonly HealthCheckInput[],
  limits: ApiLimits,
): readonly HealthCheck[] {
  checkCount(field, inputs.length, 'checks', limits.checks);
  const names = assignNames(field, inputs, limits);
  return inputs.map((input, position) => {
    const path = `${field}[${position}]`;
    const { target } = input;
    if (target === undefined)
      throw invalidArgument(path, 'must set one of http, tcp, grpc and reported');
    const common = { name: names[position] ?? target.kind, ...parseOptions(path, input, limits) };
    if (target.kind === 'reported') {
      checkReported(path, input, target.ttlMs, limits);
      return { target, ...common, ...NO_PROBES };
    }
    const intervalMs = parseInterval(`${path}.interval_ms`, input.intervalMs, limits);
    return {
      ...common,
      target: parseTarget(`${path}.${target.kind}`, target, limits),
      intervalMs,
      timeoutMs: parseTimeout(`${path}.timeout_ms`, input.timeoutMs, intervalMs, limits),
      failuresToUnhealthy:
        parseThreshold(`${path}.failures_to_unhealthy`, input.failuresToUnhealthy, limits) ||
        Math.min(FAILURES_TO_UNHEALTHY, limits.checkThreshold),
      successesToHealthy:
        parseThreshold(`${path}.successes_to_healthy`, input.successesToHealthy, limits) ||
        Math.min(SUCCESSES_TO_HEALTHY, limits.checkThreshold),
    };
  });
}

const NO_PROBES = { intervalMs: 0, timeoutMs: 0, failuresToUnhealthy: 0, successesToHealthy: 0 };

function parseOptions(
  path: string,
  { initialStatus = 0, address = '', deregisterAfterMs = 0 }: HealthCheckInput,
  limits: ApiLimits,
): Pick<HealthCheck, 'initialStatus' | 'address' | 'deregisterAfterMs'> {
  if (address !== '') checkHost(`${path}.address`, address, limits.hostBytes);
  return {
    ...(initialStatus === 0
      ? {}
      : { initialStatus: parseCheckStatus(`${path}.initial_status`, initialStatus) }),
    ...(address === '' ? {} : { address }),
    ...(deregisterAfterMs === 0 ? {} : { deregisterAfterMs }),
  };
}

/** Parses a rollcall.v1.CheckStatus value. */
export function parseCheckStatus(field: string, value: number): CheckStatus {
  const status = CHECK_STATUS_BY_NUMBER[value];
  if (status === undefined) throw invalidArgument(field, 'must be PASSING, WARNING or CRITICAL');
  return status;
}

function checkReported(
  path: string,
  input: HealthCheckInput,
  ttlMs: number,
  limits: ApiLimits,
): void {
  if (ttlMs !== 0) checkTtl(`${path}.reported.ttl_ms`, ttlMs, limits);
  const probeFields = {
    interval_ms: input.intervalMs,
    timeout_ms: input.timeoutMs,
    failures_to_unhealthy: input.failuresToUnhealthy,
    successes_to_healthy: input.successesToHealthy,
    address: input.address,
  };
  const [field] = Object.entries(probeFields).find(([, value]) => Boolean(value)) ?? [];
  if (field !== undefined) {
    throw invalidArgument(`${path}.${field}`, 'does not apply to a reported check: remove it');
  }
}

export function checkTtl(field: string, ttlMs: number, limits: ApiLimits): void {
  const { ttlMinMs: min, ttlMaxMs: max } = limits;
  if (ttlMs < min) throw invalidArgument(field, `${ttlMs} ms is too short`, min);
  if (ttlMs > max) throw invalidArgument(field, `${ttlMs} ms is too long`, max);
}

/**
 * Returns a unique name for each check. Unnamed checks are named after their kind: http, http-2 and
 * so on.
 */
function assignNames(
  field: string,
  inputs: readonly HealthCheckInput[],
  limits: ApiLimits,
): readonly string[] {
  const taken = new Set<string>();
  for (const [position, { name }] of inputs.entries()) {
    if (name === '') continue;
    const path = `${field}[${position}].name`;
    checkLabel(path, name, limits.labelBytes);
    if (taken.has(name)) throw invalidArgument(path, 'is already used by another check');
    taken.add(name);
  }
  return inputs.map(({ name, target }) => {
    if (name !== '') return name;
    const kind = target?.kind ?? 'check';
    let candidate: string = kind;
    for (let number = 2; taken.has(candidate); number++) candidate = `${kind}-${number}`;
    taken.add(candidate);
    return candidate;
  });
}

function parseInterval(field: string, intervalMs: number, limits: ApiLimits): number {
  const { checkIntervalMinMs: min, checkIntervalMaxMs: max } = limits;
  if (intervalMs === 0) return Math.min(Math.max(DEFAULT_INTERVAL_MS, min), max);
  if (intervalMs < min) throw invalidArgument(field, `${intervalMs} ms is too short`, min);
  if (intervalMs > max) throw invalidArgument(field, `${intervalMs} ms is too long`, max);
  return intervalMs;
}

function parseTimeout(
  field: string,
  timeoutMs: number,
  intervalMs: number,
  limits: ApiLimits,
): number {
  const { checkTimeoutMinMs: min } = limits;
  if (timeoutMs === 0) return Math.min(Math.max(DEFAULT_TIMEOUT_MS, min), intervalMs);
  if (timeoutMs < min) throw invalidArgument(field, `${timeoutMs} ms is too short`, min);
  const max = Math.max(intervalMs, LONG_TIMEOUT_MS);
  if (timeoutMs > max) throw invalidArgument(field, `${timeoutMs} ms is too long`, max);
  return timeoutMs;
}

function parseThreshold(field: string, count: number, { checkThreshold }: ApiLimits): number {
  if (count > checkThreshold) throw invalidArgument(field, `is ${count}`, checkThreshold);
  return count;
}

function parseTarget(path: string, target: CheckTarget, limits: ApiLimits): CheckTarget {
  if (target.port > MAX_PORT) {
    throw invalidArgument(`${path}.port`, `is ${target.port}`, MAX_PORT);
  }
  switch (target.kind) {
    case 'http':
      return parseHttp(path, target, limits);
    case 'tcp':
      return target;
    case 'grpc':
      return parseGrpc(path, target, limits);
  }
}

function parseGrpc(path: string, target: GrpcTarget, limits: ApiLimits): GrpcTarget {
  checkText(`${path}.service`, target.service, limits.checkPathBytes);
  return { ...target, ...parseTls(path, target, limits) };
}

function parseTls(path: string, settings: TlsSettings, limits: ApiLimits): TlsSettings {
  const { tls, tlsVerify, tlsCa, tlsServerName } = settings;
  const fields = { tls_verify: tlsVerify, tls_ca: tlsCa, tls_server_name: tlsServerName };
  const [option] = Object.entries(fields).find(([, value]) => Boolean(value)) ?? [];
  if (option !== undefined && !tls) {
    throw invalidArgument(`${path}.${option}`, 'requires TLS: set tls, or use https or grpcs');
  }
  if (tlsServerName !== '') checkHost(`${path}.tls_server_name`, tlsServerName, limits.hostBytes);
  if (tlsCa === '') return { tls, tlsVerify, tlsCa, tlsServerName };
  return { tls, tlsVerify: true, tlsCa: parseCa(`${path}.tls_ca`, tlsCa), tlsServerName };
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
  if (text === '') return text;
  checkText(field, text, MAX_RAW_STATUSES_BYTES);
  const statuses = normalizeStatuses(text);
  if (statuses === undefined) {
    throw invalidArgument(field, 'must list status codes from 200 to 599, as in 200-299,401');
  }
  checkText(field, statuses, MAX_STATUSES_BYTES);
  return statuses;
}

/** The safe HTTP methods, plus POST, which custom health endpoints commonly use. */
const METHODS: readonly string[] = ['GET', 'HEAD', 'OPTIONS', 'POST'];

function parseHttp(path: string, target: HttpTarget, limits: ApiLimits): HttpTarget {
  checkPath(`${path}.path`, target.path, limits.checkPathBytes);
  const method = target.method === '' ? 'GET' : target.method.toUpperCase();
  if (!METHODS.includes(method)) {
    throw invalidArgument(`${path}.method`, `is not one of ${METHODS.join(', ')}`);
  }
  checkHeaders(`${path}.headers`, target.headers, limits);
  checkText(`${path}.host`, target.host, limits.hostBytes);
  const invalid = invalidCharacter(target.host, /[A-Za-z0-9._:[\]-]/);
  if (invalid !== undefined) throw invalidArgument(`${path}.host`, `has ${invalid}`);
  checkText(`${path}.body_contains`, target.bodyContains, MAX_BODY_TEXT_BYTES);
  if (method === 'HEAD' && target.bodyContains !== '') {
    throw invalidArgument(`${path}.body_contains`, 'never matches a response to HEAD: use GET');
  }
  checkBody(`${path}.body`, target.body);
  checkCount(`${path}.max_redirects`, target.maxRedirects, 'redirects', MAX_REDIRECTS);
  return {
    ...target,
    ...parseTls(path, target, limits),
    path: target.path === '' ? '/' : target.path,
    method,
    expectedStatuses: parseStatuses(`${path}.expected_statuses`, target.expectedStatuses),
    warningStatuses: parseStatuses(`${path}.warning_statuses`, target.warningStatuses),
  };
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
  if (path === '') return;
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
const FRAMING_HEADERS = new Set([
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
  limits: ApiLimits,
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
