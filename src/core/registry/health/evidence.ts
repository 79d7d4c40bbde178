// What a TCP probe of a candidate proves (docs/adr/0104). Read-only. Changing a rule here requires a
// new command level.
import { entriesOf, findService, type ServiceEntry } from '../catalog/catalog.ts';
import type { CheckResultItem } from '../model/command.ts';
import { candidateOf, failureOf, hasMissedTtl } from '../instance/instance-state.ts';
import type { RegistryState } from '../state/registry-state.ts';
import type { Failure, Finding, HealthCheck, InstanceRecord } from '../instance/types.ts';
import { limitMsOf } from '../state/protection-state.ts';

/** The check name under which `recordChecks` carries a finding. No registered check can have it. */
export const CANDIDATE_PROBE = '_candidate';

const FINDINGS = { healthy: 'accepts', warning: 'unknown', unhealthy: 'refuses' } as const;

export type ProbeResult = Pick<CheckResultItem, 'status' | 'refusedAtMs'>;

/** Whether the nodes run the check against the instance's host and main port, as they do a probe. */
export const isAtOwnAddress = (
  { target, address }: HealthCheck,
  { host, port }: { readonly host: string; readonly port: number },
): boolean =>
  target.kind !== 'reported' && (target.port || port) === port && (address ?? host) === host;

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
  { namespace, serviceName: name }: InstanceRecord,
  { kind, atMs, windowMs }: Failure,
): number | undefined {
  const service = findService(state.catalog, namespace, name);
  if (kind !== 'failed' || service === undefined) return undefined;
  const { lastMs, isMost } = lastIncidentOf(service);
  return isMost && atMs + windowMs >= lastMs ? limitMsOf(state, { namespace, name }) : undefined;
}

interface Incident {
  readonly revision: number;
  /** The time of the service's last failure. */
  readonly lastMs: number;
  /** Most of the service failed within a window before then. */
  readonly isMost: boolean;
}

/** Every probe asks, so the service is scanned once for each of its revisions. */
const incidents = new WeakMap<ServiceEntry, Incident>();

function lastIncidentOf(service: ServiceEntry): Incident {
  const { revision } = service;
  const known = incidents.get(service);
  if (known?.revision === revision) return known;
  const failures = [...entriesOf(service, ['healthy', 'starting', 'unhealthy'])].flatMap(
    ({ record }) => failureOf(record) ?? [],
  );
  const lastMs = failures.reduce((max, { atMs }) => Math.max(max, atMs), 0);
  const together = failures.filter(({ atMs, windowMs }) => atMs + windowMs >= lastMs);
  const incident = { revision, lastMs, isMost: isMostOf(together.length, service.ownHealthy) };
  incidents.set(service, incident);
  return incident;
}
