// Every field of a health check, described once. Storage, JSON, files, flags, the SDK's options and
// command levels follow from this table. registry.proto documents what the fields mean.
import {
  CHECK_OPTIONS_LEVEL,
  FAILURE_BODY_LEVEL,
  REPORTED_CHECKS_LEVEL,
} from '../levels/replay-levels.ts';
import type { Protos } from '../../schema/messages.ts';
import { camelCase } from '../../text/camel-case.ts';

/** The messages that a check consists of: HealthCheck itself, and one target of some kind. */
export interface CheckParts {
  readonly check: Required<Omit<Protos['HealthCheck'], CheckKind | 'kind'>>;
  readonly http: Required<Protos['HttpCheck']>;
  readonly tcp: Required<Protos['TcpCheck']>;
  readonly grpc: Required<Protos['GrpcCheck']>;
  readonly reported: Required<Protos['ReportedCheck']>;
}
export type CheckKind = NonNullable<Protos['HealthCheck']['kind']>;
export type CheckPart = keyof CheckParts;
export type CheckFieldName = { [Part in CheckPart]: keyof CheckParts[Part] }[CheckPart];

/** The field number of each kind in HealthCheck, and its command level. */
export const CHECK_KINDS = {
  http: { number: 2, level: 0 },
  grpc: { number: 4, level: 0 },
  tcp: { number: 3, level: 0 },
  reported: { number: 9, level: REPORTED_CHECKS_LEVEL },
} as const satisfies Record<CheckKind, object>;
export const KIND_NAMES = Object.keys(CHECK_KINDS) as readonly CheckKind[];

/** The types of fields, each with its stored value when unset. A `name` is trimmed in files. */
const EMPTY_VALUES = {
  text: '',
  name: '',
  address: '',
  statusCodes: '',
  pem: '',
  port: 0,
  count: 0,
  milliseconds: 0,
  boolean: false,
  textMap: new Map<string, string>(),
  checkStatus: undefined,
};
export type CheckFieldType = keyof typeof EMPTY_VALUES;

interface Description {
  readonly type: CheckFieldType;
  /** The command level that introduced the field. A stored command states it. */
  readonly level?: number;
  /** The field applies only to checks that a node runs, or only to those that use TLS. */
  readonly needs?: 'probe' | 'tls';
  readonly flag?: readonly [name: string, argument: string, help: string];
}

/** The field's number in each message that has it. */
type Numbers<Name> = {
  readonly [Part in CheckPart as Name extends keyof CheckParts[Part] ? Part : never]: number;
};

const PROBE = { needs: 'probe' } as const;
const TLS = { needs: 'tls', level: CHECK_OPTIONS_LEVEL } as const;

/** In the order of help texts. */
const TABLE: { readonly [Name in CheckFieldName]: Description & { readonly in: Numbers<Name> } } = {
  name: {
    in: { check: 1 },
    type: 'name',
    flag: ['--check-name', '<name>', 'name of the check (default: its kind)'],
  },
  interval_ms: {
    in: { check: 5 },
    type: 'milliseconds',
    ...PROBE,
    flag: ['--check-interval-ms', '<n>', 'time between checks (default: 10000)'],
  },
  timeout_ms: {
    in: { check: 6 },
    type: 'milliseconds',
    ...PROBE,
    flag: ['--check-timeout-ms', '<n>', 'timeout of a check (default: 2000)'],
  },
  failures_to_unhealthy: {
    in: { check: 7 },
    type: 'count',
    ...PROBE,
    flag: ['--check-failures', '<n>', 'consecutive failures until unhealthy (default: 3)'],
  },
  successes_to_healthy: {
    in: { check: 8 },
    type: 'count',
    ...PROBE,
    flag: ['--check-successes', '<n>', 'consecutive successes until healthy (default: 2)'],
  },
  initial_status: { in: { check: 10 }, type: 'checkStatus', level: REPORTED_CHECKS_LEVEL },
  address: { in: { check: 11 }, type: 'address', level: REPORTED_CHECKS_LEVEL, needs: 'probe' },
  deregister_after_ms: { in: { check: 12 }, type: 'milliseconds', level: REPORTED_CHECKS_LEVEL },
  ttl_ms: { in: { reported: 1 }, type: 'milliseconds' },
  path: { in: { http: 1 }, type: 'text' },
  port: { in: { http: 2, tcp: 1, grpc: 1 }, type: 'port' },
  service: { in: { grpc: 2 }, type: 'name' },
  method: {
    in: { http: 3 },
    type: 'name',
    flag: ['--check-method', '<method>', 'GET, HEAD, OPTIONS, POST, PUT or PATCH (default: GET)'],
  },
  headers: {
    in: { http: 4 },
    type: 'textMap',
    flag: ['--check-header', '<header>', 'request header, "Name: value"; may be repeated'],
  },
  host: {
    in: { http: 6 },
    type: 'name',
    flag: ['--check-host', '<host>', 'Host header (default: host:port of the instance)'],
  },
  body: { in: { http: 12 }, type: 'text', level: REPORTED_CHECKS_LEVEL },
  max_redirects: { in: { http: 13 }, type: 'count', level: REPORTED_CHECKS_LEVEL },
  expected_statuses: {
    in: { http: 7 },
    type: 'statusCodes',
    level: CHECK_OPTIONS_LEVEL,
    flag: ['--check-status', '<codes>', 'status codes that pass (default: 200-299)'],
  },
  warning_statuses: { in: { http: 14 }, type: 'statusCodes', level: REPORTED_CHECKS_LEVEL },
  body_contains: {
    in: { http: 8 },
    type: 'text',
    level: CHECK_OPTIONS_LEVEL,
    flag: ['--check-body', '<text>', 'text that the response body must contain'],
  },
  failure_body_bytes: {
    in: { http: 15 },
    type: 'count',
    level: FAILURE_BODY_LEVEL,
    flag: ['--check-failure-body-bytes', '<n>', 'keep this much of a failing response, up to 512'],
  },
  tls: { in: { http: 5, grpc: 3 }, type: 'boolean' },
  tls_verify: {
    in: { http: 9, grpc: 4 },
    type: 'boolean',
    ...TLS,
    flag: ['--check-tls-verify', '', "verify the instance's certificate"],
  },
  tls_ca: {
    in: { http: 10, grpc: 5 },
    type: 'pem',
    ...TLS,
    flag: ['--check-tls-ca', '<file>', "verify the instance's certificate against this CA file"],
  },
  tls_server_name: {
    in: { http: 11, grpc: 6 },
    type: 'name',
    ...TLS,
    flag: [
      '--check-tls-server-name',
      '<name>',
      'name for SNI and verification (default: the host)',
    ],
  },
};

export interface CheckField extends Description {
  readonly name: CheckFieldName;
  /** The name in camelCase, as in a stored check. */
  readonly key: string;
  readonly in: Readonly<Partial<Record<CheckPart, number>>>;
}

export const CHECK_FIELDS: readonly CheckField[] = Object.entries(TABLE).map(([name, row]) => ({
  name: name as CheckFieldName,
  key: camelCase(name),
  ...row,
}));

export function byPart<T>(build: (part: CheckPart) => T): Readonly<Record<CheckPart, T>> {
  const entries = ['check' as const, ...KIND_NAMES].map((part) => [part, build(part)]);
  return Object.fromEntries(entries);
}

/** The fields of each message by ascending number. One object shape keeps hot loops fast. */
export const FIELDS_OF = byPart((part) =>
  CHECK_FIELDS.flatMap(({ name, key, type, level = 0, needs, in: { [part]: number } }) =>
    number ? [{ name, key, type, level, needs, number, empty: EMPTY_VALUES[type] }] : [],
  ).toSorted((one, other) => one.number - other.number),
);

export const appliesTo = (field: CheckField, kind: CheckKind): boolean =>
  kind in field.in || ('check' in field.in && !(kind === 'reported' && field.needs === 'probe'));

export const kindOf = (check: Protos['HealthCheck']): CheckKind =>
  KIND_NAMES.find((kind) => check[kind]) ?? 'tcp';
