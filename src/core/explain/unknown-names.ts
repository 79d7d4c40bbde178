// Hints for an unknown instance ID or service name: another namespace, or a similar name.
import { suggestLabel } from '../../shared/model/values/label.ts';
import { nearestWordInSteps } from '../../shared/text/nearest-word.ts';
import type { Steps } from '../../shared/scheduling/time-slicing.ts';
import type { Names, VisibleRegistry } from '../registry/index.ts';

export function* unknownIdHint(
  scope: VisibleRegistry,
  namespace: string,
  instanceId: string,
): Steps<string> {
  const { names } = scope;
  const prefix = `${instanceId} is not registered in namespace ${namespace}`;
  if (scope.countOf(namespace, instanceId) > 0) {
    return `${prefix}: it is a service, see rollcall explain --service ${instanceId}.`;
  }
  const elsewhere = yield* otherNamespace(names, namespace, (other) => {
    return scope.get(other, instanceId) !== undefined;
  });
  if (elsewhere !== undefined) return `${prefix}, but in namespace ${elsewhere}.`;
  const match =
    (yield* firstWithPrefix(`${instanceId}:`, names.instances(namespace))) ??
    (yield* nearestWordInSteps(instanceId, names.instances(namespace)));
  if (match !== undefined) return `${prefix}: did you mean ${match}?`;
  const service = suggestLabel(instanceId);
  return service === undefined || scope.countOf(namespace, service) === 0
    ? `${prefix}.`
    : `${prefix}: ${service} is a service, see rollcall explain --service ${service}.`;
}

/** Returns a suffix for the summary of a service without instances. */
export function* unknownServiceHint(
  scope: VisibleRegistry,
  namespace: string,
  serviceName: string,
): Steps<string> {
  const { names } = scope;
  const elsewhere = yield* otherNamespace(names, namespace, (other) => {
    return scope.countOf(other, serviceName) > 0;
  });
  if (elsewhere !== undefined) return `, but in namespace ${elsewhere}`;
  const instance = scope.get(namespace, serviceName);
  if (instance !== undefined) {
    return `: it is an instance of ${instance.serviceName}, see rollcall explain ${serviceName}`;
  }
  const match = yield* nearestWordInSteps(serviceName, names.services(namespace));
  return match === undefined ? '' : `: did you mean ${match}?`;
}

const IDS_PER_STEP = 512;
const MAX_SCANNED = 200_000;

/** Finds an id such as `ID:AGENT`, which the Consul-compatible API gives to the service ID. */
function* firstWithPrefix(prefix: string, ids: Iterable<string>): Steps<string | undefined> {
  let scanned = 0;
  for (const id of ids) {
    if (id.startsWith(prefix)) return id;
    if (++scanned === MAX_SCANNED) break;
    if (scanned % IDS_PER_STEP === 0) yield IDS_PER_STEP;
  }
  return undefined;
}

function* otherNamespace(
  names: Names,
  namespace: string,
  existsIn: (other: string) => boolean,
): Steps<string | undefined> {
  for (const other of names.namespaces()) {
    if (other !== namespace && existsIn(other)) return other;
    yield 1;
  }
  return undefined;
}
