// The cluster formation protocol (docs/design/consensus.md). A node never forms a cluster by
// default or unilaterally: every listed member must be reachable and empty, all compute the same
// bootstrap entry, and each writes that record only after all the others have proposed it.
//
// Adopting a record that a peer has already written is safe: it was written only because every
// member in it, including this incarnation of this node, had proposed it, and a node that has
// written a record never proposes another.
import { joinNames } from '../../../shared/text/plural.ts';
import type { NodeId } from '../../../shared/lib/ids.ts';
import { bootstrapRecord } from '../../ports/cluster-record.ts';
import type {
  ClusterRecord,
  FormationFrame,
  Hello,
  MemberIdentity,
} from '../../ports/peer-protocol.ts';

export interface Formation {
  /** A stream to the peer opened. A peer with a new incarnation is treated as a different node. */
  connected(hello: Hello): void;
  disconnected(peer: NodeId): void;
  onFrame(from: NodeId, frame: FormationFrame): void;
  /** The frame to send to every peer, on each change and periodically. */
  frame(): FormationFrame;
  /** The record to write now; undefined while some member has not agreed. */
  record(): ClusterRecord | undefined;
  /** Describes what formation is waiting for. */
  problem(): string;
}

export interface FormationOptions {
  readonly self: MemberIdentity;
  readonly clusterId: string;
  /** The node ids in --initial-members, including this node's. */
  readonly initialIds: readonly NodeId[];
}

export function createFormation(options: FormationOptions): Formation {
  const { self, clusterId } = options;
  const others = options.initialIds.filter((peer) => peer !== self.nodeId).toSorted();
  const hellos = new Map<NodeId, Hello>();
  const received = new Map<NodeId, FormationFrame>();

  const members = (): readonly MemberIdentity[] => [self, ...hellos.values()];
  const emptyCount = (): number =>
    [...hellos.values()].filter((hello) => hello.clusterUuid === '').length;
  const proposal = (): ClusterRecord | undefined =>
    emptyCount() === others.length ? bootstrapRecord(clusterId, members()) : undefined;

  const formedElsewhere = (): ClusterRecord | undefined => {
    for (const frame of received.values()) {
      if (!frame.formed) continue;
      const record = bootstrapRecord(clusterId, frame.known);
      const local = record.members.find((member) => member.nodeId === self.nodeId);
      const isValid = record.clusterUuid === frame.proposedUuid;
      if (isValid && local?.incarnation === self.incarnation) return record;
    }
    return undefined;
  };

  return {
    connected(hello) {
      if (hellos.get(hello.nodeId)?.incarnation !== hello.incarnation)
        received.delete(hello.nodeId);
      hellos.set(hello.nodeId, hello);
    },
    disconnected(peer) {
      hellos.delete(peer);
    },
    onFrame(from, frame) {
      if (others.includes(from)) received.set(from, frame);
    },
    frame: () => ({
      kind: 'formation',
      known: members(),
      proposedUuid: proposal()?.clusterUuid ?? '',
      formed: false,
    }),
    record() {
      const adopted = formedElsewhere();
      if (adopted !== undefined) return adopted;
      const draft = proposal();
      if (draft === undefined) return undefined;
      const agreed = others.every((peer) => received.get(peer)?.proposedUuid === draft.clusterUuid);
      return agreed ? draft : undefined;
    },
    problem() {
      const clustered = others.filter((peer) => (hellos.get(peer)?.clusterUuid ?? '') !== '');
      if (clustered.length > 0) {
        const belong = clustered.length === 1 ? 'belongs' : 'belong';
        return `the cluster has not formed here: ${joinNames(clustered)} already ${belong} to one. To add this node to that cluster, start it with --join`;
      }
      const missing = others.filter((peer) => !hellos.has(peer));
      if (missing.length > 0) {
        return `the cluster has not formed: waiting for ${joinNames(missing)} to be reached`;
      }
      const uuid = proposal()?.clusterUuid;
      const pending = others.filter((peer) => received.get(peer)?.proposedUuid !== uuid);
      return `the cluster has not formed: waiting for ${joinNames(pending) || 'no member'} to reach every member`;
    },
  };
}
