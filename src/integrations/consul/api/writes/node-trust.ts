// Decides what a catalog service takes from a node that another client has described. Any tenant can
// be the first to use a node's name, and must not gain control of later services
// (docs/design/security.md).
import { isIP } from 'node:net';
import { coversService } from '../../../../shared/model/consul/details.ts';
import { agentOfNode, serviceLabel } from '../../../../shared/model/consul/names.ts';
import { NODE_SERVICE } from '../../../../shared/model/consul/stored-node.ts';
import { allows, type Grant, resourceOf } from '../../../../core/registry/index.ts';
import { definitionOf, type Registration } from '../../format/registration.ts';
import type { CatalogRegistration, NodeDefinition } from '../../format/requests.ts';
import { isSameAddress, offersAddress } from '../node-access.ts';
import type { ConsulCall, ConsulContext } from '../route.ts';

/** A request without a service can affect any service. */
export const serviceOfRequest = ({ service }: CatalogRegistration): string =>
  service === undefined ? '*' : serviceLabel(service.name);

/** Whether a grant may write a record, but may not register a service. */
interface OtherAuthors {
  readonly exist: boolean;
  /** One of them has no permission on all nodes. */
  readonly includeLimited: boolean;
}

const MAX_CACHED_AUTHORS = 10_000;
/** A cluster can have a grant for each host, which is too many to visit for each registration. */
const caches = new WeakMap<object, Map<string, OtherAuthors>>();

function otherAuthors(
  { node }: ConsulContext,
  { body }: Registration,
  service: string,
): OtherAuthors {
  const { grants } = node.registry;
  const resource = resourceOf(body);
  const cache = caches.get(grants) ?? new Map<string, OtherAuthors>();
  const key = `${grants.version} ${body.namespace} ${resource} ${service}`;
  const known = cache.get(key);
  if (known !== undefined) return known;
  const may = (grant: Grant, name: string): boolean =>
    allows(grant, 'register', body.namespace, name);
  const others = grants.all().filter((one) => may(one, resource) && !may(one, service));
  const found = {
    exist: others.length > 0,
    includeLimited: others.some((one) => !may(one, NODE_SERVICE)),
  };
  if (cache.size === MAX_CACHED_AUTHORS) cache.clear();
  caches.set(grants, cache.set(key, found));
  return found;
}

/** Whether the node is bound to its own address, as any client with its permission can do. */
export const isAgentsAddress = (node: Registration): boolean =>
  isSameAddress(definitionOf(node).address, node.agent);

/** Whether `addressFor` does not show which client has given the node's name its address. */
export const needsNameScope = (node: Registration): boolean =>
  isIP(node.agent) === 0
    ? isAgentsAddress(node)
    : agentOfNode(definitionOf(node).name) !== node.agent;

/** Whether a client without permission on the service may have given the stored node its name. */
export function hasForeignName(
  context: ConsulContext,
  call: ConsulCall,
  node: Registration,
  service: string,
): boolean {
  if (!context.node.registry.grants.enabled || !needsNameScope(node)) return false;
  const { nameFor } = node.details;
  const isForeign = nameFor
    ? !coversService(nameFor, service)
    : otherAuthors(context, node, service).exist;
  return isForeign && call.agentAddress() !== node.agent;
}

/** Whether the request is for another host than the one whose own grant may have chosen the name. */
export function meansOtherHost(
  context: ConsulContext,
  call: ConsulCall,
  node: Registration,
  request: CatalogRegistration,
): boolean {
  const address = request.node.address || request.service?.address;
  const service = serviceOfRequest(request);
  if (!address || call.query.has('bind') || isIP(node.agent) === 0) return false;
  const isOnHost =
    isSameAddress(address, node.agent) ||
    (offersAddress(node.details, service) && isSameAddress(address, definitionOf(node).address));
  if (isOnHost || !hasForeignName(context, call, node, service)) return false;
  // A grant for all nodes can fail the service on any node.
  return otherAuthors(context, node, service).includeLimited;
}

/** Undefined if `service` may rely on an instance's description of its node, else those that may. */
export function scopeOfDescription(
  context: ConsulContext,
  source: Registration,
  service: string,
): readonly string[] | undefined {
  const { node } = source.details;
  const isImplied = node === undefined && isIP(source.agent) !== 0;
  if (isImplied || !context.node.registry.grants.enabled) return undefined;
  if (node?.isCopy) return [];
  return otherAuthors(context, source, service).exist ? [source.body.serviceName] : undefined;
}

/** Reads take the metadata from the stored node, but would decode each service's copy of it. */
const MAX_COPIED_META_LENGTH = 1024;

/** The description of a stored node that a service of this agent keeps. */
export function copyOfNode(
  node: Registration,
  { agent, service, isTrusted }: { agent: string; service: string; isTrusted: boolean },
): NodeDefinition {
  const whole = definitionOf(node);
  const hasTagged = coversService(node.details.taggedFor, service);
  const isOnNode = agent === node.agent;
  const metaLength = Object.entries(whole.meta ?? {}).reduce(
    (sum, [key, value]) => sum + key.length + value.length,
    0,
  );
  const hasMeta = !isOnNode || metaLength <= MAX_COPIED_META_LENGTH;
  if (isTrusted && hasTagged && hasMeta) return whole;
  return {
    ...whole,
    meta: hasMeta ? whole.meta : undefined,
    taggedAddresses: hasTagged && isTrusted ? whole.taggedAddresses : undefined,
    isCopy: true,
  };
}
