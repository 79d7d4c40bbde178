// The phase that a node is in. The supervisor advances it, and a fatal error ends it.
import type { NodeId } from '../../../shared/lib/ids.ts';
import type { FormationFrame, Hello } from '../../ports/peer-protocol.ts';

interface Bootstrap {
  /** Describes what the bootstrap is waiting for. */
  readonly problem: string;
  tick(): void;
  connected(hello: Hello): void;
  disconnected(peer: NodeId): void;
  onFrame(from: NodeId, frame: FormationFrame): void;
}

interface Joiner {
  readonly problem: string;
  request(): void;
  stop(): void;
}

export class Lifecycle {
  phase: 'forming' | 'replaying' | 'running' | 'ended' = 'replaying';
  /**
   * Forms the cluster and helps slower members to do so. Set only if this process began by forming
   * a cluster.
   */
  firstBoot: Bootstrap | undefined;
  /** Asks a cluster to add or readmit this node. undefined once the node is a member. */
  joiner: Joiner | undefined;

  get ended(): boolean {
    return this.phase === 'ended';
  }
}
