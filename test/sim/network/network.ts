// The simulated network between nodes: directed paths with their own latency, which can be cut,
// slowed and made lossy. It carries the bytes of the real wire format.
import { defined } from '../../../src/shared/lib/assert.ts';
import type { Random } from '../../../src/shared/lib/random.ts';
import type { Message } from '../../../src/core/raft/index.ts';
import type { SimTransport } from './transport.ts';
import type { Timeline } from '../timeline.ts';

export interface NetworkParameters {
  /** One-way delay in milliseconds: this minimum plus an exponentially distributed part. */
  readonly minDelayMs: number;
  readonly meanExtraMs: number;
  /** One-way delay from each node's site to the centre, in node order; 0 for further nodes. */
  readonly sitesMs?: readonly number[];
  /**
   * Bandwidth of each lane. Absent means unlimited, because plans are stored as JSON, which has no
   * Infinity.
   */
  readonly bytesPerMs?: number;
  /**
   * Fraction of messages that TCP retransmits, and the delay that this adds to them and to the rest
   * of the stream.
   */
  readonly retransmitted: number;
  readonly retransmitMs: number;
  /**
   * Fraction of Raft messages that are dropped, or duplicated and delayed. Other messages never
   * are.
   */
  readonly lost: number;
  readonly duplicated: number;
  /** An unanswered ping closes a stream after this time. */
  readonly pingTimeoutMs: number;
}

export interface NetworkCounts {
  lost: number;
  duplicated: number;
  /** Number of times that old responses were replayed after a log compaction. */
  replayed: number;
  retransmitted: number;
  /**
   * Number of times that a pair of nodes had two consecutive retransmissions, which can exceed an
   * election timeout.
   */
  doubleRetransmits: number;
  broken: number;
  /** Number of snapshot transfers resumed on another stream. */
  resumed: number;
}

interface Path {
  cut: boolean;
  /** Delays are multiplied by this. */
  slowness: number;
}

/** Twice the maximum message delay, plus the heartbeat interval. */
const IN_A_ROW_MS = 500;

export class SimNetwork {
  readonly timeline: Timeline;
  readonly parameters: NetworkParameters;
  readonly random: Random;
  readonly counts: NetworkCounts = {
    lost: 0,
    duplicated: 0,
    replayed: 0,
    retransmitted: 0,
    doubleRetransmits: 0,
    broken: 0,
    resumed: 0,
  };
  /** Called for every Raft message when it is sent. */
  onSend: (from: string, to: string, message: Message) => void = () => undefined;
  /** The stream on which each snapshot was last requested. */
  readonly #pulls = new Map<string, unknown>();
  readonly #listening = new Map<string, SimTransport>();
  /** The time of each pair's last retransmission. */
  readonly #late = new Map<string, number>();
  /** Machines without power, which do not even refuse connections. */
  readonly #poweredOff = new Set<string>();
  readonly #paths = new Map<string, Path>();

  constructor(timeline: Timeline, parameters: NetworkParameters, random: Random) {
    this.timeline = timeline;
    this.parameters = parameters;
    this.random = random;
  }

  path(from: string, to: string): Path {
    const key = `${from}>${to}`;
    let path = this.#paths.get(key);
    if (path === undefined) {
      path = { cut: false, slowness: 1 };
      this.#paths.set(key, path);
    }
    return path;
  }

  /** Whether both directions are connected. */
  isConnected(one: string, other: string): boolean {
    return !this.path(one, other).cut && !this.path(other, one).cut;
  }

  cut(from: string, to: string): void {
    if (this.path(from, to).cut) return;
    this.path(from, to).cut = true;
    for (const transport of this.#listening.values()) transport.pathChanged(from, to);
  }

  heal(from: string, to: string): void {
    if (!this.path(from, to).cut) return;
    this.path(from, to).cut = false;
    for (const transport of this.#listening.values()) transport.pathChanged(from, to);
  }

  healAll(): void {
    for (const [key, path] of this.#paths) {
      path.slowness = 1;
      const [from, to] = key.split('>');
      this.heal(defined(from, 'a path has a beginning'), defined(to, 'a path has an end'));
    }
  }

  /** The delay of the next message on this path. */
  delayMs(from: string, to: string): number {
    const { minDelayMs, meanExtraMs } = this.parameters;
    const extraMs = -Math.log(1 - this.random.next()) * meanExtraMs;
    const distanceMs = this.#siteMs(from) + this.#siteMs(to);
    return (minDelayMs + distanceMs + extraMs) * this.path(from, to).slowness;
  }

  #siteMs(node: string): number {
    return this.parameters.sitesMs?.[Number(node.slice(1)) - 1] ?? 0;
  }

  /** The extra delay from TCP retransmission. */
  retransmissionMs(from: string, to: string): number {
    const { counts, parameters, timeline } = this;
    if (!this.happens(parameters.retransmitted)) return 0;
    counts.retransmitted++;
    const pair = [from, to].toSorted().join('-');
    const before = this.#late.get(pair);
    if (before !== undefined && timeline.nowMs - before < IN_A_ROW_MS) counts.doubleRetransmits++;
    this.#late.set(pair, timeline.nowMs);
    return parameters.retransmitMs;
  }

  happens(share: number): boolean {
    return share > 0 && this.random.next() < share;
  }

  join(transport: SimTransport): void {
    this.#listening.set(transport.address, transport);
    this.#poweredOff.delete(transport.address);
    // The kernel resets connections to the previous process.
    for (const other of this.#listening.values()) other.listenerChanged(transport);
  }

  /**
   * Called when a process has ended. With `poweredOff`, the machine lost power, so peers get no reset.
   */
  leave(transport: SimTransport, poweredOff: boolean): void {
    if (this.#listening.get(transport.address) === transport) {
      this.#listening.delete(transport.address);
      if (poweredOff) this.#poweredOff.add(transport.address);
    }
    for (const other of this.#listening.values()) other.listenerLost(transport, poweredOff);
  }

  /** Records that a chunk of this snapshot was requested on this stream. */
  pulled(snapshot: string, stream: unknown): void {
    if (snapshot === '') return;
    const before = this.#pulls.get(snapshot);
    if (before !== undefined && before !== stream) this.counts.resumed++;
    this.#pulls.set(snapshot, stream);
  }

  /** Returns the transport listening at an address. */
  at(address: string): SimTransport | undefined {
    return this.#listening.get(address);
  }

  isPoweredOff(address: string): boolean {
    return this.#poweredOff.has(address);
  }
}
