// Describes one instance: whether it gets traffic, why, since when, which node checked it, and how
// to restore traffic.
import { noTrafficReason, type TrafficState } from '../lib/no-traffic-reason.ts';
import { DEFAULT_NAMESPACE } from '../lib/label.ts';
import {
  type RecordedResult,
  decodeInstance,
  type InstanceRecord,
  hasMissedTtl,
  type PastChange,
} from '../registry/index.ts';
import { checkLabel } from './check-labels.ts';
import { hasZeroShare } from './definition-text.ts';
import { attributionText } from './change-text.ts';
import { durationText, timeAgo } from '../lib/time-text.ts';

/** The short reason for getting no traffic, in the same words that the SDK uses. */
export function shortReason(record: InstanceRecord, original = record): string | undefined {
  if (record.status === 'healthy') return undefined;
  if (hasZeroShare(record, original)) return 'at 0% of the split';
  if (record !== original && !record.maintenance) return record.status;
  return noTrafficReason(trafficStateOf(record));
}

function trafficStateOf(record: InstanceRecord): TrafficState {
  const { status, maintenance, health } = record;
  const results = new Map(health?.checks.map(({ name, result }) => [name, result]));
  const checks = decodeInstance(record.encoded).checks.map((check) => ({
    label: checkLabel(check),
    failure: failureOf(results.get(check.name)),
  }));
  return { status, maintenance, missedTtl: hasMissedTtl(record), checks };
}

const failureOf = (result: RecordedResult | undefined): string | undefined =>
  result?.status === 'unhealthy' ? result.output : undefined;

interface Cause {
  /** A clause that follows "gets no traffic:". */
  readonly why: string;
  /** A sentence that describes the remedy. */
  readonly remedy: string;
}

/** The time and history that an explanation refers to. Times are Unix milliseconds. */
export interface ExplainContext {
  readonly nowMs: number;
  /** Time of the last heartbeat. Undefined if it was not fetched. */
  readonly heartbeatMs: number | undefined;
  /** The journal entries that were fetched, newest first. */
  readonly changes: readonly PastChange[];
}

/** For a copy, `original` is the registered instance. */
export function describeInstance(
  record: InstanceRecord,
  context: ExplainContext,
  original = record,
): string {
  const { instanceId, serviceName, status } = record;
  if (hasZeroShare(record, original)) {
    return `${instanceId} gets no traffic: the split of ${serviceName} gives its subset 0%. To change that, use rollcall split.`;
  }
  // The client may lack permission to read the original, so only its status is revealed.
  if (record !== original) {
    const effect = status === 'healthy' ? 'gets traffic' : 'gets no traffic';
    return `${instanceId} ${effect}: its original is ${record.maintenance ? 'in maintenance' : status}.`;
  }
  const [first, ...others] = causesOf(record, context);
  if (first === undefined) return `${instanceId} gets traffic: ${healthyText(record, context)}`;
  const more = others.map(({ why, remedy }) => ` Also, ${why}. ${remedy}`);
  return `${instanceId} gets no traffic: ${first.why}. ${first.remedy}${more.join('')}`;
}

/**
 * Returns every reason why the instance gets no traffic, in the precedence order of
 * registry/status.ts.
 */
function causesOf(record: InstanceRecord, context: ExplainContext): readonly Cause[] {
  const { lifecycle, maintenance, ttlMs } = record;
  const { nowMs, heartbeatMs, changes } = context;
  const causes: Cause[] = [];
  const setHealthy = commandFor(record, 'set-status', 'healthy');
  if (lifecycle === 'draining') {
    const why = `it is draining${attributionText(changes, 'lifecycle', nowMs)}`;
    causes.push({ why, remedy: `To restore traffic, run ${setHealthy}.` });
  }
  if (maintenance) {
    const remedy = `To end maintenance, run ${commandFor(record, 'maintenance off')}.`;
    const why = `it is in maintenance${attributionText(changes, 'maintenance', nowMs)}`;
    causes.push({ why, remedy });
  }
  if (hasMissedTtl(record)) {
    const last = heartbeatMs === undefined ? '' : `, last heartbeat ${timeAgo(heartbeatMs, nowMs)}`;
    const why = `it sent no heartbeat within its TTL of ${durationText(ttlMs)}${last}`;
    const brakeNote =
      'Many instances missed heartbeats at once, so the expiry brake keeps it for up to two minutes.';
    causes.push({ why, remedy: `A heartbeat restores traffic. ${brakeNote}` });
  }
  if (lifecycle === 'starting') {
    const why = `it is starting${attributionText(changes, 'lifecycle', nowMs)}`;
    causes.push({
      why,
      remedy: `It gets traffic once it reports healthy, or after ${setHealthy}.`,
    });
  }
  return [...causes, ...checkCauses(record, nowMs)];
}

function checkCauses(record: InstanceRecord, nowMs: number): readonly Cause[] {
  const { checks, deregisterAfterMs } = decodeInstance(record.encoded);
  return checks.flatMap((check): readonly Cause[] => {
    const result = record.health?.checks.find(({ name }) => name === check.name)?.result;
    const { successesToHealthy: passes } = check;
    const threshold =
      passes === 1 ? 'one successful check' : `${passes} consecutive successful checks`;
    if (result === undefined) {
      const why = `its check ${checkLabel(check)} has no result yet`;
      return [{ why, remedy: `It gets traffic after ${threshold}.` }];
    }
    if (result.status === 'healthy') return [];
    const checkedBy = `checked by ${result.nodeId} ${timeAgo(result.checkedAtMs, nowMs)}`;
    // True if the check was already failing, with a different output, before this result.
    const failedBefore = result.sinceMs < result.checkedAtMs;
    const duration = failedBefore
      ? `, and has failed for ${durationText(nowMs - result.sinceMs)}`
      : '';
    const why = `its check ${checkLabel(check)} fails (${result.output}), ${checkedBy}${duration}`;
    const removal =
      deregisterAfterMs === 0
        ? ''
        : ` It is removed once a check has failed for ${durationText(deregisterAfterMs)}.`;
    return [{ why, remedy: `Traffic resumes after ${threshold}.${removal}` }];
  });
}

/** Returns a CLI command that the user can copy. */
function commandFor(record: InstanceRecord, verb: string, argument?: string): string {
  const { namespace, instanceId } = record;
  const namespaceFlag = namespace === DEFAULT_NAMESPACE ? '' : ` --namespace ${namespace}`;
  return (
    ['rollcall', verb, instanceId, ...(argument === undefined ? [] : [argument])].join(' ') +
    namespaceFlag
  );
}

function healthyText(record: InstanceRecord, { nowMs, heartbeatMs }: ExplainContext): string {
  const { ttlMs, health } = record;
  const results = new Map(health?.checks.map(({ name, result }) => [name, result]));
  const checks = decodeInstance(record.encoded).checks.flatMap((check) => {
    const sinceMs = results.get(check.name)?.sinceMs;
    if (sinceMs === undefined) return [];
    return `Its check ${checkLabel(check)} has passed for ${durationText(nowMs - sinceMs)}.`;
  });
  const last =
    heartbeatMs === undefined ? '' : `sent its last heartbeat ${timeAgo(heartbeatMs, nowMs)}, and `;
  const ttlText = `It ${last}is removed after ${durationText(ttlMs)} without a heartbeat.`;
  return ['it is healthy.', ...(ttlMs === 0 ? [] : [ttlText]), ...checks].join(' ');
}
