// A cluster of Raft nodes on one simulated network. Time passes and messages arrive only when the
// test calls for it.
import { nodeId } from '../../../src/shared/lib/ids.ts';
import type { Input, Membership, RaftView } from '../../../src/core/raft/index.ts';
import type { DiskContent } from './disk.ts';
import { payloadOf } from './entries.ts';
import { Network, type Packet, type PacketFilter } from './network.ts';
import { type NodeConfig, type Observer, RaftNode } from './node.ts';

const MAX_DELIVERIES = 10_000;
const encoder = new TextEncoder();

export abstract class RaftCluster {
  readonly network = new Network();
  readonly #nodes = new Map<string, RaftNode>();
  #lastToken = 0;

  /** The configuration for the node's next start. */
  protected abstract configOf(node: RaftNode): NodeConfig;

  protected abstract observerOf(node: RaftNode): Observer;

  /** Starts a node, replacing any node of the same name. */
  add(id: string, content: DiskContent = {}): void {
    const node = new RaftNode(nodeId(id), this.network, content);
    node.observer = this.observerOf(node);
    this.#nodes.set(id, node);
    this.start(id);
  }

  get ids(): readonly string[] {
    return [...this.#nodes.keys()];
  }

  node(id: string): RaftNode {
    const node = this.#nodes.get(id);
    if (!node) throw new Error(`unknown node "${id}"`);
    return node;
  }

  view(id: string): RaftView {
    return this.node(id).view();
  }

  /** Starts a stopped node, or crashes and restarts a running one. */
  start(id: string): void {
    const node = this.node(id);
    node.start(this.configOf(node));
    node.settle();
  }

  step(id: string, input: Input): void {
    this.node(id).step(input);
  }

  tick(id: string, ticks = 1): void {
    for (let done = 0; done < ticks; done++) this.node(id).tick();
  }

  /** Ticks the running nodes and delivers their messages. With `only`, the others are paused. */
  run(ticks: number, only?: readonly string[]): void {
    for (let done = 0; done < ticks; done++) {
      for (const id of only ?? this.ids) if (this.node(id).raft) this.tick(id);
      this.deliver(({ to }) => only?.includes(to) ?? true);
    }
  }

  /** Delivers the matching packets in order, including those sent in response. */
  deliver(matches: PacketFilter = () => true): void {
    for (let count = 0; count < MAX_DELIVERIES; count++) {
      const at = this.network.packets.findIndex(matches);
      if (at < 0) return;
      for (const packet of this.network.packets.splice(at, 1)) this.arrive(packet);
    }
    throw new Error('the nodes never stop sending messages');
  }

  /** Delivers one packet, or drops it if the link is cut or the receiver is not running. */
  arrive(packet: Packet): void {
    if (!this.network.isBlocked(packet) && this.#nodes.get(packet.to)?.raft) this.receive(packet);
  }

  protected receive({ from, to, message }: Packet): void {
    this.node(to).step({ kind: 'message', from, message });
  }

  /** Proposes the texts as one batch. Returns the token of the last. */
  proposeAt(id: string, ...texts: readonly string[]): number {
    const proposals = texts.map((text) => ({
      token: ++this.#lastToken,
      payload: encoder.encode(text),
    }));
    const token = this.#lastToken;
    this.step(id, { kind: 'propose', proposals });
    return token;
  }

  changeAt(id: string, membership: Membership): number {
    const token = ++this.#lastToken;
    this.step(id, { kind: 'proposeMembership', token, payload: payloadOf(membership) });
    return token;
  }

  readAt(id: string): number {
    const token = ++this.#lastToken;
    this.step(id, { kind: 'readIndex', token });
    return token;
  }

  /** Compacts the node's log up to its applied index. */
  compact(id: string): void {
    this.step(id, { kind: 'compact', index: this.view(id).appliedIndex });
  }
}
