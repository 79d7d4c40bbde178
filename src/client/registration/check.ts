// Health checks as an application defines them, converted to rollcall.v1.HealthCheck.
import type { GrpcCheck } from '../../schema/gen/rollcall/v1/GrpcCheck.ts';
import type { HealthCheck } from '../../schema/gen/rollcall/v1/HealthCheck.ts';
import type { HttpCheck } from '../../schema/gen/rollcall/v1/HttpCheck.ts';
import { parseInteger } from '../core/number-field.ts';
import {
  ignoreIfInvalid,
  warnIgnoredOption,
  warnInvalidOption,
  warnUnknownOptions,
} from '../core/option-names.ts';

/** `warning` keeps the instance in rotation, and `critical` takes it out. */
export type CheckStatus = 'passing' | 'warning' | 'critical';

/** A health check. Set one of `http`, `tcp` and `grpc`, which the nodes run, or `reported`. */
export interface Check {
  /** The path to request, such as `/healthz`. */
  readonly http?: string;
  /** Passes when a connection is established. */
  readonly tcp?: true;
  /** A service of grpc.health.v1; '' is the whole server. */
  readonly grpc?: string;
  /** The application reports the status with `OwnInstance.report`. */
  readonly reported?: true;
  /** Reported only: milliseconds without a report until the check fails. Default: never. */
  readonly ttlMs?: number;
  /** The status until the first probe or report. Default: none, so the instance is starting. */
  readonly initialStatus?: CheckStatus;
  /** Milliseconds that the check may fail before the instance is removed. Default: no limit. */
  readonly deregisterAfterMs?: number;
  /** The host to probe. Default: the instance's host. */
  readonly address?: string;
  /** Names the check in its results. Default: its kind. */
  readonly name?: string;
  /** Default: the instance's port. */
  readonly port?: number;
  /** The time between probes, in milliseconds. Default: 10000. */
  readonly intervalMs?: number;
  /** The timeout of one probe, in milliseconds. Default: 2000. */
  readonly timeoutMs?: number;
  /** The consecutive failures that make the check unhealthy. Default: 3. */
  readonly failuresToUnhealthy?: number;
  /** The consecutive successes that make the check healthy. Default: 2. */
  readonly successesToHealthy?: number;
  /** HTTP only: GET (the default), HEAD, OPTIONS or POST. */
  readonly method?: string;
  /** HTTP only: additional request headers. */
  readonly headers?: Readonly<Record<string, string>>;
  /** HTTP only: the Host header. Default: the instance's host and port. */
  readonly host?: string;
  /** HTTP only: the status codes that pass, as in `[200, 401]` or `'200-399'`. Default: 2xx. */
  readonly expectedStatuses?: number | string | readonly (number | string)[];
  /** HTTP only: the status codes that pass with a warning. Default: none. */
  readonly warningStatuses?: number | string | readonly (number | string)[];
  /** HTTP only: the request body. */
  readonly body?: string;
  /** HTTP only: the number of redirects to follow, at most 10. Default: 0. */
  readonly maxRedirects?: number;
  /** HTTP only: text that the first 64 KiB of the body must contain. */
  readonly bodyContains?: string;
  /**
   * HTTP and gRPC. Default: true if the check targets the instance's port and the registered server
   * uses TLS.
   */
  readonly tls?: boolean;
  /** Verifies the certificate chain and the server name. Default: true only with `tlsCa`. */
  readonly tlsVerify?: boolean;
  /** The CA certificates to trust, as PEM content. Default: the trust store of the nodes. */
  readonly tlsCa?: string | Uint8Array;
  /** The name for SNI and verification. Default: `host`, or the instance's host. */
  readonly tlsServerName?: string;
}

/** The instance that is checked. */
interface Target {
  readonly host: string;
  readonly port: number;
  /** Whether its port is known to use TLS. */
  readonly tls: boolean;
}

/** If a check sets several kinds, the first of these is used. */
const KINDS = ['http', 'grpc', 'tcp', 'reported'] as const;
const HTTP_ONLY = [
  'method',
  'headers',
  'host',
  'expectedStatuses',
  'warningStatuses',
  'body',
  'maxRedirects',
  'bodyContains',
] as const;
const TLS_ONLY = ['tls', 'tlsVerify', 'tlsCa', 'tlsServerName'] as const;
const PROBE_ONLY = [
  'address',
  'port',
  'intervalMs',
  'timeoutMs',
  'failuresToUnhealthy',
  'successesToHealthy',
] as const;
const NOT_APPLICABLE = {
  http: ['ttlMs'],
  grpc: ['ttlMs', ...HTTP_ONLY],
  tcp: ['ttlMs', ...HTTP_ONLY, ...TLS_ONLY],
  reported: [...PROBE_ONLY, ...HTTP_ONLY, ...TLS_ONLY],
} as const;
const STATUSES = { passing: 'PASSING', warning: 'WARNING', critical: 'CRITICAL' } as const;
const CHECK_OPTIONS = {
  http: true,
  tcp: true,
  grpc: true,
  reported: true,
  ttlMs: true,
  initialStatus: true,
  deregisterAfterMs: true,
  address: true,
  name: true,
  port: true,
  intervalMs: true,
  timeoutMs: true,
  failuresToUnhealthy: true,
  successesToHealthy: true,
  method: true,
  headers: true,
  host: true,
  expectedStatuses: true,
  warningStatuses: true,
  body: true,
  maxRedirects: true,
  bodyContains: true,
  tls: true,
  tlsVerify: true,
  tlsCa: true,
  tlsServerName: true,
} as const;
const MAX_UINT32 = 2 ** 32 - 1;

/**
 * Throws a TypeError that names the field, or warns of an optional one. The registry validates the
 * values.
 */
export function toCheckProto(given: string | Check, target: Target): HealthCheck {
  const check = typeof given === 'string' ? parseCheck(given, target) : given;
  warnUnknownOptions(check, CHECK_OPTIONS);
  const kind = kindOf(check);
  const numberOf = (field: keyof Check, max = MAX_UINT32): number =>
    parseInteger(`check.${field}`, check[field] ?? 0, 0, max);
  const { initialStatus } = check;
  const status =
    initialStatus === undefined
      ? undefined
      : ignoreIfInvalid(() => toStatusProto('check.initialStatus', initialStatus));
  const general = {
    name: optionalString(check, 'name'),
    deregister_after_ms: ignoreIfInvalid(() => numberOf('deregisterAfterMs')) ?? 0,
    ...(status === undefined ? {} : { initial_status: status }),
  };
  if (kind === 'reported') return { ...general, reported: { ttl_ms: numberOf('ttlMs') } };
  const port = numberOf('port', 65_535);
  const common = {
    ...general,
    address: optionalString(check, 'address'),
    interval_ms: numberOf('intervalMs'),
    timeout_ms: numberOf('timeoutMs'),
    failures_to_unhealthy: numberOf('failuresToUnhealthy'),
    successes_to_healthy: numberOf('successesToHealthy'),
  };
  if (kind === 'tcp') return { ...common, tcp: { port } };
  const tls = tlsFields(check, target.tls && (port === 0 || port === target.port));
  return kind === 'http'
    ? { ...common, http: { port, ...httpFields(check), ...tls } }
    : { ...common, grpc: { port, service: stringField(check, 'grpc'), ...tls } };
}

/** Throws a TypeError that names `field`. */
export function toStatusProto(field: string, status: CheckStatus): (typeof STATUSES)[CheckStatus] {
  if (Object.hasOwn(STATUSES, status)) return STATUSES[status];
  throw new TypeError(`${field}: invalid value "${status}": use passing, warning or critical`);
}

/** The names that the registry gives to these checks: by default http, http-2 and so on. */
export function checkNames(checks: readonly HealthCheck[]): readonly string[] {
  const taken = new Set(checks.map(({ name }) => name));
  return checks.map((check) => {
    if (check.name) return check.name;
    const kind = KINDS.find((one) => check[one]) ?? 'tcp';
    let name: string = kind;
    for (let number = 2; taken.has(name); number++) name = `${kind}-${number}`;
    taken.add(name);
    return name;
  });
}

function kindOf(check: Check): (typeof KINDS)[number] {
  const isSet = (field: keyof Check): boolean =>
    check[field] !== undefined && check[field] !== false;
  const [kind, other] = KINDS.filter(isSet);
  if (kind === undefined) throw new TypeError('check: must set http, tcp, grpc or reported');
  if (other !== undefined) {
    warnIgnoredOption(`check.${other} is ignored if check.${kind} is set: pass an array of checks`);
  }
  for (const field of NOT_APPLICABLE[kind].filter(isSet)) {
    warnIgnoredOption(`check.${field} is ignored: it does not apply to a ${kind} check`);
  }
  return kind;
}

function httpFields(check: Check): HttpCheck {
  const headers: unknown = check.headers ?? {};
  // Also accepts a Map or a Headers object, which have no enumerable properties.
  const entries: [string, unknown][] =
    Symbol.iterator in Object(headers)
      ? [...(headers as Iterable<[string, unknown]>)]
      : Object.entries(Object(headers));
  const pairs = entries.flatMap((entry) => {
    const [name, value] = Array.isArray(entry) ? entry : [];
    if (typeof value === 'string' || typeof value === 'number') return [[name, String(value)]];
    warnInvalidOption(`check.headers${name === undefined ? '' : `.${name}`}: must be a string`);
    return [];
  });
  return {
    path: stringField(check, 'http'),
    method: optionalString(check, 'method'),
    headers: Object.fromEntries(pairs),
    host: optionalString(check, 'host'),
    expected_statuses: [check.expectedStatuses ?? []].flat().join(','),
    body_contains: optionalString(check, 'bodyContains'),
    warning_statuses: [check.warningStatuses ?? []].flat().join(','),
    body: optionalString(check, 'body'),
    max_redirects:
      ignoreIfInvalid(() =>
        parseInteger('check.maxRedirects', check.maxRedirects ?? 0, 0, MAX_UINT32),
      ) ?? 0,
  };
}

function tlsFields(check: Check, isTlsServer: boolean): GrpcCheck {
  if (!(ignoreIfInvalid(() => booleanField(check, 'tls')) ?? isTlsServer)) {
    for (const field of TLS_ONLY.filter((one) => one !== 'tls' && Boolean(check[one]))) {
      warnIgnoredOption(`check.${field} is ignored without TLS: set check.tls`);
    }
    return { tls: false, tls_verify: false, tls_ca: '', tls_server_name: '' };
  }
  // With TLS, invalid values are errors, because ignoring one would turn verification off.
  const ca =
    check.tlsCa instanceof Uint8Array
      ? new TextDecoder().decode(check.tlsCa)
      : stringField(check, 'tlsCa');
  if (ca !== '' && check.tlsVerify === false) {
    throw new TypeError('check.tlsCa: turns verification on: remove either it or tlsVerify: false');
  }
  return {
    tls: true,
    tls_verify: booleanField(check, 'tlsVerify') ?? false,
    tls_ca: ca,
    tls_server_name: stringField(check, 'tlsServerName'),
  };
}

function stringField(check: Check, field: keyof Check): string {
  const value = check[field] ?? '';
  if (typeof value === 'string') return value;
  throw new TypeError(`check.${field}: must be a string`);
}

const optionalString = (check: Check, field: keyof Check): string =>
  ignoreIfInvalid(() => stringField(check, field)) ?? '';

function booleanField(check: Check, field: keyof Check): boolean | undefined {
  const value = check[field];
  if (value === undefined || typeof value === 'boolean') return value;
  throw new TypeError(
    `check.${field}: must be true or false, not ${value === null ? 'null' : typeof value}`,
  );
}

const LOOPBACK = ['localhost', '127.0.0.1', '[::1]'];

/** Parses the forms of `--check`: `/healthz`, `https:8443/up`, `tcp:9000`, `grpcs:my.Service`. */
function parseCheck(text: string, target: Target): Check {
  const plain = text.trim();
  if (plain.startsWith('/')) return { http: plain };
  if (plain === 'reported') return { reported: true };
  const [, scheme = '', host, digits, rest = ''] =
    /^(https?|tcp|grpcs?)(?:$|:(?:\/\/(\[.*?\]|[^:/]+):?)?(\d+(?=\/|$))?(.*)$)/i.exec(plain) ?? [];
  if (host !== undefined && ![...LOOPBACK, target.host, `[${target.host}]`].includes(host)) {
    const problem = `check: must target the instance's host, ${target.host}: omit ${host}`;
    if (scheme !== 'http') throw new TypeError(problem);
    // Version 0.2.0 accepted such a URL, and probed the instance.
    warnIgnoredOption(`${problem} (the host and port of the URL are ignored)`);
    return { http: rest || '/' };
  }
  const protocol = scheme.toLowerCase();
  const tls = protocol.endsWith('s') ? { tls: true } : {};
  const port = digits === undefined ? {} : { port: Number(digits) };
  if (protocol.startsWith('http') && (rest === '' || rest.startsWith('/'))) {
    const urlPort = host === undefined ? {} : { port: protocol === 'https' ? 443 : 80 };
    return { http: rest || '/', ...urlPort, ...port, ...tls };
  }
  if (protocol.startsWith('grpc')) return { grpc: rest.replace(/^\//, ''), ...port, ...tls };
  if (protocol === 'tcp' && rest === '') return { tcp: true, ...port };
  throw new TypeError(`check: invalid value "${text}": use /healthz, tcp or grpc:my.Service`);
}
