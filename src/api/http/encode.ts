// Hand-written JSON encoders for hot paths: heartbeats, and the items of lists and watches. They
// follow the conventions of response-json.ts.
import { jsonText } from '../../shared/text/json-text.ts';
import type { HeartbeatResult } from '../../core/ports/registry-node.ts';
import {
  decodeInstance,
  type HealthCheck,
  type ServiceSummary,
} from '../../core/registry/index.ts';
import type { Protos } from '../../shared/schema/messages.ts';
import type { PageMeta } from '../handlers/list-responses.ts';
import { checkMessage } from '../../shared/model/instance/stored-check.ts';

/** `failures` is always empty, because HTTP reports a failed heartbeat as an error. */
export const encodeHeartbeatResponse = ({
  revision,
  heartbeatIntervalMs,
  membershipIndex,
}: HeartbeatResult): string =>
  `{"revision":"${revision}","failures":[],"heartbeat_interval_ms":${heartbeatIntervalMs},"membership_index":"${membershipIndex}"}`;

/** Makes compilation fail if a field added to the proto message is missing here. */
type EveryField = Readonly<Record<keyof Protos['Instance'], unknown>>;

/** `encoded` is a rollcall.v1.Instance as stored in the catalogue. */
export function encodeInstance(encoded: Uint8Array): string {
  const instance = decodeInstance(encoded);
  return jsonText({
    namespace: instance.namespace,
    service_name: instance.serviceName,
    instance_id: instance.instanceId,
    host: instance.host,
    port: instance.port,
    status: instance.status,
    metadata: Object.fromEntries(instance.metadata),
    tags: instance.tags,
    version: instance.version,
    region: instance.region,
    zone: instance.zone,
    weight: instance.weight,
    ports: Object.fromEntries(instance.ports),
    checks: instance.checks.map(checkJson),
    ttl_ms: instance.ttlMs,
    generation: String(instance.generation),
    revision: String(instance.revision),
    registered_at_ms: String(instance.registeredAtMs),
    last_heartbeat_ms: String(instance.lastHeartbeatMs),
    deregister_after_ms: instance.deregisterAfterMs,
    maintenance: instance.maintenance,
    lifecycle: instance.lifecycle,
    copy_of: instance.copyOf,
    registered_weight: instance.registeredWeight,
    permanent: instance.permanent ?? false,
    origin: instance.origin ?? null,
    condition: instance.condition,
    subset: instance.subset,
  } satisfies EveryField);
}

function checkJson(check: HealthCheck): object {
  const message = checkMessage(check);
  const status = String(message.initial_status).toLowerCase();
  return Object.assign(message, { initial_status: status, kind: check.target.kind });
}

/** Encodes a removed instance: only its namespace, service name and id are set. */
export const encodeIdentity = (
  namespace: string,
  serviceName: string,
  instanceId: string,
): string =>
  jsonText({ ...EMPTY_INSTANCE, namespace, service_name: serviceName, instance_id: instanceId });

const EMPTY_INSTANCE = {
  ...(JSON.parse(encodeInstance(new Uint8Array())) as EveryField),
  status: 'status_unspecified',
  lifecycle: 'unspecified',
};

export const encodeServiceSummary = (summary: ServiceSummary): string =>
  jsonText({
    namespace: summary.namespace,
    service_name: summary.serviceName,
    healthy: summary.healthy,
    total: summary.total,
    tags: summary.tags,
    revision: String(summary.revision),
    virtual_address: summary.virtualAddress?.address ?? '',
    virtual_port: summary.virtualAddress?.port ?? 0,
    virtual_ports: Object.fromEntries(summary.virtualAddress?.ports ?? []),
  });

/** Wraps already encoded items in a page of `instances` or `services`. */
export function encodePage(
  kind: 'instances' | 'services',
  items: Buffer,
  { revision, ageMs, nextPageToken, allUnhealthy }: PageMeta,
): Buffer {
  const health = kind === 'instances' ? `,"all_unhealthy":${allUnhealthy}` : '';
  return Buffer.concat([
    Buffer.from(`{"revision":"${revision}","${kind}":[`),
    items,
    Buffer.from(`],"age_ms":${ageMs},"next_page_token":"${nextPageToken}"${health}}\n`),
  ]);
}
