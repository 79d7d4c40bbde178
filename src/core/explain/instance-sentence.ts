// Describes one instance: whether it gets traffic, why, since when, which node checked it, and how
// to restore traffic.
import {
  ADDRESS_CHECK,
  AGENT_MAINTENANCE,
  type Condition,
  CONDITIONS,
  serviceMaintenanceOf,
  withPort,
  LIVENESS_CHECK,
  TTL_EXPIRED,
} from '../../shared/model/health/condition.ts';
import { noTrafficReason } from '../../shared/model/health/no-traffic-reason.ts';
import { DEFAULT_NAMESPACE } from '../../shared/model/values/label.ts';
import { shellWord, printable } from '../../shared/text/printable.ts';
import { NODE_CHECK } from '../../shared/model/consul/stored-node.ts';
import {
  decodeEndpoint,
  isElectionLease,
  isStandbyRecord,
  recordCondition,
  type HealthCheck,
  type RecordedResult,
  decodeInstance,
  type InstanceRecord,
  hasMissedTtl,
  isFailingAtSource,
  type PastChange,
  stateOf,
} from '../registry/index.ts';
import { checkLabel, checkSubject, outputText } from './check-labels.ts';
import { attributionText } from './change-text.ts';
import { stateNote } from './state-note.ts';
import { durationText, timeAgo } from '../../shared/text/time-text.ts';

export function conditionOf(
  { status, encoded }: InstanceRecord,
  original: InstanceRecord,
): Condition {
  const condition = recordCondition(original, original.encoded, status);
  if (condition === 'starting' && isStandbyRecord(original)) return 'standby';
  return withPort(condition, decodeEndpoint(encoded).port);
}

/** The short reason for getting no traffic, in the same words that the SDK uses. */
export function shortReason(record: InstanceRecord, original = record): string | undefined {
  const condition = conditionOf(record, original);
  return condition === 'last_resort'
    ? 'in use as a last resort'
    : noTrafficReason(condition, checkSummaries(record));
}

/** The registered checks, and that of a container's address if it fails. */
export function checkSummaries(record: InstanceRecord): Parameters<typeof noTrafficReason>[1] {
  const own = decodeInstance(record.encoded).checks.map((check) => ({
    label: checkLabel(check),
    failure: failureOf(resultOf(record, check.name)),
  }));
  const failure = failureOf(resultOf(record, ADDRESS_CHECK));
  return failure === undefined ? own : [{ label: ADDRESS_CHECK, failure }, ...own];
}

const failureOf = (result: RecordedResult | undefined): string | undefined =>
  result?.status === 'unhealthy' ? result.output : undefined;

interface Cause {
  /** A clause that follows "gets no traffic:". */
  readonly why: string;
  /** A sentence that describes the remedy. */
  readonly remedy: string;
  /** What to do, if `remedy` only says when traffic resumes. */
  readonly action?: string;
}

/** The time and history that an explanation refers to. Times are Unix milliseconds. */
export interface ExplainContext {
  readonly nowMs: number;
  /** Time of the last heartbeat. Undefined if it was not fetched. */
  readonly heartbeatMs: number | undefined;
  /** The journal entries that were fetched, newest first. */
  readonly changes: readonly PastChange[];
  /** Whether the instance can be a last resort. */
  readonly isCandidate?: boolean;
}

/** For a copy, `original` is the registered instance. */
export function describeInstance(
  record: InstanceRecord,
  context: ExplainContext,
  original = record,
): string {
  const { instanceId, serviceName, status } = record;
  const condition = conditionOf(record, original);
  const isLastResort = condition === 'last_resort';
  const traffic = isLastResort ? 'gets traffic only as a last resort' : 'gets traffic';
  const effect = CONDITIONS[condition].exclusion === undefined ? traffic : 'gets no traffic';
  if (condition === 'zero_share') {
    return `${instanceId} gets no traffic: the split of ${serviceName} gives its subset 0%. To change that, use rollcall split.`;
  }
  // The client may lack permission to read the original, so only its condition is revealed.
  if (record !== original) {
    const state = CONDITIONS[condition].exclusion ?? (isLastResort ? 'unhealthy' : status);
    return `${instanceId} ${effect}: its original is ${state}.`;
  }
  const [first, ...others] = causesOf(record, context);
  if (first === undefined)
    return `${instanceId} ${effect}: ${healthyText(record, context)}${originText(record)}`;
  const more = others.map(({ why, remedy }) => ` Also, ${why}. ${remedy}`);
  return `${instanceId} ${isLastResort ? effect : 'gets no traffic'}: ${first.why}. ${first.remedy}${more.join('')}${stateNote(record, context.isCandidate === true)}${originText(record)}`;
}

/** What to do about the instance's first cause, or ''. */
export function remedyOf(record: InstanceRecord, nowMs: number): string {
  const [first] = causesOf(record, { nowMs, heartbeatMs: undefined, changes: [] });
  return first?.action ?? first?.remedy ?? '';
}

/**
 * Returns every reason why the instance gets no traffic, in the precedence order of
 * core/registry/instance/status.ts.
 */
function causesOf(record: InstanceRecord, context: ExplainContext): readonly Cause[] {
  const { lifecycle, maintenance, ttlMs } = record;
  const { nowMs, heartbeatMs, changes } = context;
  const causes: Cause[] = [];
  const setHealthy = commandFor(record, 'set-status', 'healthy');
  const isElected = isElectionLease(record) || isStandbyRecord(record);
  if (isElected && lifecycle !== 'serving') {
    const step = lifecycle === 'starting' ? 'taking over' : 'handing over';
    const command = commandFor({ ...record, instanceId: record.serviceName }, 'active');
    causes.push({
      why: `it is ${isStandbyRecord(record) ? 'a standby' : step}`,
      remedy: `See ${command}.`,
    });
  } else if (lifecycle === 'draining') {
    const consul = consulMaintenanceOf(record);
    const reason = consul?.reason ? ` ("${consul.reason}")` : '';
    const state = consul === undefined ? 'draining' : `in Consul maintenance mode${reason}`;
    const command = consul === undefined ? setHealthy : `${consul.command} on its agent`;
    const why = `it is ${state}${attributionText(changes, 'lifecycle', nowMs)}`;
    causes.push({ why, remedy: `To restore traffic, run ${command}.` });
  }
  if (maintenance) {
    const remedy = `To end maintenance, run ${commandFor(record, 'maintenance off')}.`;
    const why = `it is in maintenance${attributionText(changes, 'maintenance', nowMs)}`;
    causes.push({ why, remedy });
  }
  if (stateOf(record).kind === 'crashed') {
    const why =
      'it has crashed: its connection to the registry closed, and its port then refused connections';
    causes.push({ why, remedy: 'A heartbeat restores traffic.', action: 'Restart its process.' });
  } else if (hasMissedTtl(record)) {
    const hasSent = heartbeatMs !== undefined && heartbeatMs > record.registeredAtMs;
    const last = hasSent ? `, last heartbeat ${timeAgo(heartbeatMs, nowMs)}` : '';
    const why =
      stateOf(record).kind === 'restored'
        ? 'it was restored from a backup, and has sent no heartbeat since'
        : `it sent no heartbeat within its TTL of ${durationText(ttlMs)}${last}`;
    const effect = record.status === 'healthy' ? 'makes it healthy again' : 'restores traffic';
    const action = 'Check that its process runs, and can reach the registry.';
    causes.push({ why, remedy: `A heartbeat ${effect}.`, action });
  }
  if (isFailingAtSource(record)) {
    const why = 'it has failed in its source cluster, which uses it as a last resort';
    causes.push({ why, remedy: 'Run rollcall explain there for the cause.' });
  }
  if (lifecycle === 'starting' && !isElected) {
    const why = `it is starting${attributionText(changes, 'lifecycle', nowMs)}`;
    causes.push({
      why,
      remedy: `It gets traffic once it reports healthy, or after ${setHealthy}.`,
    });
  }
  return [
    ...causes,
    ...agentCauses(record, nowMs),
    ...nodeCauses(record),
    ...addressCauses(record),
    ...checkCauses(record, nowMs),
  ];
}

/** The printable reason, and the command that ends the maintenance. `record` must be draining. */
function consulMaintenanceOf({
  encoded,
  instanceId,
}: InstanceRecord): { readonly reason: string; readonly command: string } | undefined {
  const { origin } = decodeInstance(encoded);
  const mode = serviceMaintenanceOf(origin);
  if (mode === undefined) return undefined;
  const suffix = `:${origin?.agent}`;
  const plainId = instanceId.endsWith(suffix) ? instanceId.slice(0, -suffix.length) : instanceId;
  const argument = shellWord(printable(mode.id ?? plainId));
  return { reason: printable(mode.reason), command: `consul maint -disable -service ${argument}` };
}

const resultOf = ({ health }: InstanceRecord, check: string): RecordedResult | undefined =>
  health?.checks.find(({ name }) => name === check)?.result;

function agentCauses(record: InstanceRecord, nowMs: number): readonly Cause[] {
  const result = resultOf(record, AGENT_MAINTENANCE);
  if (result === undefined) return [];
  const agent = decodeInstance(record.encoded).origin?.agent ?? '';
  const duration = durationText(nowMs - result.sinceMs);
  const why = `its agent ${agent} has been in maintenance for ${duration}${outputText(result)}`;
  return [{ why, remedy: "Traffic resumes when the agent's maintenance mode ends." }];
}

function nodeCauses(record: InstanceRecord): readonly Cause[] {
  const result = resultOf(record, NODE_CHECK);
  if (result?.status !== 'unhealthy') return [];
  const why = `its Consul node is critical${outputText(result)}`;
  return [{ why, remedy: 'Traffic resumes when the node is healthy.' }];
}

function addressCauses(record: InstanceRecord): readonly Cause[] {
  const result = resultOf(record, ADDRESS_CHECK);
  if (result?.status !== 'unhealthy' || isAgentSilent(record)) return [];
  const why = `another container may have its address${outputText(result)}`;
  return [{ why, remedy: 'Check that the container and rollcall agent run.' }];
}

const isAgentSilent = (record: InstanceRecord): boolean =>
  failureOf(resultOf(record, LIVENESS_CHECK)) === TTL_EXPIRED;

const START_AGENT = 'Start rollcall agent on its host, or restore its connection to the registry.';

function checkCauses(record: InstanceRecord, nowMs: number): readonly Cause[] {
  const { checks, deregisterAfterMs } = decodeInstance(record.encoded);
  const isAgents = ({ name }: HealthCheck): boolean =>
    name === LIVENESS_CHECK && isAgentSilent(record);
  const agentFirst = checks.toSorted((a, b) => Number(isAgents(b)) - Number(isAgents(a)));
  return agentFirst.flatMap((check): readonly Cause[] => {
    const result = resultOf(record, check.name);
    const recovery = recoveryText(record, check);
    if (result === undefined) {
      const why = `its check ${checkSubject(check)} has no result yet`;
      return [{ why, remedy: `It gets traffic after ${recovery}.` }];
    }
    if (result.status !== 'unhealthy') return [];
    const afterMs = check.deregisterAfterMs ?? deregisterAfterMs;
    const own = isAgents(check) ? `the check ${LIVENESS_CHECK}` : 'this check';
    const which = check.deregisterAfterMs === undefined ? 'a check' : own;
    const removal =
      afterMs === 0 ? '' : ` It is removed once ${which} has failed for ${durationText(afterMs)}.`;
    if (isAgents(check)) {
      const address = failureOf(resultOf(record, ADDRESS_CHECK));
      const why = `the reports of rollcall agent have been overdue for ${durationText(nowMs - result.sinceMs)}${address ? `, and ${printable(address)}` : ''}`;
      return [{ why, remedy: START_AGENT + removal, action: START_AGENT }];
    }
    const why = `its check ${checkSubject(check)} ${failureText(check, result, nowMs)}`;
    const effect = record.status === 'healthy' ? 'It is healthy again' : 'Traffic resumes';
    const action = `Repair the instance, or correct its check ${checkSubject(check)}.`;
    return [{ why, remedy: `${effect} after ${recovery}.${removal}`, action }];
  });
}

/** What makes the check pass, as a noun phrase. */
function recoveryText(record: InstanceRecord, check: HealthCheck): string {
  const { name, target, successesToHealthy: passes } = check;
  if (target.kind === 'reported') {
    if (name === LIVENESS_CHECK) return 'the next report of rollcall agent on its host';
    const isRunByAgent = target.ttlMs === 0 && resultOf(record, LIVENESS_CHECK) !== undefined;
    if (isRunByAgent) return 'a passing result from rollcall agent on its host';
    return `a report such as ${commandFor(record, 'report-check', `passing --check-name ${name}`)}`;
  }
  return passes === 1 ? 'one successful check' : `${passes} consecutive successful checks`;
}

function failureText({ target }: HealthCheck, result: RecordedResult, nowMs: number): string {
  const duration = durationText(nowMs - result.sinceMs);
  if (target.kind === 'reported') {
    const ttl =
      target.ttlMs === 0 ? '' : `, and needs a report every ${durationText(target.ttlMs)}`;
    return `has been critical for ${duration}${outputText(result)}${ttl}`;
  }
  if (result.nodeId === '') return 'still has its initial status, critical';
  // Only changed results are recorded, so the time of the latest probe is unknown.
  return `fails${outputText(result)}, checked by ${result.nodeId}, failing since ${timeAgo(result.sinceMs, nowMs)}`;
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
  const { ttlMs } = record;
  const { checks, permanent, port } = decodeInstance(record.encoded);
  const results = checks.flatMap((check) => {
    const result = resultOf(record, check.name);
    return result === undefined
      ? []
      : `Its check ${checkSubject(check)} ${passText(check, result, nowMs)}.`;
  });
  const last =
    heartbeatMs === undefined ? '' : `${heartbeatText(record, heartbeatMs, nowMs)}, and `;
  // Only an extension keeps an instance healthy beyond the bound of guarantee G8.
  const isExtended = heartbeatMs !== undefined && nowMs - heartbeatMs > 1.01 * ttlMs + 1000;
  const ttlText = isExtended
    ? `It ${last}its TTL of ${durationText(ttlMs)} is extended, because the registry may have missed heartbeats during an election, a pause or overload. For a lasting cause, see rollcall status.`
    : `It ${last}is removed after ${durationText(ttlMs)} without a heartbeat.`;
  return [
    port === 0 ? 'it is healthy, but cannot be called.' : 'it is healthy.',
    ...(ttlMs === 0 ? [] : [ttlText]),
    ...(permanent === true ? ['It is permanent, and needs no heartbeats.'] : []),
    ...results,
  ].join(' ');
}

/** Until the first heartbeat, `heartbeatMs` is the time of the registration. */
const heartbeatText = (record: InstanceRecord, heartbeatMs: number, nowMs: number): string =>
  heartbeatMs > record.registeredAtMs
    ? `sent its last heartbeat ${timeAgo(heartbeatMs, nowMs)}`
    : `has no heartbeat on record since its registration ${timeAgo(record.registeredAtMs, nowMs)}`;

function passText({ target }: HealthCheck, result: RecordedResult, nowMs: number): string {
  const isWarning = result.status === 'warning';
  if (target.kind !== 'reported' && result.nodeId === '') {
    return `has the initial status ${isWarning ? 'warning' : 'passing'}`;
  }
  const duration = durationText(nowMs - result.sinceMs);
  const state = isWarning
    ? `has had a warning for ${duration}${outputText(result)}`
    : `has passed for ${duration}`;
  const ttlMs = target.kind === 'reported' ? target.ttlMs : 0;
  return ttlMs === 0 ? state : `${state}, and fails after ${durationText(ttlMs)} without a report`;
}

/** Sentences about an instance from another system, each with a leading space. */
function originText(record: InstanceRecord): string {
  const { origin, port } = decodeInstance(record.encoded);
  if (origin === undefined) return '';
  const agent = origin.agent === '' ? '' : `, agent ${origin.agent}`;
  const portless =
    port === 0 ? ' It has no port, so the SDK, the proxy and SRV records skip it.' : '';
  return ` Its origin is ${printable(origin.source)}${agent}.${portless}`;
}
