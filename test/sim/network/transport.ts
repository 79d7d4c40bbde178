// A PeerTransport on the simulated network. It uses the real handshake, detects closed connections,
// and reconnects with the real backoff, though later after a partition.
import type { NodeId } from '../../../src/shared/lib/ids.ts';
import type { Hello, PeerFrame, Rejection } from '../../../src/core/ports/peer-protocol.ts';
import type {
  Clock,
  Lane,
  PeerTransport,
  TransportHandlers,
} from '../../../src/core/ports/ports.ts';
import { decodeMessage, encodeHello, encodeRejection } from '../../../src/core/transport/wire.ts';
import type { SimNetwork } from './network.ts';
import { SimStream } from './stream.ts';
import type { Process } from '../timeline.ts';

export interface SimTransportOptions {
  readonly network: SimNetwork;
  readonly self: NodeId;
  readonly address: string;
  readonly process: Process;
  readonly clock: Clock;
  readonly heartbeatMs: number;
  /** Transforms outgoing frames. */
  readonly outgoing?: (frames: readonly PeerFrame[]) => readonly PeerFrame[];
}

interface Link {
  readonly address: string;
  stream: SimStream | undefined;
  failures: number;
  /** Duration of the last dial. */
  dialMs: number;
  /** Counts dials, so that the response to an abandoned one is ignored. */
  attempt: number;
  /** Set during the reconnect backoff. */
  cancelRedial: (() => void) | undefined;
  cancelDial: () => void;
}

const DIAL_TIMEOUT_MS = 1000;
const MIN_REDIAL_MS = 50;
const MAX_REDIAL_MS = 1000;

export class SimTransport implements PeerTransport {
  readonly self: NodeId;
  readonly process: Process;
  readonly #options: SimTransportOptions;
  readonly #links = new Map<NodeId, Link>();
  readonly #inbound = new Map<NodeId, SimStream>();
  #handlers: TransportHandlers | undefined;
  #stopped = false;

  constructor(options: SimTransportOptions) {
    this.#options = options;
    this.self = options.self;
    this.process = options.process;
  }

  get address(): string {
    return this.#options.address;
  }

  start(handlers: TransportHandlers): Promise<void> {
    this.#handlers = handlers;
    this.#options.network.join(this);
    return Promise.resolve();
  }

  connect(peers: readonly { readonly nodeId: NodeId; readonly address: string }[]): void {
    const wanted = new Map(peers.map(({ nodeId, address }) => [nodeId, address]));
    for (const [peer, link] of this.#links) {
      if (wanted.get(peer) !== link.address) this.#forget(peer, link);
    }
    for (const [nodeId, address] of wanted) {
      if (nodeId === this.self || this.#links.has(nodeId)) continue;
      const link: Link = {
        address,
        stream: undefined,
        failures: 0,
        dialMs: 0,
        attempt: 0,
        cancelRedial: undefined,
        cancelDial: () => undefined,
      };
      this.#links.set(nodeId, link);
      this.#dial(nodeId, link);
    }
  }

  closeInbound(peer: NodeId): void {
    this.#inbound.get(peer)?.lose();
    this.#inbound.delete(peer);
  }

  send(to: NodeId, frames: readonly PeerFrame[], lane: Lane = 'urgent'): boolean {
    const stream = this.#links.get(to)?.stream;
    const { outgoing } = this.#options;
    if (this.#stopped || stream === undefined) return false;
    return stream.send(outgoing?.(frames) ?? frames, lane);
  }

  stop(): Promise<void> {
    this.end(false);
    return Promise.resolve();
  }

  /** Called when the process has ended. With `poweredOff`, the machine lost power. */
  end(poweredOff: boolean): void {
    if (this.#stopped) return;
    this.#stopped = true;
    for (const link of this.#links.values()) {
      link.cancelRedial?.();
      link.cancelDial();
      if (!poweredOff) link.stream?.lose();
    }
    this.#options.network.leave(this, poweredOff);
  }

  receive(from: NodeId, frames: readonly PeerFrame[]): void {
    if (!this.#stopped) this.#handlers?.onFrames(from, frames);
  }

  streamBroken(stream: SimStream): void {
    const peer = stream.to.self;
    const link = this.#links.get(peer);
    if (this.#stopped || link?.stream !== stream) return;
    link.stream = undefined;
    this.#handlers?.onBroken(peer);
    this.#redial(peer, link);
  }

  pathChanged(from: string, to: string): void {
    for (const { stream } of this.#links.values()) {
      if (stream?.open !== true) continue;
      const ends = [stream.from.self as string, stream.to.self];
      if (ends.includes(from) && ends.includes(to)) stream.pathChanged();
    }
  }

  /** Resets the stream to a peer, as a middlebox would. */
  reset(peer: NodeId): void {
    this.#links.get(peer)?.stream?.lose();
  }

  /** Replays old responses after a log compaction, if the network duplicates messages. */
  onCompaction(): void {
    if (this.#stopped || this.#options.network.parameters.duplicated === 0) return;
    for (const stream of this.#inbound.values()) stream.replayResponses();
  }

  /**
   * Called when a listener is gone. After a power failure, only the ping timeout closes the stream.
   */
  listenerLost(listener: SimTransport, poweredOff: boolean): void {
    const link = [...this.#links.values()].find(({ stream }) => stream?.to === listener);
    const stream = link?.stream;
    if (stream?.open !== true) return;
    const { network } = this.#options;
    if (!poweredOff) stream.lose();
    else {
      const { pingTimeoutMs } = network.parameters;
      network.timeline.after(pingTimeoutMs, undefined, 'ping', () => stream.lose());
    }
  }

  listenerChanged(listener: SimTransport): void {
    const stream = this.#links.get(listener.self)?.stream;
    if (stream !== undefined && stream.to !== listener) stream.lose();
  }

  /** The listener's side of the handshake. */
  accept(stream: SimStream, hello: Buffer): Buffer | undefined {
    const handlers = this.#handlers;
    const [payload] = decodeMessage(hello);
    if (this.#stopped || handlers === undefined || payload?.kind !== 'hello') return undefined;
    const rejection = handlers.admit(payload.hello);
    if (rejection !== undefined) return encodeRejection(rejection);
    const { nodeId } = payload.hello;
    this.#inbound.get(nodeId)?.lose();
    this.#inbound.set(nodeId, stream);
    const link = this.#links.get(nodeId);
    // The peer is alive, so skip the remaining backoff.
    if (link?.cancelRedial !== undefined) this.#dial(nodeId, link);
    return encodeHello({ ...handlers.hello(), target: nodeId });
  }

  #forget(peer: NodeId, link: Link): void {
    link.attempt++;
    link.cancelRedial?.();
    link.cancelDial();
    link.stream?.lose();
    this.#links.delete(peer);
  }

  #dial(peer: NodeId, link: Link): void {
    const { network, clock, heartbeatMs } = this.#options;
    const handlers = this.#handlers;
    if (this.#stopped || handlers === undefined) return;
    link.cancelRedial?.();
    link.cancelRedial = undefined;
    const attempt = ++link.attempt;
    const current = (): boolean => !this.#stopped && link.attempt === attempt;
    let reportedGone = false;
    const dialledMs = clock.now();
    const cancelSlow = clock.after(2 * heartbeatMs + link.dialMs, () =>
      clock.defer(() => {
        if (!current() || link.stream !== undefined) return;
        reportedGone = true;
        handlers.onUnreachable(peer, 'unanswered');
      }),
    );
    const fail = (): void => {
      if (!current()) return;
      link.attempt++;
      link.cancelDial();
      link.failures++;
      this.#redial(peer, link);
      if (!reportedGone) handlers.onUnreachable(peer, 'failed');
    };
    const cancelTimeout = clock.after(DIAL_TIMEOUT_MS, fail);
    link.cancelDial = () => {
      cancelSlow();
      cancelTimeout();
    };
    const hello = encodeHello({ ...handlers.hello(), target: peer });
    const { timeline } = network;
    if (!network.isConnected(this.self, peer) || network.isPoweredOff(link.address)) return;
    timeline.after(network.delayMs(this.self, peer), undefined, `dial ${this.self} ${peer}`, () => {
      const listener = network.at(link.address);
      if (listener === undefined) {
        if (!network.isPoweredOff(link.address)) timeline.after(0.1, this.process, 'refused', fail);
        return;
      }
      timeline.after(0, listener.process, 'hello', () => {
        const stream = new SimStream(network, this, listener);
        const response = listener.accept(stream, hello);
        if (response === undefined || !network.isConnected(this.self, peer)) return;
        timeline.after(network.delayMs(peer, this.self), this.process, 'answer', () => {
          if (current()) {
            link.dialMs = clock.now() - dialledMs;
            this.#onResponse(peer, link, stream, response);
          } else stream.lose();
        });
      });
    });
  }

  #onResponse(peer: NodeId, link: Link, stream: SimStream, response: Buffer): void {
    const handlers = this.#handlers;
    const [payload] = decodeMessage(response);
    if (handlers === undefined || payload === undefined) return;
    if (payload.kind !== 'hello' && payload.kind !== 'refusal') return;
    link.cancelDial();
    link.attempt++;
    const rejection =
      payload.kind === 'refusal'
        ? payload.refusal
        : this.#checkHello(peer, payload.hello, handlers);
    if (rejection !== undefined) {
      stream.close();
      link.failures++;
      this.#redial(peer, link);
      handlers.onRejected(peer, rejection);
    } else if (payload.kind === 'hello') {
      link.failures = 0;
      link.stream = stream;
      handlers.onConnected(peer, payload.hello);
      // The path may have been cut, or the listener may have died, while the response was in
      // flight.
      if (!this.#options.network.isConnected(this.self, peer)) stream.pathChanged();
      if (this.#options.network.at(link.address) !== stream.to) stream.lose();
      // An abandoned dial that arrived later may have replaced this stream.
      if (!stream.open) this.streamBroken(stream);
    }
  }

  /** The dialler's side of the handshake. */
  #checkHello(peer: NodeId, hello: Hello, handlers: TransportHandlers): Rejection | undefined {
    if (hello.nodeId === peer) return handlers.admit(hello);
    const message = `${hello.nodeId} listens at the address of ${peer}`;
    return { reason: 'wrongTarget', message };
  }

  #redial(peer: NodeId, link: Link): void {
    const { clock, network } = this.#options;
    const fullMs = Math.min(MAX_REDIAL_MS, MIN_REDIAL_MS * 2 ** Math.min(link.failures - 1, 20));
    const delayMs = link.failures === 0 ? 0 : fullMs * (0.5 + 0.5 * network.random.next());
    link.cancelRedial?.();
    link.cancelRedial = clock.after(delayMs, () => this.#dial(peer, link));
  }
}
