// Compares this node's wall clock with those of the voters. Raft and leases use the monotonic clock,
// but each node checks the expiry of grants and certificates against its own wall clock.
import type { NodeId } from '../../../shared/lib/ids.ts';
import { durationText } from '../../../shared/text/time-text.ts';
import type { ClockRequest, ClockResponse, Hello } from '../../ports/peer-protocol.ts';
import type { PeerOutbox } from '../peers/peer-outbox.ts';
import type { Peers } from '../peers/peers.ts';
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { MembershipView } from '../runtime/membership.ts';

interface Context extends Pick<Environment, 'self' | 'clock'> {
  readonly membership: MembershipView;
  readonly peers: Peers;
  readonly outbox: PeerOutbox;
}

const INTERVAL_MS = 5000;
/** A slower exchange is discarded, because a sample is exact only to half of its round trip. */
const MAX_ROUND_TRIP_MS = 2000;
/** The same as in the alert RollcallClockOffset. */
const MAX_OFFSET_MS = 5000;

export class ClockOffset implements Component {
  readonly #node: Context;
  /** This node's wall clock minus the peer's, for each stream. */
  readonly #samples = new WeakMap<Hello, number>();
  #requestedMs: number;

  constructor(node: Context) {
    this.#node = node;
    this.#requestedMs = node.clock.now();
  }

  tick(nowMs: number): void {
    if (nowMs < this.#requestedMs + INTERVAL_MS) return;
    this.#requestedMs = nowMs;
    const { clock, peers, outbox } = this.#node;
    for (const voter of this.#voters()) {
      if (peers.isConnected(voter))
        outbox.add(voter, { kind: 'clockRequest', sentMs: Math.floor(clock.now()) });
    }
  }

  onFrame(from: NodeId, frame: ClockRequest | ClockResponse): void {
    const { clock, peers, outbox } = this.#node;
    const { sentMs } = frame;
    const unixMs = Math.max(0, Math.round(clock.unixNow()));
    if (frame.kind === 'clockRequest')
      return outbox.add(from, { kind: 'clockResponse', sentMs, unixMs });
    const hello = peers.helloOf(from);
    const roundTripMs = clock.now() - sentMs;
    // A response to this node's previous process may echo any time.
    if (hello === undefined || roundTripMs < 0 || roundTripMs > MAX_ROUND_TRIP_MS) return;
    this.#samples.set(hello, unixMs - roundTripMs / 2 - frame.unixMs);
  }

  /**
   * How far this node's wall clock is ahead of most of the voters whose clocks it knows: the median,
   * or the smaller of the two middle values. 0 unless a majority of them differs in one direction.
   */
  get offsetMs(): number {
    const { self, peers } = this.#node;
    const offsets = this.#voters()
      .flatMap((voter) => {
        const hello = peers.helloOf(voter);
        return voter === self.nodeId ? 0 : ((hello && this.#samples.get(hello)) ?? []);
      })
      .toSorted((a, b) => a - b);
    const low = offsets[Math.ceil(offsets.length / 2) - 1] ?? 0;
    const high = offsets[Math.floor(offsets.length / 2)] ?? 0;
    return Math.round(low > 0 ? low : Math.min(high, 0));
  }

  get problem(): string | undefined {
    const { offsetMs } = this;
    if (Math.abs(offsetMs) <= MAX_OFFSET_MS) return undefined;
    const amount = durationText(Math.abs(offsetMs));
    return `this node's clock is ${amount} ${offsetMs > 0 ? 'ahead of' : 'behind'} the majority's, so it misjudges when tokens and certificates expire: synchronize it with NTP`;
  }

  #voters(): readonly NodeId[] {
    const members = this.#node.membership.record?.members ?? [];
    return members.filter(({ learner }) => !learner).map(({ nodeId }) => nodeId);
  }
}
