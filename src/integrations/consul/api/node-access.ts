// Authorizes what the write of a stored node does to others: the addresses of the services on it,
// and the nodes that have its name (docs/design/security.md). The state machine authorizes the
// record itself.
import { isIP } from 'node:net';
import { isDeepStrictEqual } from 'node:util';
import { plainHost } from '../format/check-probe.ts';
import { nodeOf } from '../format/entries.ts';
import { coversService, type Details, identityOf } from '../../../shared/model/consul/details.ts';
import { agentOfNode, isClientAgent, SHARED_AGENT } from '../../../shared/model/consul/names.ts';
import { canonicalIp } from '../../../shared/model/routing/endpoint.ts';
import { DEFAULT_NAMESPACE } from '../../../shared/model/values/label.ts';
import { MIRROR_SERVICE } from '../../../shared/model/mirror/mirror-status.ts';
import { coversName } from '../../../shared/model/access/name-pattern.ts';
import type { Steps } from '../../../shared/scheduling/time-slicing.ts';
import { NODE_SERVICE } from '../../../shared/model/consul/stored-node.ts';
import type { RegistryNode } from '../../../core/ports/registry-node.ts';
import {
  allows,
  allowsAllOf,
  decodeInstance,
  type Grant,
  type InstanceRecord,
  type RegisterItem,
  resourceOf,
} from '../../../core/registry/index.ts';
import { AccessError } from '../../../api/auth/access-error.ts';
import { candidatesOf } from './entry-index.ts';
import { memberEntry } from './members.ts';
import { ownedBy, scanAgent, storedOf } from './writes/lookup.ts';

/** The `Details.addressFor` of an address that this grant chooses. */
export function addressScope(grant: Grant | undefined, namespace: string): Details['addressFor'] {
  const patterns = grant?.rules
    .filter(
      (rule) => rule.permissions.includes('register') && coversName(rule.namespace, namespace),
    )
    .map(({ service }) => service);
  if (patterns === undefined || patterns.includes('*')) return undefined;
  return [...new Set(patterns)].filter((one) => !one.startsWith(NODE_SERVICE));
}

/** Whether a service without an address of its own may take that of the stored node. */
export const offersAddress = (
  { addressFor }: Pick<Details, 'addressFor'>,
  service: string,
): boolean => coversService(addressFor, service);

export const isSameAddress = (one: string, other: string): boolean =>
  (canonicalIp(plainHost(one)) ?? one) === (canonicalIp(plainHost(other)) ?? other);

/** Whether any tagged address leads elsewhere than to the agent. */
export const hasOtherAddress = ({ node }: Pick<Details, 'node'>, agent: string): boolean =>
  Object.values(node?.taggedAddresses ?? {}).some((one) => !isSameAddress(one, agent));

/** A mirror copies the nodes of another registry. A name prefix does not make a grant a mirror's. */
export const isMirrorGrant = ({ rules }: Grant, namespace: string): boolean =>
  namespace === DEFAULT_NAMESPACE &&
  rules.some(
    (rule) =>
      rule.permissions.includes('register') &&
      rule.service === MIRROR_SERVICE &&
      coversName(rule.namespace, namespace),
  );

function describe(encoded: Uint8Array) {
  const instance = decodeInstance(encoded);
  const identity = identityOf(instance);
  const { Node: name, ID: id, Address: address } = nodeOf(instance, '', identity);
  return {
    name: name.toLowerCase(),
    id,
    address,
    host: instance.host,
    agent: instance.origin?.agent ?? '',
    addressFor: identity?.details.addressFor,
    details: identity?.details ?? {},
    isStated: identity !== undefined,
  };
}

interface NodeWrite {
  readonly grant: Grant;
  readonly namespace: string;
  readonly after: ReturnType<typeof describe>;
  readonly before: ReturnType<typeof describe> | undefined;
}

/** Throws AccessError. The grant may register the item, but not every service of its namespace. */
export function* authorizeNode(
  member: RegistryNode,
  grant: Grant,
  item: RegisterItem,
): Steps<void> {
  const { namespace } = item;
  const after = describe(item.body);
  const current = member.registry.agents.node(namespace, after.agent);
  const write = { grant, namespace, after, before: current && describe(current.encoded) };
  const problem =
    (yield* nameProblem(member, write)) ??
    (yield* addressProblem(member, write)) ??
    scopeProblem(write);
  if (problem === undefined) return;
  // The host agent recognizes a denial of its node by the resource.
  const details = { permission: 'register', resource: `${namespace}/${NODE_SERVICE}` };
  const message = `${grant.name} has no permission to ${problem}`;
  throw new AccessError('permission_denied', message, {
    condition: 'missing_permission',
    ...details,
  });
}

/** A grant for single nodes cannot take the name or ID of another node. */
function* nameProblem(
  member: RegistryNode,
  { grant, namespace, after, before }: NodeWrite,
): Steps<string | undefined> {
  if (allows(grant, 'register', namespace, NODE_SERVICE)) return undefined;
  if (after.name === before?.name && after.id === before.id) return undefined;
  const problem = `take the name or ID of another node for ${after.name}: choose another, or use a token with register:${namespace}/${NODE_SERVICE}`;
  const implied = agentOfNode(after.name);
  if (isClientAgent(implied) && implied !== after.agent) return problem;
  const servers = namespace === DEFAULT_NAMESPACE ? member.status().members : [];
  for (const { Node: server } of servers.map((one) => memberEntry(one, ''))) {
    const name = server.Node.toLowerCase();
    const isOwn = after.agent === name || isSameAddress(server.Address, after.agent);
    const terms = new Set([after.name, after.id.toLowerCase()]);
    if (!isOwn && (terms.has(name) || terms.has(server.ID))) return problem;
  }
  for (const term of [after.name, after.id]) {
    for (const record of yield* candidatesOf(member, namespace, term)) {
      yield 1 + (record.encoded.length >> 8);
      if (allows(grant, 'register', namespace, resourceOf(record))) continue;
      const other = describe(record.encoded);
      if (other.name !== term && other.id !== term) continue;
      if (record.serviceName === NODE_SERVICE) return problem;
      // The mirror's copies are on the same host, and a host's name alone states nothing.
      const isNode = other.isStated || isIP(other.address) !== 0;
      const isElsewhere = other.agent !== after.agent && !isSameAddress(other.address, after.agent);
      if (isNode && isElsewhere) return problem;
    }
  }
  return undefined;
}

/** Whether the scope gains a service that the grant may not register. */
const widens = (
  { grant, namespace }: Pick<NodeWrite, 'grant' | 'namespace'>,
  scope: readonly string[],
  earlier: readonly string[],
): boolean =>
  scope.some(
    (service) =>
      !earlier.includes(service) && !allowsAllOf(grant, 'register', { namespace, service }),
  );

function scopeProblem(write: NodeWrite): string | undefined {
  const { grant, namespace, after, before } = write;
  const { node, nameFor = [], taggedFor = ['*'] } = after.details;
  const old = before?.details;
  const rest = `of ${after.name} to other services: use catalog/register, or a token with register:${namespace}/*`;
  if (widens(write, nameFor, before?.name === after.name ? (old?.nameFor ?? []) : []))
    return `offer the name ${rest}`;
  if (!hasOtherAddress(after.details, after.agent) || isMirrorGrant(grant, namespace))
    return undefined;
  const isUnchanged = isDeepStrictEqual(node?.taggedAddresses, old?.node?.taggedAddresses);
  const isWider = widens(write, taggedFor, isUnchanged ? (old?.taggedFor ?? taggedFor) : []);
  return isWider ? `offer the tagged addresses ${rest}` : undefined;
}

function* addressProblem(
  { registry }: RegistryNode,
  { grant, namespace, after, before }: NodeWrite,
): Steps<string | undefined> {
  const { agent, host, address, addressFor = ['*'] } = after;
  // A node at its agent's address gives a service the address that it would have anyway. The host
  // agent also repeats the displayed address that an operator has stored.
  const isRepeated = before?.address === address && before.addressFor === undefined;
  if (isSameAddress(host, agent) && (isRepeated || isSameAddress(address, agent))) return undefined;
  const isUnchanged = before?.host === host && before.address === address;
  const earlier = isUnchanged ? (before.addressFor ?? addressFor) : [];
  const isWider = widens({ grant, namespace }, addressFor, earlier);
  const isMirrored = !isClientAgent(agent) && isMirrorGrant(grant, namespace);
  if (isWider && !isMirrored) {
    return `offer the address of ${after.name} to other services: use catalog/register, or a token with register:${namespace}/*`;
  }
  if (isUnchanged || agent === SHARED_AGENT) return undefined;
  const owner = { namespace, agent };
  const wouldMove = (record: InstanceRecord): boolean => {
    if (record.serviceName === NODE_SERVICE) return false;
    if (allows(grant, 'register', namespace, record.serviceName)) return false;
    const service = ownedBy(owner, storedOf(record))?.registration;
    return service?.details.address === '' && service.body.host !== host;
  };
  if ((yield* scanAgent(registry, owner, wouldMove, 1)).length === 0) return undefined;
  return `change the address of ${after.name}, which other services follow: use a token that may register them`;
}
