// An in-memory network of PeerTransport objects that can be partitioned, healed and killed. As in
// the real transport, every node dials every other, frames travel on the stream that the sender
// dialled, and a lost frame breaks the stream.
import type { NodeId } from '../../src/shared/lib/ids.ts';
import type { Hello, PeerFrame, Rejection } from '../../src/core/ports/peer-protocol.ts';
import type { Clock, PeerTransport, TransportHandlers } from '../../src/core/ports/ports.ts';
import { PausableClock } from './fake-clock.ts';

export interface MemoryNetworkOptions {
  readonly clock: Clock;
  /** One way, in milliseconds. Default 1. */
  readonly delayMs?: number;
  /** Default 20. */
  readonly redialMs?: number;
  /** The timeout of a dial across a partition: two heartbeat intervals. Default 100. */
  readonly unansweredMs?: number;
  /** The maximum number of messages in flight on one stream. Default 4096. */
  readonly maxQueued?: number;
}

interface Stream {
  readonly to: MemoryTransport;
  open: boolean;
  /** Each function delivers one message that is in flight. */
  readonly queued: Set<() => void>;
  /** A frame was lost, so the stream breaks when the path heals. */
  lossy: boolean;
}

export class MemoryNetwork {
  /** The delay between the listener and the dialler seeing a stream open. */
  handshakeMs = 0;
  readonly #options: Required<MemoryNetworkOptions>;
  readonly #listening = new Map<string, MemoryTransport>();
  readonly #cuts = new Set<string>();
  readonly #roundTripsMs = new Map<string, number>();

  constructor(options: MemoryNetworkOptions) {
    this.#options = { delayMs: 1, redialMs: 20, unansweredMs: 100, maxQueued: 4096, ...options };
  }

  /** A transport for `nodeId` at `address`; `clock` is the node's own, where it can be paused. */
  transport(
    nodeId: NodeId,
    clock: Clock = this.#options.clock,
    address = `memory:${nodeId}`,
  ): MemoryTransport {
    return new MemoryTransport(this, nodeId, address, clock, this.#options);
  }

  /** Silently drops all traffic between the groups, given as `n1 | n2 n3`. */
  partition(groups: string): void {
    const sides = groups.split('|').map((side) => side.trim().split(/\s+/));
    for (const [position, side] of sides.entries()) {
      const others = sides.filter((_, other) => other !== position).flat();
      for (const from of side) for (const to of others) this.cut(from, to);
    }
  }

  /** Cuts one direction only. */
  cut(from: string, to: string): void {
    this.#cuts.add(`${from}>${to}`);
  }

  /** Sets the round-trip time between two nodes. */
  setRoundTrip(one: string, other: string, roundTripMs: number): void {
    this.#roundTripsMs.set([one, other].toSorted().join(' '), roundTripMs);
  }

  /** One way, in milliseconds. */
  delayMs(from: NodeId, to: NodeId): number {
    const roundTripMs = this.#roundTripsMs.get([from, to].toSorted().join(' '));
    return roundTripMs === undefined ? this.#options.delayMs : roundTripMs / 2;
  }

  /** Heals all paths. Streams that lost a frame break and are dialled again. */
  heal(): void {
    this.#cuts.clear();
    for (const node of this.#listening.values()) node.breakStreams((stream) => stream.lossy);
  }

  isReachable(from: NodeId, to: NodeId): boolean {
    return !this.#cuts.has(`${from}>${to}`);
  }

  join(node: MemoryTransport): void {
    this.#listening.set(node.address, node);
  }

  leave(node: MemoryTransport): void {
    if (this.at(node.address) === node) this.#listening.delete(node.address);
    for (const other of this.#listening.values()) other.breakStreams(({ to }) => to === node);
  }

  /** Ends the streams from `peer` to this listener once the peer is notified. */
  dismissed(peer: NodeId, listener: MemoryTransport): void {
    for (const other of this.#listening.values()) {
      if (other.nodeId === peer) other.breakStreams(({ to }) => to === listener);
    }
  }

  /** The transport that listens at an address. */
  at(address: string): MemoryTransport | undefined {
    return this.#listening.get(address);
  }
}

export class MemoryTransport implements PeerTransport {
  readonly nodeId: NodeId;
  readonly address: string;
  readonly #network: MemoryNetwork;
  readonly #clock: Clock;
  readonly #options: Required<MemoryNetworkOptions>;
  readonly #streams = new Map<NodeId, Stream>();
  readonly #addresses = new Map<NodeId, string>();
  readonly #cancelDials = new Map<NodeId, () => void>();
  #handlers: TransportHandlers | undefined;
  #stopped = false;
  /** The number of messages that send accepted. */
  sent = 0;

  constructor(
    network: MemoryNetwork,
    nodeId: NodeId,
    address: string,
    clock: Clock,
    options: Required<MemoryNetworkOptions>,
  ) {
    this.#network = network;
    this.nodeId = nodeId;
    this.address = address;
    this.#clock = clock;
    this.#options = options;
  }

  start(handlers: TransportHandlers): Promise<void> {
    this.#handlers = handlers;
    this.#network.join(this);
    return Promise.resolve();
  }

  connect(peers: readonly { readonly nodeId: NodeId; readonly address: string }[]): void {
    const wanted = new Map(peers.map(({ nodeId, address }) => [nodeId, address]));
    wanted.delete(this.nodeId);
    for (const [peer, address] of this.#addresses) {
      if (wanted.get(peer) !== address) this.#forget(peer);
    }
    for (const [peer, address] of wanted) {
      if (this.#addresses.has(peer)) continue;
      this.#addresses.set(peer, address);
      this.#dialAfter(peer, 0);
    }
  }

  /** As when a redial reaches the host of a paused peer. */
  dialUnanswered(peer: NodeId): void {
    this.#handlers?.onUnreachable(peer, 'unanswered');
  }

  closeInbound(peer: NodeId): void {
    this.#network.dismissed(peer, this);
  }

  send(to: NodeId, frames: readonly PeerFrame[]): boolean {
    const stream = this.#streams.get(to);
    if (this.#stopped || stream === undefined || !stream.open) return false;
    if (stream.queued.size >= this.#options.maxQueued) return false;
    this.sent++;
    const deliver = (): void => {
      stream.queued.delete(deliver);
      if (!stream.open) return;
      if (this.#network.isReachable(this.nodeId, to)) stream.to.receive(this, frames);
      else stream.lossy = true;
    };
    stream.queued.add(deliver);
    this.#options.clock.after(this.#network.delayMs(this.nodeId, to), deliver);
    return true;
  }

  /** Flushes the streams, unless the process has crashed, which pauses its clock. */
  stop(): Promise<void> {
    this.#stopped = true;
    for (const cancel of this.#cancelDials.values()) cancel();
    for (const stream of this.#streams.values()) {
      if (!this.paused) for (const deliver of stream.queued) deliver();
      stream.open = false;
    }
    this.#network.leave(this);
    return Promise.resolve();
  }

  /** Whether the process is paused: the kernel accepts connections, but nothing responds. */
  get paused(): boolean {
    return this.#clock instanceof PausableClock && this.#clock.paused;
  }

  /** Frames arrive when this node's process runs: a paused one reads them later. */
  receive(from: MemoryTransport, frames: readonly PeerFrame[]): void {
    this.#clock.defer(() => {
      if (!this.#stopped) this.#handlers?.onFrames(from.nodeId, frames);
    });
  }

  /** The listener's half of a handshake: returns its hello or a rejection. */
  accept(hello: Hello): Rejection | Hello | undefined {
    const handlers = this.#handlers;
    if (handlers === undefined) return undefined;
    const rejection = handlers.admit(hello);
    if (rejection === undefined) return { ...handlers.hello(), target: hello.nodeId };
    handlers.onRejected(hello.nodeId, rejection);
    return rejection;
  }

  breakStreams(which: (stream: Stream) => boolean): void {
    for (const [peer, stream] of this.#streams) {
      if (!stream.open || this.#stopped || !which(stream)) continue;
      stream.open = false;
      this.#clock.defer(() => {
        if (this.#stopped || this.#streams.get(peer) !== stream) return;
        this.#handlers?.onBroken(peer);
        this.#dialAfter(peer, this.#options.delayMs);
      });
    }
  }

  #forget(peer: NodeId): void {
    this.#cancelDials.get(peer)?.();
    const stream = this.#streams.get(peer);
    if (stream !== undefined) stream.open = false;
    this.#streams.delete(peer);
    this.#addresses.delete(peer);
  }

  #dialAfter(peer: NodeId, delayMs: number): void {
    this.#cancelDials.get(peer)?.();
    this.#cancelDials.set(
      peer,
      this.#clock.after(delayMs, () => this.#dial(peer)),
    );
  }

  #dial(peer: NodeId): void {
    const handlers = this.#handlers;
    if (this.#stopped || handlers === undefined) return;
    const listener = this.#network.at(this.#addresses.get(peer) ?? '');
    const reachable =
      this.#network.isReachable(this.nodeId, peer) && this.#network.isReachable(peer, this.nodeId);
    if (!reachable || listener?.paused === true) {
      const unanswered = this.#clock.after(this.#options.unansweredMs, () =>
        this.#dialFailed(peer),
      );
      this.#cancelDials.set(peer, unanswered);
      return;
    }
    const reply = listener?.accept({ ...handlers.hello(), target: peer });
    if (listener === undefined || reply === undefined) return this.#dialFailed(peer);
    const rejection = 'reason' in reply ? reply : this.#verifyHello(peer, reply);
    if (rejection !== undefined) {
      handlers.onRejected(peer, rejection);
      this.#dialAfter(peer, this.#options.redialMs);
    } else if ('nodeId' in reply) {
      const connected = (): void => {
        this.#streams.set(peer, { to: listener, open: true, queued: new Set(), lossy: false });
        handlers.onConnected(peer, reply);
      };
      const { handshakeMs } = this.#network;
      if (handshakeMs === 0) connected();
      else this.#cancelDials.set(peer, this.#clock.after(handshakeMs, connected));
    }
  }

  /** The dialler's half of a handshake. */
  #verifyHello(peer: NodeId, reply: Hello): Rejection | undefined {
    if (reply.nodeId === peer) return this.#handlers?.admit(reply);
    const message = `${reply.nodeId} answers at the address of ${peer}`;
    return { reason: 'wrongTarget', message };
  }

  #dialFailed(peer: NodeId): void {
    if (this.#stopped) return;
    this.#handlers?.onUnreachable(peer, 'failed');
    this.#dialAfter(peer, this.#options.redialMs);
  }
}
