// Finds the services that have no healthy instance, and those with some instances out of rotation.
import { diagnose } from '../../core/explain/diagnosis.ts';
import { canSee, type ServiceCount, type Registry, type View } from '../../core/registry/index.ts';
import type { Steps } from '../../shared/scheduling/time-slicing.ts';
import { lastInstanceText } from '../../shared/model/health/outage.ts';
import { emptyServiceState } from '../../shared/model/health/service-state.ts';
import type { MessageOf } from '../../shared/schema/messages.ts';

/** Only an empty service has a last instance. */
type CountedService = ServiceCount & {
  readonly lastInstance?: Required<MessageOf<'LastInstance'>>;
};

/** The length of each list of GetProtection. */
export const MAX_LISTED = 1000;
const MAX_EXPLAINED = 100;

/** The catalogue may change between steps, so the result is not of a single revision. */
export function* findOutages(
  registry: Registry,
  view: View | undefined,
  nowMs: number,
): Steps<Pick<MessageOf<'GetProtectionResponse'>, 'outages' | 'moreOutages' | 'diagnoses'>> {
  const { protection } = registry;
  const outages: MessageOf<'ServiceOutage'>[] = [];
  const diagnoses: MessageOf<'ServiceDiagnosis'>[] = [];
  let moreOutages = 0;
  const services: readonly CountedService[] = (yield* registry.impairedServices()).services;
  for (const service of services) {
    const { namespace, serviceName: name, healthy, lastInstance } = service;
    yield 1;
    if (!canSee(view, namespace, name)) continue;
    const excluded = service.starting + service.unhealthy + service.draining;
    const found =
      excluded > 0 && diagnoses.length < MAX_LISTED
        ? diagnose(registry, view, namespace, name)
        : undefined;
    if (found !== undefined) {
      diagnoses.push({ namespace, name, failing: found.failing, cause: found.cause });
      yield found.cost;
    }
    // A definition that has never had an instance is no outage.
    if (healthy > 0 || (excluded === 0 && lastInstance === undefined)) continue;
    const lastResorts = protection.lastResortsIn(namespace, name);
    if (lastResorts === 0 && !protection.isProtected(namespace, name)) continue;
    if (outages.length === MAX_LISTED) {
      moreOutages++;
      continue;
    }
    const last = lastInstance && {
      instance_id: lastInstance.instanceId,
      removed_at_ms: String(lastInstance.removedAtMs),
      reason: lastInstance.reason,
    };
    const cause =
      found && outages.length < MAX_EXPLAINED ? found.cause : lastInstanceText(last, nowMs);
    const state = excluded > 0 ? 'down' : emptyServiceState(last);
    outages.push({ namespace, name, total: excluded, lastResorts, cause, state });
  }
  return { outages, moreOutages, diagnoses };
}
