// A process that dials a node under a member's id, and claims a term that no member has reached.
import { nodeId, term } from '../../../../../src/shared/lib/ids.ts';
import { NEWEST_LEVEL } from '../../../../../src/shared/model/levels/command-levels.ts';
import {
  NEWEST_FRAME,
  type PeerFrame,
  type RejectionReason,
} from '../../../../../src/core/ports/peer-protocol.ts';
import type { MemoryCluster } from '../../../../support/memory-cluster.ts';
import { sampleHello } from '../../../../support/peer-frames.ts';

interface StrangerOptions {
  readonly id: string;
  readonly to: string;
  readonly clusterUuid: string;
  /** Sent on each new stream. */
  readonly frames: readonly PeerFrame[];
}

/** The result returns the outcome of the latest handshake. */
export async function dialAsStranger(
  cluster: MemoryCluster,
  { id, to, clusterUuid, frames }: StrangerOptions,
): Promise<() => RejectionReason | 'admitted' | undefined> {
  const address = `memory:stranger-${id}`;
  const transport = cluster.network.transport(nodeId(id), cluster.clock, address);
  let outcome: RejectionReason | 'admitted' | undefined;
  await transport.start({
    hello: () => ({
      ...sampleHello(id, to),
      peerAddress: address,
      clusterId: 'test',
      clusterUuid,
      lastTerm: term(1_000_000),
      newestFrame: NEWEST_FRAME,
      commandLevel: NEWEST_LEVEL,
    }),
    admit: () => undefined,
    onFrames: () => undefined,
    onConnected: (peer) => {
      outcome = 'admitted';
      transport.send(peer, frames);
    },
    onBroken: () => undefined,
    onUnreachable: () => undefined,
    onRejected: (_, { reason }) => {
      outcome = reason;
    },
  });
  transport.connect([{ nodeId: nodeId(to), address: `memory:${to}` }]);
  return () => outcome;
}
