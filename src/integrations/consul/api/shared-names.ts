// Authorizes what a registration states beyond its own service: the Consul node that it shares with
// other services, and the id of a mirror's lease (docs/design/security.md).
import { isIP } from 'node:net';
import { isDeepStrictEqual } from 'node:util';
import { identityOf } from '../../../shared/model/consul/details.ts';
import { nodeOf } from '../format/entries.ts';
import type { ConsulNode } from '../format/entry-types.ts';
import { isClientAgent, SHARED_AGENT } from '../../../shared/model/consul/names.ts';
import { parseCopyId } from '../../../shared/model/routing/copy-id.ts';
import { DEFAULT_NAMESPACE, LABEL } from '../../../shared/model/values/label.ts';
import { LEASE_PREFIX, MIRROR_SERVICE } from '../../../shared/model/mirror/mirror-status.ts';
import type { Steps } from '../../../shared/scheduling/time-slicing.ts';
import { NODE_ID_PREFIX, NODE_SERVICE } from '../../../shared/model/consul/stored-node.ts';
import type { RegistryNode } from '../../../core/ports/registry-node.ts';
import {
  allows,
  allowsAllOf,
  decodeInstance,
  type Grant,
  type RegisterItem,
  type Registry,
  resourceOf,
} from '../../../core/registry/index.ts';
import { candidatesOf } from './entry-index.ts';
import { authorizeNode, isMirrorGrant } from './node-access.ts';
import type { CallContext, Caller, RegistrationGuard } from '../../../api/auth/caller.ts';
import { staleRead } from '../../../api/validation/request.ts';
import { AccessError } from '../../../api/auth/access-error.ts';
import { authorizeRead, resolvePrincipal } from '../../../api/auth/principal.ts';

/** What an instance adds to the responses about its node. */
interface NodeView {
  readonly node: ConsulNode;
  readonly checkIds: readonly string[];
  /** False if the node follows from the address of the instance or its agent. */
  readonly isStated: boolean;
  readonly isCopy: boolean;
}

/** Only an item with a level can have an origin. */
const mayUseSharedName = (item: RegisterItem): boolean =>
  item.level !== undefined ||
  isLeaseId(item) ||
  isNodeId(item) ||
  item.serviceName === NODE_SERVICE;

type ItemNames = Pick<RegisterItem, 'namespace' | 'serviceName' | 'instanceId'>;

const isNodeId = ({ instanceId }: ItemNames): boolean =>
  instanceId === NODE_SERVICE || instanceId.startsWith(NODE_ID_PREFIX);

const isLeaseId = ({ namespace, instanceId }: ItemNames): boolean =>
  instanceId.startsWith(LEASE_PREFIX) &&
  namespace === DEFAULT_NAMESPACE &&
  LABEL.test(instanceId.slice(LEASE_PREFIX.length));

/** A node needs it even without the Consul API, which another node of the cluster may serve. */
export const sharedNamesGuard: RegistrationGuard = {
  appliesTo: mayUseSharedName,
  authorize: authorizeSharedNames,
};

async function authorizeSharedNames(
  context: CallContext,
  items: readonly RegisterItem[],
  caller: Caller,
): Promise<void> {
  const { node } = context;
  const { grant } = await resolvePrincipal(context, caller);
  if (grant === undefined) return;
  // The state machine denies the items that the grant does not cover.
  const narrow = items.filter(
    (item) =>
      allows(grant, 'register', item.namespace, resourceOf(item)) &&
      !allowsAllOf(grant, 'register', { namespace: item.namespace, service: '*' }),
  );
  const nodes = narrow.filter(({ serviceName }) => serviceName === NODE_SERVICE);
  const claims = await node.slicer.run(nodeClaims(node, grant, narrow));
  if (claims.size === 0 && nodes.length === 0) return;
  const read = { ...staleRead(), consistency: 'linearizable', ...caller.shortWaitOptions } as const;
  await authorizeRead(context, read, caller);
  for (const item of nodes) await node.slicer.run(authorizeNode(node, grant, item));
  for (const [{ namespace }, claim] of claims) {
    if (!(await node.slicer.run(changesSharedNode(node, grant, namespace, claim)))) continue;
    const problem = `${grant.name} has no permission to change the node ${claim.node.Node}, which has other services: leave the node unchanged, as SkipNodeUpdate does, or use a token with register:${namespace}/*`;
    throw new AccessError('permission_denied', problem);
  }
}

/** Throws AccessError if the item's id is that of a lease or a node, and the grant may not use it. */
export function authorizeId(registry: Registry, grant: Grant, item: ItemNames): void {
  const { namespace, serviceName, instanceId } = item;
  const mayRegister = (resource: string): boolean => allows(grant, 'register', namespace, resource);
  const deny = (owner: string): AccessError =>
    new AccessError(
      'permission_denied',
      `instance_id: ${instanceId} is reserved for ${owner}: choose another id`,
    );
  const isNew = registry.get(namespace, instanceId)?.serviceName !== serviceName;
  if (isLeaseId(item) && isNew && !mayRegister(MIRROR_SERVICE)) throw deny('the lease of a mirror');
  if (isNodeId(item) && !mayRegister(instanceId)) throw deny('a stored node');
}

/** The items that state a node differently than their current records do. */
function* nodeClaims(
  { registry }: RegistryNode,
  grant: Grant,
  items: readonly RegisterItem[],
): Steps<ReadonlyMap<RegisterItem, NodeView>> {
  const claims = new Map<RegisterItem, NodeView>();
  for (const item of items) {
    const { namespace, serviceName, instanceId } = item;
    authorizeId(registry, grant, item);
    if (serviceName === NODE_SERVICE || allows(grant, 'register', namespace, NODE_SERVICE))
      continue;
    // A mirror copies the nodes of another registry, with their checks.
    if (isMirrorGrant(grant, namespace)) continue;
    const current = registry.get(namespace, instanceId);
    const claim = nodeViewOf(item.body);
    if (claim.isStated && !isDeepStrictEqual(claim, current && nodeViewOf(current.encoded))) {
      if (claim.checkIds.length > 0) {
        const problem = `origin.details: ${grant.name} has no permission to add a node check: use a token with register:${namespace}/*`;
        throw new AccessError('permission_denied', problem);
      }
      claims.set(item, claim);
    }
    yield costOf(item.body);
  }
  return claims;
}

/** Whether services outside the grant are on the node, and no instance has it as claimed. */
function* changesSharedNode(
  member: RegistryNode,
  grant: Grant,
  namespace: string,
  { node: claimed, isCopy }: NodeView,
): Steps<boolean> {
  let isShared = false;
  for (const term of [claimed.Node, claimed.ID]) {
    const records = yield* candidatesOf(member, namespace, term);
    for (const { serviceName, instanceId, encoded } of records) {
      yield costOf(encoded);
      const { node, isStated } = nodeViewOf(encoded);
      const isOwn =
        allows(grant, 'register', namespace, serviceName) || parseCopyId(instanceId) !== undefined;
      // A host's name alone states nothing about the node.
      if (!isStated && (isOwn || isIP(node.Address) === 0)) continue;
      if (isDeepStrictEqual(node, isCopy ? completed(claimed, node) : claimed)) return false;
      isShared ||= !isOwn && (node.Node === term || node.ID === term);
    }
  }
  return isShared;
}

/** A copy ranks below its original, so what it omits stays in the responses about the node. */
const completed = (copy: ConsulNode, original: ConsulNode): ConsulNode => ({
  ...copy,
  Meta: { ...original.Meta, ...copy.Meta },
  TaggedAddresses: { ...original.TaggedAddresses, ...copy.TaggedAddresses },
});

const costOf = ({ length }: Uint8Array): number => 1 + (length >> 8);

/** The node is normalized for comparison. */
function nodeViewOf(encoded: Uint8Array): NodeView {
  const instance = decodeInstance(encoded);
  const identity = identityOf(instance);
  const { agent = SHARED_AGENT, details = {} } = identity ?? {};
  const node = nodeOf(instance, '', identity);
  const tagged = Object.entries(node.TaggedAddresses ?? {}).filter(
    ([, one]) => one !== node.Address,
  );
  const checkIds = Object.entries(details.checks ?? {}).flatMap(
    ([label, { id = label, ofNode }]) => (ofNode === true ? [id] : []),
  );
  return {
    node: {
      ...node,
      Node: node.Node.toLowerCase(),
      TaggedAddresses: Object.fromEntries(tagged),
      CreateIndex: 0,
      ModifyIndex: 0,
    },
    checkIds,
    isCopy: details.node?.isCopy === true,
    isStated: !isClientAgent(agent) || details.node !== undefined || checkIds.length > 0,
  };
}
