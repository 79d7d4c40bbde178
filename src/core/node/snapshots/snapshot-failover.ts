// Keeps a snapshot transfer useful across leader changes: the receiver keeps pulling from the same
// source, and the other members retain the log entries after the snapshot's index.
import type { LogIndex, NodeId } from '../../../shared/lib/ids.ts';
import type { PeerOutbox } from '../peers/peer-outbox.ts';
import type { Peers } from '../peers/peers.ts';

/** A transfer without progress for this long is abandoned, whichever node leads. */
export const STALLED_MS = 10_000;
const MIN_SWITCH_MS = 1000;
const MAX_SWITCH_MS = 5000;
const WAIT_FACTOR = 5;

/**
 * How long to wait for an unresponsive source before pulling from the new leader instead. A paused
 * source is indistinguishable from a partitioned one, and the new leader may have no quorum without
 * this node, so the timeout grows with the progress that restarting the transfer would discard.
 * After one change of source the timeout is `STALLED_MS`, so that successive leaders that each
 * pause cannot starve the transfer.
 */
export function switchTimeoutMs(transferredForMs: number, hasSwitched: boolean): number {
  if (hasSwitched) return STALLED_MS;
  return Math.min(Math.max(MIN_SWITCH_MS, WAIT_FACTOR * transferredForMs), MAX_SWITCH_MS);
}

const RENEW_MS = 500;

interface Context {
  readonly peers: Peers;
  readonly outbox: PeerOutbox;
}

/** Asks the other members to retain their logs while this node pulls a snapshot. */
export class LogHolds {
  readonly #node: Context;
  #index: LogIndex | undefined;
  #dueMs = 0;

  constructor(node: Context) {
    this.#node = node;
  }

  /** Called on every tick of a transfer. The source keeps its log without being asked. */
  renew(source: NodeId, index: LogIndex, nowMs: number): void {
    if (index === this.#index && nowMs < this.#dueMs) return;
    this.#index = index;
    this.#dueMs = nowMs + RENEW_MS;
    const { peers, outbox } = this.#node;
    for (const peer of peers.connectedPeers) {
      if (peer !== source) outbox.add(peer, { kind: 'logHold', index });
    }
  }
}
