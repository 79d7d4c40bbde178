// Authorizes what a registration states beyond its own service: the Consul node that it shares with
// other services, and the id of a mirror's lease (docs/adr/0063).
import { isIP } from 'node:net';
import { isDeepStrictEqual } from 'node:util';
import { REPORTED_CHECKS_LEVEL } from '../../shared/model/command-levels.ts';
import { identityOf } from '../../shared/model/consul/details.ts';
import { nodeOf } from './format/entries.ts';
import type { ConsulNode } from './format/entry-types.ts';
import { isClientAgent, SHARED_AGENT } from '../../shared/model/consul/names.ts';
import { parseCopyId } from '../../shared/model/copy-id.ts';
import { DEFAULT_NAMESPACE, LABEL } from '../../shared/model/label.ts';
import { LEASE_PREFIX, MIRROR_SERVICE } from '../../shared/model/mirror-status.ts';
import type { Steps } from '../../shared/lib/time-slicing.ts';
import { NODE_SERVICE, nodeRecordId } from '../../shared/model/stored-node.ts';
import type { RegistryNode } from '../../core/ports/registry-node.ts';
import {
  allows,
  allowsAllOf,
  decodeInstance,
  type Grant,
  type RegisterItem,
} from '../../core/registry/index.ts';
import { candidatesOf } from './api/entry-index.ts';
import type { CallContext, Caller, RegistrationGuard } from '../../api/auth/caller.ts';
import { staleRead } from '../../api/validation/request.ts';
import { AccessError } from '../../api/auth/access-error.ts';
import { authorizeRead, resolvePrincipal } from '../../api/auth/principal.ts';

/** What an instance adds to the responses about its node. */
interface NodeView {
  readonly node: ConsulNode;
  readonly checkIds: readonly string[];
  /** False if the node follows from the address of the instance or its agent. */
  readonly isStated: boolean;
}

const NODE_ID_PREFIX = nodeRecordId('');

/** Only an item of that level can have an origin. */
const mayUseSharedName = (item: RegisterItem): boolean =>
  (item.level ?? 0) >= REPORTED_CHECKS_LEVEL || isLeaseId(item) || isNodeId(item);

const isNodeId = ({ instanceId }: RegisterItem): boolean =>
  instanceId === NODE_SERVICE || instanceId.startsWith(NODE_ID_PREFIX);

const isLeaseId = ({ namespace, instanceId }: RegisterItem): boolean =>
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
  // A mirror copies the nodes of another registry, with their checks.
  if (grant === undefined || allows(grant, 'register', DEFAULT_NAMESPACE, MIRROR_SERVICE)) return;
  const claims = await node.slicer.run(nodeClaims(node, grant, items));
  if (claims.size === 0) return;
  const read = { ...staleRead(), consistency: 'linearizable', ...caller.shortWaitOptions } as const;
  await authorizeRead(context, read, caller);
  for (const [{ namespace }, claim] of claims) {
    if (!(await node.slicer.run(changesSharedNode(node, grant, namespace, claim)))) continue;
    const problem = `${grant.name} has no permission to change the node ${claim.node.Node}, which has other services: leave the node unchanged, as SkipNodeUpdate does, or use a token with register:${namespace}/*`;
    throw new AccessError('permission_denied', problem);
  }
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
    if (!allows(grant, 'register', namespace, serviceName)) continue;
    if (allowsAllOf(grant, 'register', { namespace, service: '*' })) continue;
    const current = registry.get(namespace, instanceId);
    if (isLeaseId(item) && current?.serviceName !== serviceName) {
      const problem = `instance_id: ${instanceId} is reserved for the lease of a mirror: choose another id`;
      throw new AccessError('permission_denied', problem);
    }
    if (allows(grant, 'register', namespace, NODE_SERVICE)) continue;
    if (isNodeId(item)) {
      const problem = `instance_id: ${instanceId} is reserved for a stored node: choose another id`;
      throw new AccessError('permission_denied', problem);
    }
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
  { node: claimed }: NodeView,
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
      if (isDeepStrictEqual(node, claimed)) return false;
      isShared ||= !isOwn && (node.Node === term || node.ID === term);
    }
  }
  return isShared;
}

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
    isStated: !isClientAgent(agent) || details.node !== undefined || checkIds.length > 0,
  };
}
