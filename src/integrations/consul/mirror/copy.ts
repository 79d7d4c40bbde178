// Maps an instance in Consul's catalog to its copy in Rollcall.
import { plainHost } from '../format/check-probe.ts';
import type { TextMap } from '../../../shared/model/consul/details.ts';
import type { ConsulStatus } from '../format/entry-types.ts';
import { replacementKey } from '../format/merge.ts';
import {
  agentOfNode,
  checkLabel,
  MIRROR_SOURCE,
  serviceLabel,
} from '../../../shared/model/consul/names.ts';
import {
  instanceOf,
  type RegisteredCheck,
  registrationOf,
  shortText,
} from '../format/registration.ts';
import type { NodeDefinition } from '../format/requests.ts';
import { DEFAULT_NAMESPACE } from '../../../shared/model/values/label.ts';
import type { SourceRecord } from '../../mirror/source.ts';
import type { CatalogCheck, CatalogInstance, CatalogNode } from './responses.ts';
import { NO_PROBES } from '../../../shared/model/instance/stored-check.ts';

/** The mirror's name, as `rollcall mirrors` shows it. */
export const CONSUL_MIRROR = 'consul';
/** The name prefix and the metadata of the nodes that the mirror creates in Consul. */
export const EXPORT_PREFIX = 'rollcall-';
export const EXPORT_META = { 'external-source': 'rollcall' } as const;
/** Rollcall's default limits. */
export const MAX_CHECKS = 8;
const MAX_WEIGHT = 65_535;
const MAX_NOTES_BYTES = 512;

export const SEVERITY: Readonly<Record<ConsulStatus, number>> = {
  passing: 0,
  warning: 1,
  critical: 2,
};
const CHECK_STATUS = { passing: 'healthy', warning: 'warning', critical: 'unhealthy' } as const;

/** True if the node's instances came from Rollcall. They are never copied back. */
export const isFromRollcall = ({ meta }: CatalogNode): boolean =>
  meta['external-source'] === EXPORT_META['external-source'];

export const isExportNode = (node: CatalogNode): boolean =>
  isFromRollcall(node) && node.name.startsWith(EXPORT_PREFIX);

const worstFirst = (checks: readonly CatalogCheck[]): readonly CatalogCheck[] =>
  checks.toSorted((a, b) => SEVERITY[b.status] - SEVERITY[a.status] || byId(a, b));
const byId = (a: CatalogCheck, b: CatalogCheck): number => (a.id < b.id ? -1 : 1);

export const statusOf = ({ checks }: CatalogInstance): ConsulStatus =>
  worstFirst(checks)[0]?.status ?? 'passing';

/** The key under which a registration through the Consul-compatible API replaces the copy. */
export const keyOf = ({ node, service }: CatalogInstance): string =>
  replacementKey(service.id, {
    serviceName: serviceLabel(service.name),
    host: plainHost(service.address || node.address),
    port: service.ports.find(({ Default }) => Default)?.Port ?? service.port,
  });

const unlessEmpty = (map: TextMap): TextMap | undefined =>
  Object.keys(map).length === 0 ? undefined : map;

export const nodeDefinition = (node: CatalogNode): NodeDefinition => ({
  ...node,
  meta: unlessEmpty(node.meta),
  taggedAddresses: unlessEmpty(node.taggedAddresses),
});

/** Of more than MAX_CHECKS checks the worst are kept, so that the copy has the same status. */
export function copyOf(instance: CatalogInstance): SourceRecord {
  const { node, service } = instance;
  const placement = {
    source: MIRROR_SOURCE,
    namespace: DEFAULT_NAMESPACE,
    agent: agentOfNode(node.name),
    address: node.address,
    node: nodeDefinition(node),
  };
  const kept = worstFirst(instance.checks).slice(0, MAX_CHECKS).toSorted(byId);
  const mapped = instanceOf({
    ...registrationOf(service, placement, { weight: MAX_WEIGHT }),
    checks: kept.map((check) => reportedCheck(check, service.id)),
  });
  const { host, port, tags, version, region, zone, weight } = mapped;
  const fields = {
    service_name: mapped.serviceName,
    host,
    port,
    metadata: Object.fromEntries(mapped.metadata),
    tags,
    version,
    region,
    zone,
    weight,
    ports: Object.fromEntries(mapped.ports),
    origin: mapped.origin ?? null,
    checks: kept.map(({ id, status }) => ({
      name: checkLabel(id, service.id),
      initial_status: status.toUpperCase(),
    })),
  };
  return { namespace: DEFAULT_NAMESPACE, id: mapped.instanceId, lifecycle: 'SERVING', fields };
}

function reportedCheck(check: CatalogCheck, serviceId: string): RegisteredCheck {
  const { id, name, status, notes, type } = check;
  return {
    id,
    name,
    check: {
      name: checkLabel(id, serviceId),
      initialStatus: CHECK_STATUS[status],
      target: { kind: 'reported', ttlMs: 0 },
      ...NO_PROBES,
    },
    details: {
      notes: shortText(notes, MAX_NOTES_BYTES) || undefined,
      type: type || undefined,
      ofNode: check.serviceId === '' || undefined,
    },
  };
}
