// Describes journal entries: the actor, time, source address and reason of a status change or
// removal.
import { checkTitle } from '../../shared/model/health/condition.ts';
import {
  hasCode,
  HOST_REASON,
  SEPARATE_REASON,
} from '../../shared/model/lifecycle/maintenance-reason.ts';
import { isCopyId } from '../../shared/model/routing/copy-id.ts';
import { printable } from '../../shared/text/printable.ts';
import type { InstanceRecord, PastChange } from '../registry/index.ts';
import { durationText, timeAgo } from '../../shared/text/time-text.ts';
import { checkLabels, outputText, quotedLabel } from './check-labels.ts';

/** Returns, for example, "by ann from 10.0.0.7 12 min ago (19:20:01 UTC)". */
function actorText({ actor, from, atMs }: PastChange, nowMs: number): string {
  const client = actor === '' ? from && `a client at ${from}` : actor + (from && ` from ${from}`);
  return `${client && `by ${client} `}${timeAgo(atMs, nowMs)}`;
}

/** Returns the quoted reason, or '' if none was given. */
const reasonText = ({ reason }: PastChange): string =>
  reason === '' ? '' : `: "${printable(reason)}"`;

/**
 * A repeated request for maintenance outlasts host maintenance, so it replaces `first`. One without
 * a reason, such as a retry, does not hide the reason of an earlier request for the instance.
 */
function latestRequest(
  later: readonly PastChange[],
  first: PastChange | undefined,
): PastChange | undefined {
  const repeats = later
    .filter(({ reason }) => hasCode(SEPARATE_REASON, reason))
    .map((one) => ({ ...one, reason: one.reason.slice(`${SEPARATE_REASON}: `.length) }));
  const own = first === undefined || hasCode(HOST_REASON, first.reason) ? [] : [first];
  return [...repeats, ...own].find(({ reason }) => reason !== '') ?? repeats[0] ?? first;
}

/**
 * Returns a clause that attributes the current maintenance or lifecycle state to a change, or '' if
 * that change is unknown.
 */
export function attributionText(
  changes: readonly PastChange[],
  field: 'maintenance' | 'lifecycle',
  nowMs: number,
): string {
  const setsField = ({ before, after }: PastChange): boolean =>
    after !== undefined && before?.[field] !== after[field];
  const start = changes.findIndex(setsField);
  const later = field === 'maintenance' ? changes.slice(0, start === -1 ? undefined : start) : [];
  const change = latestRequest(later, changes[start]);
  if (field === 'maintenance' && change?.reason === 'maintenance_inherited') {
    return ', inherited from an earlier instance at the same address';
  }
  return change === undefined ? '' : `, set ${actorText(change, nowMs)}${reasonText(change)}`;
}

/**
 * Describes a removal without a final period, as in "payment-7 was deregistered by ann …". Returns
 * undefined if the change is not a removal.
 */
export function removalText(change: PastChange | undefined, nowMs: number): string | undefined {
  if (change?.before === undefined || change.after !== undefined) return undefined;
  const { instanceId, reason, before } = change;
  const attribution = actorText(change, nowMs);
  if (isCopyId(instanceId)) {
    return `${instanceId} was removed ${attribution}, because ${copyRemovalCause(change, before)}`;
  }
  switch (reason) {
    case 'deregistered':
      return `${instanceId} was deregistered ${attribution}`;
    case 'ttl_expired':
      return `${instanceId} was removed ${attribution}, because it sent no heartbeat within its TTL of ${durationText(before.ttlMs)}`;
    case 'crashed':
      return `${instanceId} was removed ${attribution}, because it had crashed`;
    case 'checks_failed':
      return `${instanceId} was removed ${attribution}, because ${failureText(before)}`;
    case 'moved':
      return `${instanceId} moved to another service ${attribution}`;
    default:
      return `${instanceId} was deregistered ${attribution}${reasonText(change)}`;
  }
}

function copyRemovalCause(change: PastChange, { serviceName }: InstanceRecord): string {
  switch (change.reason) {
    case 'no_longer_matches':
      return `${serviceName} no longer selects its original or needs it for failover`;
    case 'last_resort_ended':
      return `the last resort of ${serviceName} ended`;
    case 'deregistered':
      return 'its original was deregistered';
    case 'ttl_expired':
    case 'silent':
      return 'the TTL of its original expired';
    case 'crashed':
      return 'its original crashed';
    case 'checks_failed':
    case 'demoted':
      return 'the checks of its original failed';
    default:
      return `its original was removed or left rotation${reasonText(change)}`;
  }
}

function failureText(record: InstanceRecord): string {
  const all = record.health?.checks.filter(({ result }) => result?.status === 'unhealthy') ?? [];
  // If checks have their own removal timeouts, only those can have caused the removal.
  const failing = all.find(({ removal }) => removal !== undefined) ?? all[0];
  if (failing?.result === undefined) return 'its checks failed';
  const { name, result } = failing;
  return `its check ${quotedLabel(checkLabels(record).get(name) ?? checkTitle(name))} failed${outputText(result)}`;
}
