// A simulated peer connection. Each lane delivers its bytes intact and in order until the
// connection breaks. Data sent into a partition is retransmitted, as by TCP, until a ping times
// out.
import type { PeerFrame } from '../../../src/core/ports/peer-protocol.ts';
import { isResponse } from '../../../src/core/node/peers/raft-traffic.ts';
import type { Lane } from '../../../src/core/ports/ports.ts';
import { decodeMessage, encodeFrames } from '../../../src/core/transport/wire.ts';
import type { SimNetwork } from './network.ts';
import type { SimTransport } from './transport.ts';

const MAX_MESSAGE_BYTES = 4 << 20;
const MAX_QUEUED = 4096;
/** Number of Raft responses kept for replay after the receiver has compacted its log. */
const MAX_REPLAYED = 16;

/** The send queue of one lane. Lanes are independent. */
interface LaneQueue {
  /** When all earlier data will have been sent. */
  freeMs: number;
  lastArrivalMs: number;
}

interface Packet {
  readonly bytes: Buffer;
  readonly lane: Lane;
}

export class SimStream {
  readonly from: SimTransport;
  readonly to: SimTransport;
  /** Whether the stream is open, as seen by each end. */
  open = true;
  #receiving = true;
  readonly #network: SimNetwork;
  /** Data sent into a partition. */
  #held: Packet[] = [];
  #inFlight = 0;
  readonly #queues: Readonly<Record<Lane, LaneQueue>> = {
    urgent: { freeMs: 0, lastArrivalMs: 0 },
    bulk: { freeMs: 0, lastArrivalMs: 0 },
  };
  #cancelPing: (() => void) | undefined;
  #responses: PeerFrame[] = [];

  constructor(network: SimNetwork, from: SimTransport, to: SimTransport) {
    this.#network = network;
    this.from = from;
    this.to = to;
  }

  send(frames: readonly PeerFrame[], lane: Lane): boolean {
    if (!this.open || this.#inFlight + this.#held.length >= MAX_QUEUED) return false;
    const { parameters, counts } = this.#network;
    const kept = frames.filter((frame) => {
      if (frame.kind === 'snapshotRequest') this.#network.pulled(frame.snapshotId, this);
      if (frame.kind === 'raft') this.#network.onSend(this.from.self, this.to.self, frame.message);
      if (frame.kind !== 'raft' || !this.#network.happens(parameters.lost)) return true;
      counts.lost++;
      return false;
    });
    if (kept.length > 0) {
      for (const bytes of encodeFrames(kept, MAX_MESSAGE_BYTES)) this.#transmit({ bytes, lane });
    }
    if (this.#network.happens(parameters.duplicated)) this.#duplicate(frames);
    return true;
  }

  /** Retransmits held data or starts the ping timeout, after a path has changed. */
  pathChanged(): void {
    const { connected, parameters, timeline } = this.#probe();
    if (connected) {
      this.#cancelPing?.();
      this.#cancelPing = undefined;
    } else {
      this.#cancelPing ??= timeline.after(parameters.pingTimeoutMs, undefined, 'ping', () =>
        this.lose(),
      );
    }
    if (this.#network.path(this.from.self, this.to.self).cut) return;
    const held = this.#held;
    this.#held = [];
    const againMs = timeline.nowMs + parameters.retransmitMs * this.#network.random.next();
    for (const queue of Object.values(this.#queues)) {
      queue.lastArrivalMs = Math.max(queue.lastArrivalMs, againMs);
    }
    for (const packet of held) this.#transmit(packet);
  }

  /** Replays every response that the listener has kept. */
  replayResponses(): void {
    const { counts, timeline } = this.#network;
    if (!this.#receiving || this.#responses.length === 0) return;
    counts.replayed++;
    const responses = this.#responses;
    timeline.after(0, this.to.process, 'replay', () => {
      if (this.#receiving) this.to.receive(this.from.self, responses);
    });
  }

  /** Breaks the stream. Each end notices after its own delay. */
  lose(): void {
    if (!this.open) return;
    this.open = false;
    this.#network.counts.broken++;
    this.#cancelPing?.();
    this.#held = [];
    const { timeline } = this.#network;
    const { from, to } = this;
    timeline.after(this.#network.delayMs(to.self, from.self), from.process, 'broken', () =>
      from.streamBroken(this),
    );
    timeline.after(this.#network.delayMs(from.self, to.self), undefined, 'ended', () =>
      this.close(),
    );
  }

  /** Stops delivery, because the listener closed the stream or a newer one replaced it. */
  close(): void {
    this.open = false;
    this.#receiving = false;
    this.#cancelPing?.();
  }

  #probe(): {
    connected: boolean;
    parameters: SimNetwork['parameters'];
    timeline: SimNetwork['timeline'];
  } {
    const { parameters, timeline } = this.#network;
    return {
      connected: this.#network.isConnected(this.from.self, this.to.self),
      parameters,
      timeline,
    };
  }

  #transmit(packet: Packet): void {
    const { timeline, parameters } = this.#network;
    const { bytes, lane } = packet;
    const { self: from } = this.from;
    const { self: to, process } = this.to;
    if (this.#network.path(from, to).cut) {
      this.#held.push(packet);
      return;
    }
    const delayMs = this.#network.delayMs(from, to) + this.#network.retransmissionMs(from, to);
    const queue = this.#queues[lane];
    const { bytesPerMs = Number.POSITIVE_INFINITY } = parameters;
    queue.freeMs = Math.max(queue.freeMs, timeline.nowMs) + bytes.length / bytesPerMs;
    queue.lastArrivalMs = Math.max(queue.lastArrivalMs, queue.freeMs + delayMs);
    this.#inFlight++;
    timeline.note(bytes);
    timeline.at(queue.lastArrivalMs, process, `message ${from} ${to}`, () => {
      this.#inFlight--;
      this.#deliver(bytes);
    });
  }

  /** Duplicates Raft messages only, out of order. */
  #duplicate(frames: readonly PeerFrame[]): void {
    const again = frames.filter(({ kind }) => kind === 'raft');
    if (again.length === 0) return;
    const { timeline, counts } = this.#network;
    counts.duplicated++;
    const delayMs = this.#network.delayMs(this.from.self, this.to.self);
    const lateMs = delayMs * (1 + 20 * this.#network.random.next());
    for (const bytes of encodeFrames(again, MAX_MESSAGE_BYTES)) {
      timeline.after(lateMs, this.to.process, 'message again', () => this.#deliver(bytes));
    }
  }

  #deliver(bytes: Buffer): void {
    if (!this.#receiving) return;
    for (const payload of decodeMessage(bytes)) {
      if (payload.kind !== 'frames') continue;
      this.to.receive(this.from.self, payload.frames);
      const responses = payload.frames.filter(
        (frame) => frame.kind === 'raft' && isResponse(frame.message),
      );
      this.#responses = [...this.#responses, ...responses].slice(-MAX_REPLAYED);
    }
  }
}
