// Maps Consul's names and ids, which may be any text, to Rollcall's restricted ones. The results
// are stored, so these functions must not change between versions.
import { hash as digest } from 'node:crypto';
import { isIP, isIPv4, isIPv6 } from 'node:net';
import { LABEL, MAX_LABEL_BYTES } from '../values/label.ts';
import { SHARED_AGENT } from './stored-node.ts';

/** The `origin.source` of instances registered through the Consul-compatible API. */
export const CONSUL_SOURCE = 'consul';
/** The `origin.source` of the copies that the mirror makes of Consul's instances. */
export const MIRROR_SOURCE = 'consul-mirror';
export { SHARED_AGENT };

const MAX_ID_BYTES = 128;
const HASH_DIGITS = 12;

const sha256 = (text: string): string => digest('sha256', text);

/** Truncates `stem` and appends a hash of `original`, so that distinct originals stay distinct. */
function withHash(stem: string, original: string, maxBytes: number): string {
  const start = stem.slice(0, maxBytes - HASH_DIGITS - 1).replace(/-+$/, '');
  const hash = sha256(original).slice(0, HASH_DIGITS);
  return start === '' ? hash : `${start}-${hash}`;
}

function labelCharacters(text: string): string {
  const replaced = text.toLowerCase().replaceAll(/[^a-z0-9]/gu, '-');
  let end = replaced.length;
  while (replaced[end - 1] === '-') end -= 1;
  return replaced.slice(0, end).replace(/^-+/, '');
}

/** The service_name of a Consul service: `order-api` for `Order_Api`. Ignores case. */
export function serviceLabel(name: string): string {
  if (LABEL.test(name)) return name;
  const label = labelCharacters(name);
  return LABEL.test(label) ? label : withHash(label, name.toLowerCase(), MAX_LABEL_BYTES);
}

const ID_CHARACTERS = /^[A-Za-z0-9._:-]+$/;
const idCharacters = (text: string): string => text.replaceAll(/[^A-Za-z0-9._:-]/gu, '-');

/** The instance_id of an agent's service: `web:10.0.0.7`, or the ID alone for SHARED_AGENT. */
export function instanceIdOf(serviceId: string, agent: string): string {
  const id = agent === SHARED_AGENT ? serviceId : `${serviceId}:${agent}`;
  const isValid = id.length <= MAX_ID_BYTES && ID_CHARACTERS.test(id) && !/^\.\.?$/.test(id);
  // A colon in a node's name would make the boundary between the ID and the agent ambiguous.
  const isAmbiguous = agent.includes(':') && !isIPv6(agent);
  if (isValid && !isAmbiguous) return id;
  return withHash(idCharacters(id), `${agent}\n${serviceId}`, MAX_ID_BYTES);
}

/** A prefix of the instance_id of this ID on every agent other than SHARED_AGENT. */
export const instanceIdPrefix = (serviceId: string): string =>
  `${idCharacters(serviceId)}:`.slice(0, MAX_ID_BYTES - HASH_DIGITS - 1).replace(/-+$/, '');

/** The inverse of `instanceIdOf`, for an ID that needed no sanitizing. */
export const plainServiceId = (instanceId: string, agent: string): string =>
  agent === SHARED_AGENT ? instanceId : instanceId.slice(0, -agent.length - 1);

/** The node name of an agent, or of a native instance's host: `ip-10-0-0-7` for 10.0.0.7. */
export const nodeName = (agent: string): string =>
  isIP(agent) === 0 ? agent : `ip-${agent.replaceAll(/[.:]/g, '-')}`;

/** The `origin.agent` of a node's instances; the inverse of `nodeName`. Ignores case. */
export function agentOfNode(node: string): string {
  const name = node.toLowerCase();
  if (/^ip-[0-9a-f-]{2,39}$/.test(name)) {
    const [v4, v6] = [name.slice(3).replaceAll('-', '.'), name.slice(3).replaceAll('-', ':')];
    if (isIPv4(v4)) return v4;
    if (isIPv6(v6)) return v6;
  }
  // A node that is named like an address is not the agent at that address.
  const isPlain = name.length <= MAX_ID_BYTES && /^[a-z0-9._-]+$/.test(name) && isIP(name) === 0;
  return isPlain ? name : withHash(idCharacters(name).replaceAll(':', '-'), name, MAX_ID_BYTES);
}

/** Whether clients of the agent routes are this agent. Others are only named in catalog writes. */
export const isClientAgent = (agent: string): boolean =>
  agent === SHARED_AGENT || isIP(agent) !== 0;

/** A stable UUID for a node name. */
export const nodeUuid = (node: string): string =>
  sha256(node.toLowerCase()).replace(/^(.{8})(.{4})(.{4})(.{4})(.{12}).*/, '$1-$2-$3-$4-$5');

export const SERF_CHECK_ID = 'serfHealth';
export const NODE_MAINTENANCE_ID = '_node_maintenance';
/** Begins the reason of a service's maintenance that ends with the maintenance of its node. */
export const INHERITED_MAINTENANCE = 'Node maintenance taken over from Consul: ';
export const SERVICE_MAINTENANCE_PREFIX = '_service_maintenance:';

/** The labels of Consul's default check ids, `service:<ID>` and `service:<ID>:<n>`. */
const DEFAULT_CHECK_LABEL = /^service(?:-(\d{1,4}))?$/;

/** The HealthCheck.name for a CheckID of the service with this ID. */
export function checkLabel(checkId: string, serviceId: string): string {
  const prefix = `service:${serviceId}`;
  if (checkId.startsWith(prefix)) {
    const suffix = checkId.slice(prefix.length);
    if (/^(?::\d{1,4})?$/.test(suffix)) return `service${suffix.replace(':', '-')}`;
  }
  if (LABEL.test(checkId) && !DEFAULT_CHECK_LABEL.test(checkId)) return checkId;
  return withHash(labelCharacters(checkId), checkId, MAX_LABEL_BYTES);
}

/** The inverse of `checkLabel`, for a CheckID that needed no hash. */
export function plainCheckId(label: string, serviceId: string): string {
  const match = DEFAULT_CHECK_LABEL.exec(label);
  if (match === null) return label;
  return match[1] === undefined ? `service:${serviceId}` : `service:${serviceId}:${match[1]}`;
}

export const defaultCheckName = (serviceName: string): string => `Service '${serviceName}' check`;

const DEFAULT_TCP_STEM = 'consul-default';

/** The HealthCheck.name of the default check. Another address starts without the old one's result. */
export const defaultTcpLabel = (host: string, port: number): string =>
  withHash(DEFAULT_TCP_STEM, `${host} ${port}`, MAX_LABEL_BYTES);

export const isDefaultTcpLabel = (label: string): boolean =>
  label.startsWith(`${DEFAULT_TCP_STEM}-`);
