// Finds the instances that a write refers to, in the node's local state and within the client's
// visible scope.
import { type ConsulIdentity, identityOf } from '../../../../shared/model/consul/details.ts';
import {
  agentOfNode,
  CONSUL_SOURCE,
  instanceIdOf,
  instanceIdPrefix,
  MIRROR_SOURCE,
  nodeName,
  SHARED_AGENT,
} from '../../../../shared/model/consul/names.ts';
import { type Registration, storedRegistration } from '../../format/registration.ts';
import type { Steps } from '../../../../shared/scheduling/time-slicing.ts';
import {
  canSeeInstance,
  decodeEndpoint,
  decodeInstance,
  type InstanceRecord,
  type Registry,
  selectAll,
} from '../../../../core/registry/index.ts';
import { type Principal, viewOf } from '../../../../api/auth/principal.ts';
import { parseNamespace } from '../../../../shared/model/values/text.ts';
import { unmappedHost } from '../../../../shared/model/routing/endpoint.ts';
import { badRequest } from '../errors.ts';
import type { ConsulCall, ConsulContext } from '../route.ts';

/** The agent whose services a request changes. */
export interface Owner {
  readonly namespace: string;
  readonly agent: string;
}

/** A namespace in the body takes precedence over `?ns=`. */
export const namespaceOf = ({ limits }: ConsulContext, call: ConsulCall, inBody: string): string =>
  inBody === '' ? call.namespace : parseNamespace('Namespace', inBody, limits.labelBytes);

/** The client's own agent. */
export const clientOwner = (context: ConsulContext, call: ConsulCall, namespace = ''): Owner => ({
  namespace: namespaceOf(context, call, namespace),
  agent: context.settings.agents === 'one' ? SHARED_AGENT : call.agentAddress(),
});

export interface Stored {
  readonly record: InstanceRecord;
  readonly registration: Registration;
}

/** Returns undefined for a native instance. */
export function storedOf(record: InstanceRecord | undefined): Stored | undefined {
  if (record === undefined || record.ttlMs > 0) return undefined;
  const instance = decodeInstance(record.encoded);
  const identity = identityOf(instance);
  return identity && { record, registration: storedRegistration(instance, identity) };
}

export const isVisible = (principal: Principal, record: InstanceRecord): boolean =>
  canSeeInstance(viewOf(principal), record);

/** The instance, of any source, that has the instance_id of this service. */
export function findRecord(
  { node }: ConsulContext,
  principal: Principal,
  { namespace, agent }: Owner,
  serviceId: string,
): InstanceRecord | undefined {
  const record = node.registry.get(namespace, instanceIdOf(serviceId, agent));
  return record && isVisible(principal, record) ? record : undefined;
}

/** Returns the registration if the agent made it through this API. */
export function ownedBy({ agent }: Owner, stored: Stored | undefined): Stored | undefined {
  const { source, agent: actual } = stored?.registration ?? {};
  return source === CONSUL_SOURCE && actual === agent ? stored : undefined;
}

export function findService(
  context: ConsulContext,
  principal: Principal,
  owner: Owner,
  serviceId: string,
): Stored | undefined {
  const stored = ownedBy(owner, storedOf(findRecord(context, principal, owner, serviceId)));
  return stored?.registration.id === serviceId ? stored : undefined;
}

/** A native instance is listed with its instance_id, on the node of its host. */
export function rejectNative(
  { node }: ConsulContext,
  principal: Principal,
  { namespace, agent }: Owner,
  serviceId: string,
): void {
  const record = node.registry.get(namespace, serviceId);
  if (record === undefined || !isVisible(principal, record) || storedOf(record)) return;
  if (agentOfNode(nodeName(unmappedHost(decodeEndpoint(record.encoded).host))) !== agent) return;
  throw badRequest('ServiceID: was registered through the native API: use rollcall deregister');
}

const RECORDS_PER_STEP = 512;
/** Most tests decode the record, so their cost follows its size. */
const BYTES_PER_STEP = 64 << 10;

/** The agent's instances that pass the test, up to `max`. */
export function* scanAgent(
  registry: Registry,
  { namespace, agent }: Owner,
  test: (record: InstanceRecord) => boolean,
  max: number,
): Steps<readonly InstanceRecord[]> {
  const found: InstanceRecord[] = [];
  for (let after: string | undefined; ;) {
    let [count, bytes, isFull] = [0, 0, false];
    for (const record of registry.agents.instances(namespace, agent, after)) {
      if (test(record) && found.push(record) === max) return found;
      after = record.instanceId;
      bytes += record.encoded.length;
      isFull = ++count === RECORDS_PER_STEP || bytes >= BYTES_PER_STEP;
      if (isFull) break;
    }
    if (!isFull) return found;
    yield count;
  }
}

/** One record of each service, which is enough to check permissions. */
export function oneOfEachService(records: readonly InstanceRecord[]): readonly InstanceRecord[] {
  return [...new Map(records.map((record) => [record.serviceName, record])).values()];
}

type Summary = Pick<ConsulIdentity, 'source' | 'agent' | 'id' | 'name'>;

/** Every registration of a service consults the same few records. Null: a native instance. */
const summaries = new WeakMap<InstanceRecord, Summary | null>();

function summaryOf(record: InstanceRecord): Summary | undefined {
  if (record.ttlMs > 0) return undefined;
  let summary = summaries.get(record);
  if (summary === undefined) {
    const identity = identityOf(decodeInstance(record.encoded));
    summary = identity
      ? { source: identity.source, agent: identity.agent, id: identity.id, name: identity.name }
      : null;
    summaries.set(record, summary);
  }
  return summary ?? undefined;
}

/** False for a native instance and for the mirror's copy. */
export function isRegisteredBy(agent: string, record: InstanceRecord): boolean {
  const summary = summaryOf(record);
  return summary?.source === CONSUL_SOURCE && summary.agent === agent;
}

/** The service's instances in id order, after `afterId`. */
function pageOf(
  registry: Registry,
  { namespace, serviceName }: Registration['body'],
  afterId: string,
  count: number,
): readonly InstanceRecord[] {
  const selector = { ...selectAll(namespace), services: [serviceName] };
  const after = { namespace, serviceName, instanceId: afterId };
  return registry.list(selector, after, { count, bytes: Number.POSITIVE_INFINITY }).records;
}

/** Native instances have no spelling, so a few may have to be skipped. */
const SPELLING_SAMPLE = 8;

/** The name under which other instances use the registration's label, unless only case differs. */
export function otherSpelling(
  registry: Registry,
  { name, body }: Registration,
): string | undefined {
  // Hot path: usually the first instance has a spelling.
  for (const count of [1, SPELLING_SAMPLE]) {
    for (const record of pageOf(registry, body, '', count)) {
      const other = record.instanceId === body.instanceId ? undefined : summaryOf(record)?.name;
      if (other !== undefined)
        return other.toLowerCase() === name.toLowerCase() ? undefined : other;
    }
  }
  return undefined;
}

/** The mirror's copy with the same ID, host and port. Visits only the instances with that ID. */
export function* findCopy(
  registry: Registry,
  { id, body }: Registration,
): Steps<Stored | undefined> {
  const prefix = instanceIdPrefix(id);
  // Hot path: most IDs are unique, so the first page is one record.
  for (let after = prefix, count = 1; ; count = RECORDS_PER_STEP / 4) {
    const records = pageOf(registry, body, after, count);
    for (const record of records) {
      if (!record.instanceId.startsWith(prefix)) return undefined;
      after = record.instanceId;
      const summary = summaryOf(record);
      if (summary?.source !== MIRROR_SOURCE || summary.id !== id) continue;
      const { host, port } = decodeEndpoint(record.encoded);
      if (host === body.host && port === body.port) return storedOf(record);
    }
    if (records.length < count) return undefined;
    yield count;
  }
}
