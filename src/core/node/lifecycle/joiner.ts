// Selects how a node gets its cluster membership: from its log, by forming a cluster with the
// listed nodes, by joining or by rejoining.
import { assert } from '../../../shared/lib/assert.ts';
import { JoinRequest } from './join-request.ts';
import type { StoredLog } from '../../ports/ports.ts';
import type { NodeOptions } from '../../ports/registry-node.ts';
import { RejoinRequest } from './rejoin-request.ts';
import type { MembershipView } from '../runtime/membership.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Members } from '../members/members.ts';
import type { Peers } from '../peers/peers.ts';
import type { Streams } from '../loop/streams.ts';

interface Context extends Pick<Environment, 'options' | 'self' | 'clock' | 'log' | 'fatal'> {
  readonly peers: Peers;
  readonly members: Members;
  readonly streams: Streams;
}

/** Returns why the log cannot belong to this node, or undefined if it can. */
export function findLogIdentityMismatch(
  { self, clusterId, join, replaces }: NodeOptions,
  { record, selfStatus }: MembershipView,
): string | undefined {
  assert(record !== undefined, 'a non-empty log has a cluster record');
  const hasSameId = record.members.some(({ nodeId }) => nodeId === self.nodeId);
  // A joining or rejoining node first replicates entries that name its previous incarnation.
  const isOtherNode = hasSameId && selfStatus === 'outside' && (join ?? replaces) === undefined;
  if (record.clusterId === clusterId && !isOtherNode) return undefined;
  const members = record.members.map((member) => member.nodeId).join(', ');
  return `the data directory belongs to another node or cluster (cluster "${record.clusterId}", members ${members}): check --node-id, --cluster-id and --data-dir`;
}

/**
 * Whether the node takes part in the bootstrap. With --join it must also be an initial member and
 * have no term, because the bootstrap would overwrite a term and vote from an interrupted join.
 */
export function mayBootstrap(options: NodeOptions, { lastIndex, hardState }: StoredLog): boolean {
  const { self, initialMembers, join, replaces } = options;
  if (lastIndex > 0 || replaces !== undefined) return false;
  if (join === undefined) return true;
  return hardState.term === 0 && initialMembers.some(({ nodeId }) => nodeId === self.nodeId);
}

/**
 * Creates the join or rejoin request, which is retried until the log lists this node as a member.
 * Returns undefined if the node already belongs to a cluster.
 */
export function createJoiner(node: Context): JoinRequest | RejoinRequest | undefined {
  const { join, replaces } = node.options;
  if (replaces !== undefined) return new RejoinRequest(node, replaces);
  if (join === undefined) return undefined;
  node.peers.joining([]);
  return new JoinRequest(node, join);
}
