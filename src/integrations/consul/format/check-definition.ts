// Parses the checks in Consul's requests and service definitions.
import { InputError } from '../../../shared/model/values/input-error.ts';
import type { RawValue } from '../../../shared/input/raw-value.ts';
import type { CheckStatus, CheckTarget, ReportedTarget } from '../../../core/registry/index.ts';
import { readProbe } from './check-probe.ts';
import { Fields, type ObjectSpec, objectSpec } from './json-fields.ts';
import {
  NODE_MAINTENANCE_ID,
  SERF_CHECK_ID,
  SERVICE_MAINTENANCE_PREFIX,
} from '../../../shared/model/consul/names.ts';

/** A check as the client defined it. Durations are in milliseconds, and 0 if absent. */
export interface CheckDefinition {
  /** The check's position in the request, such as `Checks[1]`. */
  readonly path: string;
  /** '' for the default, which depends on the request. */
  readonly id: string;
  /** Undefined for the default. */
  readonly name: string | undefined;
  readonly notes: string;
  readonly serviceId: string;
  readonly status: CheckStatus | undefined;
  readonly target: CheckTarget | ReportedTarget;
  /** The host to probe; '' for the agent's address. */
  readonly host?: string;
  readonly intervalMs?: number;
  readonly timeoutMs?: number;
  readonly failuresBeforeCritical?: number;
  readonly successBeforePassing?: number;
  readonly deregisterAfterMs?: number;
  /** Only for a catalog check, which is not run. */
  readonly output?: string;
  readonly type?: string;
  readonly ofNode?: boolean;
}

const unsupported = (feature: string): string =>
  `${feature} are not supported: use an HTTP, TCP, GRPC or TTL check`;
const SCRIPTS = `${unsupported('script checks')}, or rollcall agent on the host`;

const AGENT_CHECK = objectSpec(
  [
    'ID',
    'CheckID',
    'Name',
    'Notes',
    'ServiceID',
    'Status',
    'TTL',
    'HTTP',
    'Method',
    'Header',
    'Body',
    'DisableRedirects',
    'TCP',
    'GRPC',
    'GRPCUseTLS',
    'TLSServerName',
    'TLSSkipVerify',
    'Interval',
    'Timeout',
    'SuccessBeforePassing',
    'FailuresBeforeCritical',
    'DeregisterCriticalServiceAfter',
    'Namespace',
    'Partition',
    // Accepted, with no effect.
    'FailuresBeforeWarning',
    'H2PingUseTLS',
    'OutputMaxSize',
    'Shell',
    'Token',
  ],
  {
    Args: SCRIPTS,
    ScriptArgs: SCRIPTS,
    Script: SCRIPTS,
    DockerContainerID: unsupported('Docker checks'),
    AliasService: unsupported('alias checks'),
    AliasNode: unsupported('alias checks'),
    UDP: unsupported('UDP checks'),
    H2PING: unsupported('H2PING checks'),
    OSService: unsupported('OS service checks'),
    TCPUseTLS: 'TCP checks with TLS are not supported: remove it, or use an https URL in HTTP',
  },
);

export type CheckFields = typeof AGENT_CHECK extends ObjectSpec<infer Name> ? Fields<Name> : never;

export const checkFields = (path: string, value: RawValue | undefined): CheckFields =>
  new Fields(path, value, AGENT_CHECK);

/** Of several probes in one check, Consul runs the first in this order. */
const KINDS = ['TTL', 'HTTP', 'TCP', 'GRPC'] as const;
const MAX_COUNT = 2 ** 31 - 1;

export function readAgentCheck(fields: CheckFields, isOnHost = false): CheckDefinition {
  const ttlMs = fields.duration('TTL');
  const intervalMs = fields.duration('Interval');
  const [kind, other] = KINDS.filter((one) => (one === 'TTL' ? ttlMs > 0 : fields.text(one)));
  if (kind === undefined) {
    throw new InputError(fields.path, 'must set one of HTTP, TCP, GRPC and TTL');
  }
  if (kind === 'TTL' && other !== undefined) {
    throw fields.error(other, `cannot be combined with ${kind}: use a separate check for each`);
  }
  if (kind === 'TTL' && intervalMs > 0) {
    throw fields.error('Interval', 'cannot be combined with TTL: remove it');
  }
  if (kind !== 'TTL' && intervalMs === 0) {
    throw fields.error('Interval', `is required with ${kind}: use a value such as 10s`);
  }
  return {
    path: fields.path,
    id: unreservedId(fields.pathTo('CheckID'), fields.text('ID') || fields.text('CheckID')),
    name: fields.text('Name') || undefined,
    notes: fields.text('Notes'),
    serviceId: fields.text('ServiceID'),
    status: readStatus(fields.pathTo('Status'), fields.text('Status')),
    intervalMs,
    timeoutMs: fields.duration('Timeout'),
    failuresBeforeCritical: fields.integer('FailuresBeforeCritical', MAX_COUNT),
    successBeforePassing: fields.integer('SuccessBeforePassing', MAX_COUNT),
    deregisterAfterMs: fields.duration('DeregisterCriticalServiceAfter'),
    ...(kind === 'TTL'
      ? { target: { kind: 'reported', ttlMs } }
      : readProbe(kind, fields, isOnHost)),
  };
}

/** Rejects the ids of the checks that Rollcall adds itself. */
export function unreservedId(path: string, id: string): string {
  const isReserved =
    id === SERF_CHECK_ID || id === NODE_MAINTENANCE_ID || id.startsWith(SERVICE_MAINTENANCE_PREFIX);
  if (isReserved) throw new InputError(path, 'is reserved for a built-in check: use another id');
  return id;
}

const STATUSES = new Map<string, CheckStatus>([
  ['passing', 'healthy'],
  ['warning', 'warning'],
  ['critical', 'unhealthy'],
]);

/** Returns undefined for ''. */
export function readStatus(path: string, text: string): CheckStatus | undefined {
  const status = STATUSES.get(text);
  if (status !== undefined || text === '') return status;
  throw new InputError(path, 'must be passing, warning or critical');
}

const CATALOG_CHECK = objectSpec([
  'CheckID',
  'Name',
  'Notes',
  'ServiceID',
  'Status',
  'Output',
  'Type',
  // Accepted, with no effect.
  'Node',
  'ServiceName',
  'ServiceTags',
  'Definition',
  'Interval',
  'Timeout',
  'Namespace',
  'Partition',
  'CreateIndex',
  'ModifyIndex',
]);

/** A check of catalog/register. It is not run, and keeps its Status. */
export function readCatalogCheck(path: string, value: RawValue): CheckDefinition {
  const fields = new Fields(path, value, CATALOG_CHECK);
  const id = fields.text('CheckID') || fields.requiredText('Name', 'set CheckID or Name');
  const serviceId = fields.text('ServiceID');
  return {
    path,
    id: serviceId === '' && id === SERF_CHECK_ID ? id : unreservedId(fields.pathTo('CheckID'), id),
    name: fields.text('Name'),
    notes: fields.text('Notes'),
    serviceId,
    status: readStatus(fields.pathTo('Status'), fields.text('Status')),
    target: { kind: 'reported', ttlMs: 0 },
    output: fields.text('Output'),
    type: fields.text('Type'),
  };
}
