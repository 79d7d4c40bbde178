// Presents an instance, whether native, mirrored or registered through the Consul-compatible API,
// as Consul's node, service and checks.
import { isIP } from 'node:net';
import { parseCopyId } from '../../../shared/model/routing/copy-id.ts';
import { unmappedHost } from '../../../shared/model/routing/endpoint.ts';
import { SUBSET_KEY } from '../../../shared/model/mirror/mirror-status.ts';
import {
  AGENT_EXPIRED,
  NODE_CHECK,
  NODE_SERVICE,
} from '../../../shared/model/consul/stored-node.ts';
import { decodeInstance, type InstanceRecord } from '../../../core/registry/index.ts';
import { plainHost } from './check-probe.ts';
import {
  type ConsulIdentity,
  coversService,
  type Details,
  identityOf,
  type TaggedAddresses,
  type TextMap,
} from '../../../shared/model/consul/details.ts';
import { checksOf } from './entry-checks.ts';
import type {
  AgentService,
  CatalogEntry,
  ConsulNode,
  ConsulService,
  EntryInstance,
  EntryResult,
  HealthEntry,
  Weights,
} from './entry-types.ts';
import {
  agentOfNode,
  isClientAgent,
  nodeName,
  nodeUuid,
  serviceLabel,
} from '../../../shared/model/consul/names.ts';

/**
 * Without `results`, each check is passing if the instance is healthy, and otherwise critical.
 * `stored` is the entry of the stored node that the instance is on.
 */
export function healthEntry(
  instance: EntryInstance,
  results: readonly EntryResult[] | undefined,
  datacenter: string,
  stored?: HealthEntry,
): HealthEntry {
  const identity = identityOf(instance);
  const node = stored
    ? nodeFor(instance, identity, stored.Node)
    : nodeOf(instance, datacenter, identity);
  const own = serviceOf(instance, identity);
  // An empty Address makes clients connect to the node's, which must then be the instance's host.
  const isElsewhere = stored && own.Address === '' && plainHost(node.Address) !== instance.host;
  const service = isElsewhere ? { ...own, Address: instance.host } : own;
  const isExpired =
    stored &&
    results?.some(
      ({ name, result }) => name === NODE_CHECK && result?.output.endsWith(AGENT_EXPIRED),
    );
  const ofNode = isExpired ? undefined : stored?.Checks;
  const checks = checksOf({ instance, identity, node, service }, results, ofNode);
  return { Node: node, Service: service, Checks: checks };
}

/** Clients may connect to a tagged address, so its author needs a permission on the service. */
function nodeFor(
  instance: EntryInstance,
  identity: ConsulIdentity | undefined,
  stored: ConsulNode,
): ConsulNode {
  if (coversService(storedNodes.get(stored), instance.serviceName)) return stored;
  const host = unmappedHost(instance.host);
  const own = identity?.details.node?.taggedAddresses;
  return { ...stored, TaggedAddresses: own ?? { lan: host, wan: host } };
}

export const recordEntry = (
  record: InstanceRecord,
  datacenter: string,
  stored?: HealthEntry,
): HealthEntry =>
  healthEntry(decodeInstance(record.encoded), record.health?.checks ?? [], datacenter, stored);

/** Such an entry has a node and its checks. Its service is never listed. */
export const isNodeEntry = ({ Service: service }: HealthEntry): boolean =>
  service.Service === NODE_SERVICE;

/** With the services that are shown with the node's tagged addresses. */
const storedNodes = new WeakMap<ConsulNode, Details['taggedFor']>();
const copiedNodes = new WeakSet<ConsulNode>();
const NONE: TextMap = {};
/** Marks a node that no registration has stated. */
const IMPLIED_META: TextMap = {};

/**
 * Instances can disagree about their node, and the first with the highest rank decides: the newest
 * stored node, a stated one, a copy, one that an IP address implies, then one that is only a host's
 * name or that is named after another address than its own.
 */
export function nodeRank(node: ConsulNode): number {
  const { Node: name, Address: address, Meta: meta } = node;
  if (storedNodes.has(node)) return 4 + node.CreateIndex;
  if (meta === IMPLIED_META) return Number(address !== name);
  const agent = agentOfNode(name);
  if (isIP(agent) !== 0 && agent !== address) return 0;
  return copiedNodes.has(node) ? 2 : 3;
}

/** A Consul registration reads back as it was written, even with an IPv4-mapped address. */
const hostOf = ({ host }: EntryInstance, identity: ConsulIdentity | undefined): string =>
  identity === undefined ? unmappedHost(host) : host;

/** `identity` is `identityOf(instance)`. */
export function nodeOf(
  instance: EntryInstance,
  datacenter: string,
  identity: ConsulIdentity | undefined,
): ConsulNode {
  const host = hostOf(instance, identity);
  const agent = identity?.agent ?? host;
  const node = identity?.details.node;
  const name = node?.name ?? nodeName(agent);
  const address = node?.address ?? impliedNodeAddress(agent, host);
  const hasAgent =
    node === undefined || (instance.serviceName === NODE_SERVICE && isClientAgent(agent));
  const described = {
    ID: node?.id ?? nodeUuid(name),
    Node: name,
    Address: address,
    Datacenter: datacenter,
    TaggedAddresses: node?.taggedAddresses ?? (hasAgent ? { lan: address, wan: address } : null),
    Meta: node === undefined ? IMPLIED_META : (node.meta ?? NONE),
    CreateIndex: instance.generation + 1,
    ModifyIndex: instance.generation + 1,
  };
  if (instance.serviceName === NODE_SERVICE) {
    const { taggedFor, addressFor } = identity?.details ?? {};
    const impliedFor = hasAgent ? addressFor : undefined;
    storedNodes.set(described, node?.taggedAddresses ? taggedFor : impliedFor);
  } else if (node?.isCopy) copiedNodes.add(described);
  return described;
}

export const impliedNodeAddress = (agent: string, host: string): string =>
  isIP(agent) === 0 ? host : agent;

/** Consul's weight 1 is Rollcall's default weight. */
export const WEIGHT_SCALE = 100;

export const impliedWeights = (weight: number): Weights => ({
  Passing: Math.max(1, Math.round(weight / WEIGHT_SCALE)),
  Warning: 1,
});

/**
 * Whether a split has set the weight, here or in a mirror's source. A copy of a mirrored record has
 * the scale of the other members until its service weights them all.
 */
export const hasSplitWeight = ({
  registeredWeight,
  metadata,
  instanceId,
}: EntryInstance): boolean =>
  Boolean(registeredWeight || (metadata.get(SUBSET_KEY) && parseCopyId(instanceId) === undefined));

/** A split's weight is not scaled down, because rounding would distort a small share. */
function weightsOf(instance: EntryInstance, stated: readonly number[] = []): Weights {
  const { weight, registeredWeight } = instance;
  const implied = impliedWeights(registeredWeight || weight);
  const [Passing = implied.Passing, Warning = implied.Warning] = stated;
  if (!hasSplitWeight(instance)) return { Passing, Warning };
  return {
    Passing: weight,
    Warning: Math.min(0xffff, Math.ceil((weight * Warning) / (Passing || 1))),
  };
}

/** `identity` is `identityOf(instance)`. */
export function serviceOf(
  instance: EntryInstance,
  identity: ConsulIdentity | undefined,
): ConsulService {
  const { port, tags, region, zone } = instance;
  const details = identity?.details ?? {};
  const address = details.address ?? hostOf(instance, identity);
  const tagged =
    identity === undefined || details.node !== undefined
      ? details.taggedAddresses
      : withOwnAddress(details.taggedAddresses, unmappedHost(address), port);
  const ports = details.portNames?.map((Name) => ({
    Name,
    Port: instance.ports.get(serviceLabel(Name)) ?? 0,
    Default: Name === details.defaultPort,
  }));
  const hasLocality = identity !== undefined && (region !== '' || zone !== '');
  return {
    ID: identity?.id ?? instance.instanceId,
    Service: identity?.name ?? instance.serviceName,
    Tags: details.tags?.map((position) => tags[position] ?? '') ?? tags,
    Address: address,
    ...(tagged === undefined ? {} : { TaggedAddresses: tagged }),
    Meta: identity === undefined ? nativeMeta(instance) : Object.fromEntries(instance.metadata),
    Port: port,
    ...(ports && { Ports: ports }),
    Weights: weightsOf(instance, details.weights),
    EnableTagOverride: details.tagOverride ?? false,
    ...(hasLocality ? { Locality: { Region: region, Zone: zone } } : {}),
    CreateIndex: instance.generation + 1,
    ModifyIndex: instance.revision + 1,
  };
}

/** A Consul agent adds a service's IP address to its tagged addresses. */
function withOwnAddress(
  tagged: TaggedAddresses | undefined,
  address: string,
  port: number,
): TaggedAddresses | undefined {
  const version = isIP(address);
  if (version === 0) return tagged;
  const own = { Address: address, Port: port };
  const implied =
    version === 4 ? { lan_ipv4: own, wan_ipv4: own } : { lan_ipv6: own, wan_ipv6: own };
  return { ...implied, ...tagged };
}

function nativeMeta({ metadata, version, region, zone }: EntryInstance): TextMap {
  const meta = Object.fromEntries(metadata);
  if (version !== '') meta['version'] = version;
  if (region !== '') meta['region'] = region;
  if (zone !== '') meta['zone'] = zone;
  return meta;
}

export function agentService(service: ConsulService): AgentService {
  const { CreateIndex: _created, ModifyIndex: _modified, ...fields } = service;
  return fields;
}

export function catalogEntry(entry: Pick<HealthEntry, 'Node' | 'Service'>): CatalogEntry {
  const { Node: node, Service: service } = entry;
  const { TaggedAddresses: tagged, Locality: locality } = service;
  return {
    ID: node.ID,
    Node: node.Node,
    Address: node.Address,
    Datacenter: node.Datacenter,
    TaggedAddresses: node.TaggedAddresses,
    NodeMeta: node.Meta,
    ServiceKind: '',
    ServiceID: service.ID,
    ServiceName: service.Service,
    ServiceTags: service.Tags,
    ServiceAddress: service.Address,
    ...(tagged === undefined ? {} : { ServiceTaggedAddresses: tagged }),
    ServiceWeights: service.Weights,
    ServiceMeta: service.Meta,
    ServicePort: service.Port,
    ...(service.Ports && { ServicePorts: service.Ports }),
    ServiceEnableTagOverride: service.EnableTagOverride,
    ...(locality === undefined ? {} : { ServiceLocality: locality }),
    CreateIndex: service.CreateIndex,
    ModifyIndex: service.ModifyIndex,
  };
}
