// A health check as nodes hold it: camelCase names, and the oneof as `target`.
import type { Protos } from '../../schema/messages.ts';
import type { CamelCase } from '../../text/camel-case.ts';
import {
  byPart,
  CHECK_KINDS,
  type CheckKind,
  type CheckPart,
  type CheckParts,
  FIELDS_OF,
} from './check-fields.ts';

/** `warning` passes: it keeps the instance in rotation. */
export type CheckStatus = 'healthy' | 'warning' | 'unhealthy';

/** Both are indexed by the values of rollcall.v1.CheckStatus. */
export const CHECK_STATUS_BY_NUMBER = [undefined, 'healthy', 'warning', 'unhealthy'] as const;
export const CHECK_STATUS_NAMES = [
  'CHECK_STATUS_UNSPECIFIED',
  'PASSING',
  'WARNING',
  'CRITICAL',
] as const;

export type Stored<Message> = {
  readonly [Name in keyof Message as CamelCase<Name>]: string extends keyof Message[Name]
    ? ReadonlyMap<string, Message[Name][keyof Message[Name]]>
    : Readonly<Message[Name]>;
};
type Target<Kind extends CheckKind> = { readonly kind: Kind } & Stored<CheckParts[Kind]>;

export type HttpTarget = Target<'http'>;
export type GrpcTarget = Target<'grpc'>;
export type ReportedTarget = Target<'reported'>;
/** What an active check probes. */
export type CheckTarget = HttpTarget | Target<'tcp'> | GrpcTarget;
export type TlsSettings = Pick<GrpcTarget, keyof GrpcTarget & `tls${string}`>;

/** The times and thresholds of a reported check. */
export const NO_PROBES = {
  intervalMs: 0,
  timeoutMs: 0,
  failuresToUnhealthy: 0,
  successesToHealthy: 0,
};

/**
 * A registered check. Defaults are filled in, except that port 0 and host '' refer to the
 * instance's own. Fields other than the name, times and thresholds are absent unless they are set.
 */
export type HealthCheck = Partial<Omit<Stored<CheckParts['check']>, 'initialStatus'>> &
  Readonly<typeof NO_PROBES> & {
    readonly name: string;
    readonly target: CheckTarget | ReportedTarget;
    readonly initialStatus?: CheckStatus;
  };

/** A part of a check, for access by the names in the field table. */
export type Values = Record<string, unknown>;

/** Each part without any field set. */
export const EMPTY = byPart((kind) =>
  kind === 'check'
    ? { name: '', target: { kind: 'tcp', port: 0 }, ...NO_PROBES }
    : Object.fromEntries([['kind', kind], ...FIELDS_OF[kind].map((one) => [one.key, one.empty])]),
) as { readonly check: HealthCheck } & { readonly [Kind in CheckKind]: Target<Kind> };
export const { http: EMPTY_HTTP_TARGET, grpc: EMPTY_GRPC_TARGET } = EMPTY;

/** Converts to the generated type, with every field present. */
export function checkMessage(check: HealthCheck): Protos['HealthCheck'] {
  const message = partMessage('check', check);
  message[check.target.kind] = partMessage(check.target.kind, check.target);
  return message;
}

function partMessage(part: CheckPart, values: Values): Values {
  const message: Values = {};
  for (const { name, key, type, empty } of FIELDS_OF[part]) {
    const value = values[key] ?? empty;
    if (type === 'textMap') message[name] = Object.fromEntries(value as Map<string, string>);
    else if (type !== 'checkStatus') message[name] = value;
    else message[name] = CHECK_STATUS_NAMES[CHECK_STATUS_BY_NUMBER.indexOf(value as CheckStatus)];
  }
  return message;
}

/** The command level of the newest field that is set; 0 if all are as old as checks. */
export function levelOfCheck(check: HealthCheck): number {
  const { kind } = check.target;
  return Math.max(CHECK_KINDS[kind].level, levelOf('check', check), levelOf(kind, check.target));
}

function levelOf(part: CheckPart, values: Values): number {
  let highest = 0;
  for (const { key, level, empty } of FIELDS_OF[part]) {
    if (level > highest && (values[key] ?? empty) !== empty) highest = level;
  }
  return highest;
}
