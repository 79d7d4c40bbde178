// The start of an empty node with both --initial-members and --join (docs/design/consensus.md). The
// bootstrap runs unchanged. Once a listed peer reports a cluster, the node also requests to join
// it, and it leaves the bootstrap only when that cluster has added it as a learner.
import type { NodeId } from '../../../shared/lib/ids.ts';
import type { FormationFrame, Hello, Member } from '../../ports/peer-protocol.ts';
import type { NodeOptions } from '../../ports/registry-node.ts';
import type { Streams } from '../loop/streams.ts';
import type { FirstBoot } from '../members/first-boot.ts';
import type { Peers } from '../peers/peers.ts';
import type { Environment } from '../runtime/environment.ts';
import { JoinRequest } from './join-request.ts';

interface Context extends Pick<Environment, 'self' | 'clock' | 'log' | 'lifecycle'> {
  readonly peers: Peers;
  readonly streams: Streams;
  readonly supervisor: { onAdded(): void };
}

export class BootstrapOrJoin {
  readonly #node: Context;
  readonly #bootstrap: FirstBoot;
  readonly #request: JoinRequest;

  constructor(node: Context, bootstrap: FirstBoot, join: NonNullable<NodeOptions['join']>) {
    this.#node = node;
    this.#bootstrap = bootstrap;
    this.#request = new JoinRequest(node, async (self) => this.#onResponse(await join(self)));
  }

  get problem(): string {
    return this.#shouldJoin ? this.#request.problem : this.#bootstrap.problem;
  }

  connected(hello: Hello): void {
    this.#bootstrap.connected(hello);
  }

  disconnected(peer: NodeId): void {
    this.#bootstrap.disconnected(peer);
  }

  onFrame(from: NodeId, frame: FormationFrame): void {
    this.#bootstrap.onFrame(from, frame);
  }

  tick(): void {
    const { lifecycle } = this.#node;
    this.#bootstrap.tick();
    if (lifecycle.joiner !== undefined || !this.#shouldJoin) return;
    lifecycle.joiner = this.#request;
    this.#request.request();
  }

  get #shouldJoin(): boolean {
    return !this.#bootstrap.hasRecord && this.#node.peers.reportCluster;
  }

  /** Leaves the bootstrap, or throws if the node must stay in it. */
  #onResponse(members: readonly Member[]): readonly Member[] {
    const { self, lifecycle, supervisor } = this.#node;
    if (this.#bootstrap.hasRecord || lifecycle.ended) {
      this.#request.stop();
      return members;
    }
    // An empty node is a voter only if the bootstrap record names it. It must copy that record: as
    // a joining node it could vote before its data directory records the membership (G14).
    if (!members.some(({ nodeId, learner }) => nodeId === self.nodeId && learner)) {
      throw new Error(
        `${self.nodeId} is a voter but has not received the bootstrap record: if this persists, remove the member and add it again`,
      );
    }
    supervisor.onAdded();
    return members;
  }
}
