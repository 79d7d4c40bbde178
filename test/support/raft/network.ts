// The simulated network: a queue of Raft messages in flight, and the links that are cut.
import type { NodeId } from '../../../src/shared/lib/ids.ts';
import type { Envelope } from '../../../src/core/raft/index.ts';

export interface Packet extends Envelope {
  readonly from: NodeId;
}

export type PacketFilter = (packet: Packet) => boolean;

export class Network {
  /** Oldest first. */
  packets: Packet[] = [];
  /** One-way cuts: 'n1 n2' blocks messages from n1 to n2. */
  cutLinks = new Set<string>();
  /** Nodes that can neither send nor receive. */
  readonly isolated = new Set<string>();
  readonly #capacity: number;

  /** Beyond `capacity`, the oldest packets are dropped. */
  constructor(capacity = Number.POSITIVE_INFINITY) {
    this.#capacity = capacity;
  }

  send(packet: Packet): void {
    this.packets.push(packet);
    if (this.packets.length > this.#capacity) this.packets.shift();
  }

  /** Removes and returns the matching packets, to be delivered later or dropped. */
  take(matches: PacketFilter): readonly Packet[] {
    const taken: Packet[] = [];
    const rest: Packet[] = [];
    for (const packet of this.packets) (matches(packet) ? taken : rest).push(packet);
    this.packets = rest;
    return taken;
  }

  /** Cuts the links from each of `sources` to each of `targets`, in that direction only. */
  cut(sources: readonly string[], targets: readonly string[]): void {
    for (const from of sources) for (const to of targets) this.cutLinks.add(`${from} ${to}`);
  }

  isBlocked({ from, to }: Packet): boolean {
    if (this.isolated.has(from) || this.isolated.has(to)) return true;
    return this.cutLinks.size > 0 && this.cutLinks.has(`${from} ${to}`);
  }

  heal(): void {
    this.cutLinks = new Set();
    this.isolated.clear();
  }
}
