// Summarizes the difference between two versions of an instance record in readable text.
import { instanceAddress } from '../../shared/net/address/address.ts';
import { AGENT_MAINTENANCE, checkTitle, CONDITIONS } from '../../shared/model/health/condition.ts';
import { isCopyId } from '../../shared/model/routing/copy-id.ts';
import { INSTANCE_FIELDS } from '../../shared/model/instance/instance-fields.ts';
import {
  decodeInstance,
  type DecodedInstance,
  type HealthCheck,
  type InstanceRecord,
  hasCrashed,
  hasMissedTtl,
  isLastResort,
  type RecordedResult,
  removalTimeOf,
} from '../registry/index.ts';
import { checkLabel, checkLabels, outputText, quotedLabel } from './check-labels.ts';
import { conditionOf } from './instance-sentence.ts';
import { evidenceChanges } from './state-note.ts';

const MAX_VALUE_LENGTH = 60;
const MAX_DIFF_LENGTH = 500;

export function describeDiff(
  before: InstanceRecord | undefined,
  after: InstanceRecord | undefined,
): string {
  if (before === undefined) return after === undefined ? '' : additionText(after);
  if (after === undefined) return `removed, was ${statusText(before)} at ${addressOf(before)}`;
  const [old, current] = [decodeInstance(before.encoded), decodeInstance(after.encoded)];
  const all = [
    ...stateChanges(before, after),
    // Under a split, a new status also changes the weight, which would only distract from it.
    ...(after.status === before.status
      ? fieldChanges(old, current)
      : fieldChanges(asRegistered(old), asRegistered(current))),
    ...checkChanges(before, after),
    ...evidenceChanges(before, after),
  ];
  const isInUse = isLastResort(after);
  if (after.status !== before.status || isInUse !== isLastResort(before))
    all.push(isInUse ? 'now a last resort' : `now ${statusText(after)}`);
  if (old.registeredWeight !== 0 || current.registeredWeight !== 0) {
    // A record has a registered weight only while a split overrides it.
    const membership = current.registeredWeight === 0 ? 'no longer in' : 'in';
    const { serviceName } = old.registeredWeight === 0 ? after : before;
    all.push(`${membership} the split of ${serviceName}`);
  }
  // An identical re-registration changes only the generation.
  return all.length === 0 ? 'registered again' : truncate(all.join(', '), MAX_DIFF_LENGTH);
}

/** A split lists an instance at 0% as starting, which it is not. */
function statusText(record: InstanceRecord): string {
  if (record.status !== 'starting') return record.status;
  // A copy lacks the check results of its original, so its condition cannot be derived.
  const condition = isCopyId(record.instanceId)
    ? decodeInstance(record.encoded).condition
    : conditionOf(record, record);
  return condition === 'zero_share' ? CONDITIONS.zero_share.exclusion : record.status;
}

const asRegistered = (instance: DecodedInstance): DecodedInstance => ({
  ...instance,
  weight: instance.registeredWeight || instance.weight,
});

const additionText = (record: InstanceRecord): string =>
  isCopyId(record.instanceId)
    ? `copied by the definition of ${record.serviceName}, at ${addressOf(record)}`
    : `registered at ${addressOf(record)}`;

const addressOf = ({ encoded }: InstanceRecord): string => instanceAddress(decodeInstance(encoded));

/** Describes changes of service, maintenance, lifecycle and heartbeat state. */
function stateChanges(before: InstanceRecord, after: InstanceRecord): readonly string[] {
  const parts: string[] = [];
  if (before.serviceName !== after.serviceName) parts.push(`moved from ${before.serviceName}`);
  if (before.maintenance !== after.maintenance) {
    parts.push(after.maintenance ? 'in maintenance' : 'maintenance ended');
  }
  if (before.lifecycle !== after.lifecycle) parts.push(`reported ${after.lifecycle}`);
  if (hasMissedTtl(before) && !hasMissedTtl(after))
    parts.push(before.generation === after.generation ? 'heartbeats resumed' : 'registered again');
  else if (hasCrashed(after) && !hasCrashed(before))
    parts.push('closed its connection, and its port refuses connections');
  else if (removalTimeOf(before) !== removalTimeOf(after))
    parts.push(hasMissedTtl(before) ? 'held by the expiry brake' : 'missed heartbeats');
  return parts;
}

const SCALAR_FIELDS = INSTANCE_FIELDS.flatMap((row) =>
  !row.isState && (row.type === 'text' || row.type === 'count' || row.type === 'milliseconds')
    ? [row]
    : [],
);

function fieldChanges(before: DecodedInstance, after: DecodedInstance): readonly string[] {
  const parts: string[] = [];
  const compare = (what: string, oldValue: string, newValue: string): void => {
    if (oldValue !== newValue) parts.push(`${what} ${display(newValue)}, was ${display(oldValue)}`);
  };
  compare('address', `${before.host}:${before.port}`, `${after.host}:${after.port}`);
  for (const { name, key } of SCALAR_FIELDS) {
    compare(name, String(before[key] ?? ''), String(after[key] ?? ''));
  }
  if (Boolean(before.permanent) !== Boolean(after.permanent)) {
    parts.push(after.permanent === true ? 'made permanent' : 'no longer permanent');
  }
  compare('origin', before.origin?.source ?? '', after.origin?.source ?? '');
  compare('agent', before.origin?.agent ?? '', after.origin?.agent ?? '');
  const added = after.tags.filter((one) => !before.tags.includes(one));
  const removed = before.tags.filter((one) => !after.tags.includes(one));
  if (added.length > 0) parts.push(`tag ${display(added.join(', '))} added`);
  if (removed.length > 0) parts.push(`tag ${display(removed.join(', '))} removed`);
  for (const [what, oldValue, newValue] of [
    ['metadata', before.metadata, after.metadata],
    ['port', before.ports, after.ports],
  ] as const) {
    for (const [key, value] of newValue) {
      const former = oldValue.get(key);
      if (former === undefined)
        parts.push(`${what} ${display(key)}=${display(String(value))} added`);
      else compare(`${what} ${display(key)}`, String(former), String(value));
    }
    for (const key of oldValue.keys())
      if (!newValue.has(key)) parts.push(`${what} ${display(key)} removed`);
  }
  compare('checks', checksText(before.checks), checksText(after.checks));
  for (const check of after.checks) {
    const former = before.checks.find(({ name }) => name === check.name);
    const isSameCheck = former !== undefined && checkLabel(former) === checkLabel(check);
    // The settings are not listed, because header values may be secrets.
    if (isSameCheck && settingsText(former) !== settingsText(check)) {
      parts.push(`check ${quotedLabel(display(checkLabel(check)))} reconfigured`);
    }
  }
  return parts;
}

const settingsText = (check: HealthCheck): string =>
  JSON.stringify(check, (_key, value: unknown) => (value instanceof Map ? [...value] : value));

const checksText = (checks: readonly HealthCheck[]): string =>
  checks.map(checkLabel).join(', ') || 'none';

/** Describes the checks whose status or output changed. */
function checkChanges(before: InstanceRecord, after: InstanceRecord): readonly string[] {
  const oldResults = new Map(before.health?.checks.map(({ name, result }) => [name, result]));
  const labels = checkLabels(after);
  const checks = after.health?.checks ?? [];
  const changes = checks.flatMap(({ name, result, ttlMs }) => {
    const oldValue = oldResults.get(name);
    if (result === undefined) return [];
    if (oldValue?.status === result.status && oldValue.output === result.output)
      return oldValue.body === result.body
        ? []
        : `check ${quotedLabel(labels.get(name) ?? checkTitle(name))} fails with another response`;
    if (name === AGENT_MAINTENANCE) return `agent in maintenance${outputText(result)}`;
    return `check ${quotedLabel(labels.get(name) ?? checkTitle(name))} ${resultText(result, ttlMs !== undefined)}`;
  });
  const hasEnded = oldResults.has(AGENT_MAINTENANCE) && checks.at(-1)?.name !== AGENT_MAINTENANCE;
  return hasEnded ? [...changes, 'agent maintenance ended'] : changes;
}

function resultText(result: RecordedResult, isReported: boolean): string {
  const { status, nodeId } = result;
  const verb = status === 'warning' ? 'warns' : 'fails';
  const state = status === 'healthy' ? 'passes' : verb + outputText(result);
  if (isReported) return state;
  return nodeId === '' ? `${state} by its initial status` : `${state}, checked by ${nodeId}`;
}

const display = (text: string): string => (text === '' ? 'none' : truncate(text, MAX_VALUE_LENGTH));

const truncate = (text: string, max: number): string =>
  text.length > max ? `${text.slice(0, max).toWellFormed()}…` : text;
