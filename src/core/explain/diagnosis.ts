// The state of a service, and the cause that its instances share. A last resort is listed as healthy
// only so that callers use it, and counts as failed here.
import { CONDITIONS } from '../../shared/model/health/condition.ts';
import { parseCopyId } from '../../shared/model/routing/copy-id.ts';
import { countEach, noTrafficReason } from '../../shared/model/health/no-traffic-reason.ts';
import {
  electionText,
  type ServiceState,
  serviceState,
} from '../../shared/model/health/service-state.ts';
import {
  type InstanceRecord,
  isFailingAtSource,
  isLastResort,
  recordCondition,
  type Registry,
  selectAll,
  type Status,
  type View,
  visibleRegistry,
} from '../registry/index.ts';
import { checkSummaries, conditionOf } from './instance-sentence.ts';

export interface Diagnosis {
  readonly state: ServiceState;
  readonly failing: number;
  /** For example `3 failing /healthz (503)`. '' if every instance is healthy. */
  readonly cause: string;
  /** An instance with the most common cause. For a copy, its original if that is visible. */
  readonly example: InstanceRecord | undefined;
  /** The number of instances that were read. */
  readonly cost: number;
}

/** The instances of each status that are counted. */
const COUNTED = { count: 1000, bytes: Number.POSITIVE_INFINITY };
/** The instances whose checks are read. */
const MAX_DESCRIBED = 100;
const MAX_CAUSES = 2;
const MAX_CAUSE_LENGTH = 200;

/** Undefined if the service is hidden or has no instance. */
export function diagnose(
  registry: Registry,
  view: View | undefined,
  namespace: string,
  name: string,
): Diagnosis | undefined {
  const visible = visibleRegistry(registry, view);
  const total = visible.countOf(namespace, name);
  if (total === 0) return undefined;
  const lastResorts = registry.protection.lastResortsIn(namespace, name);
  const healthy = registry.definitions.status(namespace, name).healthy - lastResorts;
  const selector = { ...selectAll(namespace), services: [name], view };
  const list = (status: Status): readonly InstanceRecord[] =>
    registry.list({ ...selector, statuses: [status] }, undefined, COUNTED).records;
  const excluded = [
    ...(lastResorts > 0 ? list('healthy').filter(isLastResort) : []),
    ...(['unhealthy', 'draining', 'starting'] as const).flatMap(list),
  ].map((record) => {
    const copy = parseCopyId(record.instanceId);
    const original = (copy && visible.get(namespace, copy.originalId)) ?? record;
    return { record, original, condition: conditionOf(record, original) };
  });
  const failed = excluded.filter(({ condition }) => CONDITIONS[condition].category === 'failing');
  const state = serviceState({ total, healthy, failing: failed.length, lastResorts });
  const found = { state, failing: failed.length, cost: excluded.length };
  const standby = excluded.filter(({ condition }) => condition === 'standby').length;
  if (healthy > 0 && standby > 0 && standby === excluded.length)
    return { ...found, cause: electionText(healthy, standby), example: undefined };
  const relevant = healthy > 0 && failed.length > 0 ? failed : excluded;
  const described = relevant.slice(0, MAX_DESCRIBED).map(({ record, original, condition }) => ({
    original,
    text: condition === 'standby' ? CONDITIONS.standby.exclusion : failureText(record, original),
  }));
  const common = [...countEach(described.map(({ text }) => text))]
    .toSorted(([, one], [, other]) => other - one)
    .slice(0, MAX_CAUSES);
  // If not all instances were read, the number of the failed ones is too low.
  const isExact = relevant === failed && failed.length < COUNTED.count;
  const affected = isExact ? failed.length : total - healthy;
  const rest = common.reduce((left, [, count]) => left - count, affected);
  const listed = common.map(([text, count]) => `${count} ${text}`).join(', ');
  return {
    ...found,
    cause: rest > 0 ? `${listed}, and ${rest} more` : listed,
    example: described.find(({ text }) => text === common[0]?.[0])?.original,
  };
}

/** The reason for which the instance would get no traffic without protection. */
function failureText(record: InstanceRecord, original: InstanceRecord): string {
  if (isFailingAtSource(original)) return 'failing in the source cluster';
  const checks = checkSummaries(original);
  const status = isLastResort(record) ? 'unhealthy' : record.status;
  const text =
    noTrafficReason(recordCondition(original, original.encoded, status), checks) ?? status;
  return text.length > MAX_CAUSE_LENGTH
    ? `${text.slice(0, MAX_CAUSE_LENGTH).toWellFormed()}…`
    : text;
}
