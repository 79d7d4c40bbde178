// Finds the services that have no healthy instance, and the cause that their instances share. A last
// resort is listed as healthy only so that callers use it, and counts as failed here.
import { checkSummaries } from '../../core/explain/instance-sentence.ts';
import {
  canSee,
  type ServiceCount,
  type InstanceRecord,
  isFailingAtSource,
  isLastResort,
  recordCondition,
  type Registry,
  selectAll,
  type View,
  visibleRegistry,
} from '../../core/registry/index.ts';
import type { Steps } from '../../shared/scheduling/time-slicing.ts';
import { parseCopyId } from '../../shared/model/copy-id.ts';
import { countEach, noTrafficReason } from '../../shared/model/no-traffic-reason.ts';
import { lastInstanceText } from '../../shared/model/outage.ts';
import type { MessageOf } from '../../shared/schema/messages.ts';

/** Only an empty service has a last instance. */
type CountedService = ServiceCount & {
  readonly lastInstance?: Required<MessageOf<'LastInstance'>>;
};

/** The length of each list of GetProtection. */
export const MAX_LISTED = 1000;
const MAX_EXPLAINED = 100;
/** The instances of a service that are examined. */
const SAMPLE = { count: 100, bytes: 256 * 1024 };
const MAX_CAUSES = 2;
const MAX_CAUSE_LENGTH = 200;

export const NO_OUTAGE = { outageCause: '', outageExampleId: '' };

/** NO_OUTAGE if the service is hidden or empty, or has a healthy instance. */
export function causeOfOutage(
  registry: Registry,
  view: View | undefined,
  namespace: string,
  name: string,
): typeof NO_OUTAGE {
  if (!canSee(view, namespace, name)) return NO_OUTAGE;
  const { healthy } = registry.definitions.status(namespace, name);
  if (healthy > registry.protection.lastResortsIn(namespace, name)) return NO_OUTAGE;
  return commonCause(registry, view, namespace, name);
}

function commonCause(
  registry: Registry,
  view: View | undefined,
  namespace: string,
  name: string,
): typeof NO_OUTAGE {
  const visible = visibleRegistry(registry, view);
  const selector = { ...selectAll(namespace), services: [name], view };
  const failures = registry.list(selector, undefined, SAMPLE).records.map((record) => {
    const copy = parseCopyId(record.instanceId);
    const original = (copy && visible.get(namespace, copy.originalId)) ?? record;
    return { id: original.instanceId, text: failureText(record, original) };
  });
  const common = [...countEach(failures.map(({ text }) => text))]
    .toSorted(([, one], [, other]) => other - one)
    .slice(0, MAX_CAUSES);
  const rest = common.reduce((left, [, count]) => left - count, visible.countOf(namespace, name));
  const listed = common.map(([text, count]) => `${count} ${text}`).join(', ');
  return {
    outageCause: rest > 0 ? `${listed}, and ${rest} more` : listed,
    outageExampleId: failures.find(({ text }) => text === common[0]?.[0])?.id ?? '',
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

/** The catalogue may change between steps, so the result is not of a single revision. */
export function* findOutages(
  registry: Registry,
  view: View | undefined,
  nowMs: number,
): Steps<Pick<MessageOf<'GetProtectionResponse'>, 'outages' | 'moreOutages'>> {
  const { protection } = registry;
  const outages: MessageOf<'ServiceOutage'>[] = [];
  let moreOutages = 0;
  const services: readonly CountedService[] = (yield* registry.countServices(Infinity)).services;
  for (const service of services) {
    const { namespace, serviceName: name } = service;
    // The services that are down come first.
    if (service.healthy > 0) break;
    yield 1;
    const total = service.starting + service.unhealthy + service.draining;
    const lastResorts = protection.lastResortsIn(namespace, name);
    const last = service.lastInstance;
    // A definition that has never had an instance is no outage.
    if (!canSee(view, namespace, name) || (total === 0 && last === undefined)) continue;
    if (lastResorts === 0 && !protection.isProtected(namespace, name)) continue;
    if (outages.length === MAX_LISTED) {
      moreOutages++;
      continue;
    }
    let cause = lastInstanceText(
      last && {
        instance_id: last.instanceId,
        removed_at_ms: String(last.removedAtMs),
        reason: last.reason,
      },
      nowMs,
    );
    if (total > 0 && outages.length < MAX_EXPLAINED) {
      cause = commonCause(registry, view, namespace, name).outageCause;
      yield SAMPLE.count;
    }
    outages.push({ namespace, name, total, lastResorts, cause });
  }
  return { outages, moreOutages };
}
