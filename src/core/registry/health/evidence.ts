// What a TCP probe of a candidate proves, and what its own connection to a node does
// (docs/design/health.md). Read-only. Changing a rule here requires a new command level.
import { CONNECTION_LEVEL } from '../../../shared/model/levels/command-levels.ts';
import { entriesOf, findService, type ServiceEntry } from '../catalog/catalog.ts';
import type { CheckResultItem, ConnectionState } from '../model/command.ts';
import { candidateOf, failureOf, hasMissedTtl } from '../instance/instance-state.ts';
import type { RegistryState } from '../state/registry-state.ts';
import type { Failure, Finding, InstanceRecord } from '../instance/types.ts';
import { activeLastResort, hasEndedFor, limitMsOf } from '../state/protection-state.ts';

/** The check name under which `recordChecks` carries a finding. No registered check can have it. */
export const CANDIDATE_PROBE = '_candidate';
/** The same for the `connection` of an instance that is already a candidate. */
export const CONNECTION_CHANGE = '_connection';

const FINDINGS = { healthy: 'accepts', warning: 'unknown', unhealthy: 'refuses' } as const;

export type ProbeResult = Pick<CheckResultItem, 'status' | 'refusedAtMs'>;

export function withConnection(failure: Failure, connection: ConnectionState | undefined): Failure {
  const { isConnected: _, ...rest } = failure;
  if (connection === undefined) return rest;
  return { ...rest, isConnected: true, ...(connection === 'reached' && { wasReached: true }) };
}

/** Returns the candidate's failure with that connection, or undefined if nothing changes. */
export function afterConnectionChange(
  record: InstanceRecord,
  connection: ConnectionState | undefined,
): Failure | undefined {
  const failure = candidateOf(record);
  const isSame = (failure?.isConnected === true) === (connection !== undefined);
  return failure === undefined || isSame ? undefined : withConnection(failure, connection);
}

const sendsHeartbeats = (record: InstanceRecord): boolean =>
  record.ttlMs > 0 && !hasMissedTtl(record);

/** Returns the candidate's failure after a probe, or undefined if the probe changes nothing. */
export function afterProbe(
  state: RegistryState,
  record: InstanceRecord,
  { status, refusedAtMs }: ProbeResult,
): Failure | undefined {
  const failure = candidateOf(record);
  if (failure === undefined) return undefined;
  const finding = FINDINGS[status];
  if (hasStopped(record, failure, finding)) return { ...failure, kind: 'stopped' };
  if (refusedAtMs !== undefined && failure.wasReached)
    return { ...failure, kind: 'stopped', ...(sendsHeartbeats(record) && { isProvisional: true }) };
  // A refusal is remembered, because the next program at the address will accept.
  if (failure.finding === 'refuses') return undefined;
  const isAccepted = finding === 'accepts';
  const extendedMs =
    isAccepted || failure.kind === 'mirrored'
      ? (failure.extendedMs ?? extensionOf(state, record, failure))
      : undefined;
  if (finding === failure.finding && extendedMs === failure.extendedMs) return undefined;
  return { ...failure, finding, extendedMs, wasReached: isAccepted || failure.wasReached };
}

/** A firewall refuses too, so a refusal counts only at an address that accepts before or after it. */
function hasStopped(record: InstanceRecord, failure: Failure, finding: Finding): boolean {
  if (finding === 'accepts') return failure.finding === 'refuses';
  return finding === 'refuses' && failure.wasReached === true && !sendsHeartbeats(record);
}

/** One failure alone is no loss: its address may have been reused before the first probe. */
export const isMostOf = (failed: number, healthy: number): boolean => failed > Math.max(1, healthy);

function extensionOf(
  state: RegistryState,
  { namespace, serviceName: name, instanceId }: InstanceRecord,
  failure: Failure,
): number | undefined {
  const { kind, atMs, windowMs } = failure;
  const service = findService(state.catalog, namespace, name);
  if (kind !== 'failed' || service === undefined) return undefined;
  // Spares the scan while a minority has failed, such as one instance of a large service.
  if (!isMostOf(service.failures, service.ownHealthy)) return undefined;
  const { lastMs, isMost, running } = lastIncidentOf(service);
  if (!isMost || atMs + windowMs < lastMs) return undefined;
  if (state.level >= CONNECTION_LEVEL) {
    if (running.every((id) => id === instanceId)) return undefined;
    // An extension after the time limit would start a second last resort for the same failure.
    const sinceMs = activeLastResort(state, service)?.stored.sinceMs ?? state.registryTimeMs;
    if (atMs + windowMs < sinceMs || hasEndedFor(state, service, failure)) return undefined;
  }
  return limitMsOf(state, { namespace, name });
}

const seemsToRun = ({ kind, finding, isConnected }: Failure): boolean =>
  kind === 'failed' && (finding === 'accepts' || isConnected === true);

interface Incident {
  readonly revision: number;
  /** The time of the service's last failure. */
  readonly lastMs: number;
  /** Most of the service failed within a window before then. */
  readonly isMost: boolean;
  /** The ids of those instances that accept connections or have their own. */
  readonly running: readonly string[];
}

/** Every probe asks, so the service is scanned once for each of its revisions. */
const incidents = new WeakMap<ServiceEntry, Incident>();

function lastIncidentOf(service: ServiceEntry): Incident {
  const { revision } = service;
  const known = incidents.get(service);
  if (known?.revision === revision) return known;
  const failures = [...entriesOf(service, ['healthy', 'starting', 'unhealthy'])].flatMap(
    ({ record }) => {
      const failure = failureOf(record);
      return failure === undefined ? [] : { ...failure, id: record.instanceId };
    },
  );
  const lastMs = failures.reduce((max, { atMs }) => Math.max(max, atMs), 0);
  const together = failures.filter(({ atMs, windowMs }) => atMs + windowMs >= lastMs);
  const isMost = isMostOf(together.length, service.ownHealthy);
  const running = together.filter(seemsToRun).map(({ id }) => id);
  const incident = { revision, lastMs, isMost, running };
  incidents.set(service, incident);
  return incident;
}
