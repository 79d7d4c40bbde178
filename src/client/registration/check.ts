// Health checks as an application defines them, converted to rollcall.v1.HealthCheck.
import type { HealthCheck } from '../../shared/schema/gen/rollcall/v1/HealthCheck.ts';
import { parseInteger } from '../core/options/number-field.ts';
import { checkOptions } from '../core/options/option-names.ts';
import {
  appliesTo,
  CHECK_FIELDS,
  type CheckField,
  type CheckFieldType,
  type CheckKind,
  KIND_NAMES,
} from '../../shared/model/instance/check-fields.ts';
import type { CamelCase } from '../../shared/text/camel-case.ts';
import { parseShorthand } from '../../shared/model/instance/check-text.ts';
import { messageOf } from '../../shared/lib/errors.ts';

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
  /** HTTP only: GET (the default), HEAD, OPTIONS, POST, PUT or PATCH. */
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
  /** HTTP only: how much of a failing response the result keeps, at most 512. Default: 0. */
  readonly failureBodyBytes?: number;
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

const STATUSES = { passing: 'PASSING', warning: 'WARNING', critical: 'CRITICAL' } as const;

/** Compilation fails here if Check lacks a field of the table. */
function optionOf({ name, key }: CheckField): keyof Check {
  if (name === 'path') return 'http';
  return name === 'service' ? 'grpc' : (key as CamelCase<typeof name>);
}

const CHECK_OPTIONS = Object.fromEntries(
  [...KIND_NAMES, ...CHECK_FIELDS.map(optionOf)].map((option) => [option, true]),
) as Record<keyof Check, true>;

/** Throws a TypeError that names the field. The registry validates the values. */
export function toCheckProto(given: string | Check, target: Target): HealthCheck {
  const check = typeof given === 'string' ? parseCheck(given, target) : given;
  checkOptions(check, CHECK_OPTIONS);
  const kind = chooseKind(check);
  const probe: Record<string, unknown> = {};
  const message: Record<string, unknown> = { [kind]: probe };
  // The table lists `port` before `tls`, and `tls` before the fields that need it.
  for (const field of CHECK_FIELDS.filter((one) => appliesTo(one, kind))) {
    const option = optionOf(field);
    if (field.needs === 'tls' && probe['tls'] !== true && Boolean(check[option]))
      throw new TypeError(`check.${option}: applies only with TLS: set check.tls`);
    let value = CONVERTERS[field.type](`check.${option}`, check[option]);
    if (option === 'tls' && typeof check.tls !== 'boolean')
      value = target.tls && (probe['port'] === 0 || probe['port'] === target.port);
    if (value !== undefined) (kind in field.in ? probe : message)[field.name] = value;
  }
  if (Boolean(probe['tls_ca']) && check.tlsVerify === false) {
    throw new TypeError('check.tlsCa: turns verification on: remove either it or tlsVerify: false');
  }
  return message;
}

/** Throws a TypeError that names `field`. */
export function toStatusProto(field: string, status: CheckStatus): (typeof STATUSES)[CheckStatus] {
  if (Object.hasOwn(STATUSES, status)) return STATUSES[status];
  throw new TypeError(`${field}: invalid value "${status}": use passing, warning or critical`);
}

function chooseKind(check: Check): CheckKind {
  const isSet = (field: keyof Check): boolean =>
    check[field] !== undefined && check[field] !== false;
  const [kind, other] = KIND_NAMES.filter(isSet);
  if (kind === undefined) throw new TypeError('check: must set http, tcp, grpc or reported');
  if (other !== undefined) {
    throw new TypeError(
      `check.${other}: cannot be combined with check.${kind}: pass an array of checks`,
    );
  }
  for (const field of CHECK_FIELDS.filter((one) => !appliesTo(one, kind)).map(optionOf)) {
    if (!isSet(field) || field === 'http' || field === 'grpc') continue;
    throw new TypeError(`check.${field}: does not apply to a ${kind} check`);
  }
  return kind;
}

const toUint32 = (field: string, value: unknown): number =>
  parseInteger(field, value ?? 0, 0, 2 ** 32 - 1);

/** Each returns the protobuf default for undefined, and throws a TypeError that names `field`. */
const CONVERTERS: Record<CheckFieldType, (field: string, value: unknown) => unknown> = {
  text: toText,
  name: toText,
  address: toText,
  pem: (field, value) =>
    value instanceof Uint8Array ? new TextDecoder().decode(value) : toText(field, value),
  statusCodes: (_field, value) => [(value as Check['expectedStatuses']) ?? []].flat().join(','),
  port: (field, value) => parseInteger(field, value ?? 0, 0, 65_535),
  count: toUint32,
  milliseconds: toUint32,
  boolean: toBoolean,
  textMap: toHeaders,
  checkStatus: (field, value) =>
    value === undefined ? undefined : toStatusProto(field, value as CheckStatus),
};

function toHeaders(field: string, headers: unknown): object {
  // Also accepts a Map or a Headers object, which have no enumerable properties.
  const entries: [string, unknown][] =
    Symbol.iterator in Object(headers)
      ? [...(headers as Iterable<[string, unknown]>)]
      : Object.entries(Object(headers));
  const pairs = entries.map((entry) => {
    const [name, value] = Array.isArray(entry) ? entry : [];
    if (typeof value === 'string' || typeof value === 'number') return [name, String(value)];
    throw new TypeError(`${field}${name === undefined ? '' : `.${name}`}: must be a string`);
  });
  return Object.fromEntries(pairs);
}

function toText(field: string, value: unknown): string {
  const text = value ?? '';
  if (typeof text === 'string') return text;
  throw new TypeError(`${field}: must be a string`);
}

function toBoolean(field: string, value: unknown = false): boolean {
  if (typeof value === 'boolean') return value;
  throw new TypeError(
    `${field}: must be true or false, not ${value === null ? 'null' : typeof value}`,
  );
}

/** Converts the forms of `--check` to options. */
function parseCheck(text: string, target: Target): Check {
  try {
    const { http, grpc, tcp, reported } = parseShorthand('check', text, target);
    if (reported) return { reported: true, ttlMs: reported.ttl_ms ?? 0 };
    const { path = '', service = '', ...options } = { ...http, ...grpc, ...tcp };
    return { ...options, ...(http ? { http: path } : grpc ? { grpc: service } : { tcp: true }) };
  } catch (cause) {
    throw new TypeError(messageOf(cause), { cause });
  }
}
