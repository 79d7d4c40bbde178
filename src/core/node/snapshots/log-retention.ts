// Log compaction: deletes entries that the state store covers, so that the log never fills the
// disk. There are limits on both entry count and size, because either limit alone may be reached
// too late or never. The limits are polled on the tick, so compaction does not depend on an event
// that could be missed.
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { type LogIndex, logIndex, type NodeId } from '../../../shared/lib/ids.ts';
import { OutOfSpace } from '../../../shared/lib/errors.ts';
import type { RetentionLimits } from '../../ports/registry-node.ts';
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';
import type { SnapshotSource } from './snapshot-source.ts';

/** The same defaults as in shared/config/limits.ts. */
export const defaultRetention: RetentionLimits = {
  logEntries: 200_000,
  logBytes: 256 << 20,
  logBytesForTransfer: 1 << 30,
  chunkBytes: 256 << 10,
  idleSnapshotMs: 30_000,
};

interface Context extends Pick<Environment, 'clock' | 'logStore' | 'stateStore' | 'log' | 'fatal'> {
  readonly core: RaftHandle;
  readonly snapshotSource: SnapshotSource;
}
type Limits = Pick<
  RetentionLimits,
  'logEntries' | 'logBytes' | 'logBytesForTransfer' | 'idleSnapshotMs'
>;

/** A peer for which the log is retained. */
interface RetainedPeer {
  readonly peer: NodeId;
  readonly index: LogIndex;
}

const INTERVAL_MS = 1000;
const MEBIBYTE = 1 << 20;

export class LogRetention implements Component {
  readonly needsRaft = true;
  readonly #node: Context;
  readonly #limits: Limits;
  /**
   * Peers that are pulling a snapshot from another node and have asked this node to retain its log,
   * each with the time at which that request expires.
   */
  readonly #holds = new Map<NodeId, RetainedPeer & { readonly untilMs: number }>();
  #polledMs = Number.NEGATIVE_INFINITY;
  #compacting = false;
  #stopped = false;
  /**
   * The lagging peers that block compaction, once the log exceeds half of `logBytesForTransfer`.
   */
  #atRisk: readonly RetainedPeer[] = [];

  constructor(node: Context, limits: Limits) {
    this.#node = node;
    this.#limits = limits;
  }

  tick(nowMs: number): void {
    if (this.#stopped || this.#compacting || nowMs < this.#polledMs + INTERVAL_MS) return;
    this.#polledMs = nowMs;
    for (const { peer, untilMs } of this.#holds.values()) {
      if (nowMs >= untilMs) this.#holds.delete(peer);
    }
    this.#updateAtRisk();
    if (this.#targetIndex() > 0) void this.#compact();
  }

  /**
   * Retains the log after `index` for a peer that is pulling a snapshot from another node. As on
   * that node, retention ends `snapshot_idle_ms` after the peer's last request.
   */
  hold(peer: NodeId, index: LogIndex): void {
    const untilMs = this.#node.clock.now() + this.#limits.idleSnapshotMs;
    this.#holds.set(peer, { peer, index, untilMs });
  }

  /** One sentence for each member that is at risk of needing a new snapshot. */
  problems(): readonly string[] {
    const { logStore, core } = this.#node;
    const lastIndex = core.raftStatus?.lastIndex ?? 0;
    return this.#atRisk.map(({ peer, index }) => {
      const lag = `${peer} is ${lastIndex - index} entries behind`;
      const size = `so the retained log has grown to ${mebibytes(logStore.sealedBytes)} MiB`;
      const limit = `beyond ${mebibytes(this.#limits.logBytesForTransfer)} MiB ${peer} will need a new snapshot`;
      return `${lag}, ${size}: ${limit}`;
    });
  }

  stop(): void {
    this.#stopped = true;
  }

  /** The index to compact up to according to the limits, or 0 if the log is within them. */
  #targetIndex(): number {
    const { logStore, core } = this.#node;
    const limits = this.#limits;
    const { raftStatus } = core;
    if (raftStatus === undefined || raftStatus.awaitsSnapshot) return 0;
    const { firstIndex, lastIndex } = raftStatus;
    const entries = lastIndex - firstIndex + 1;
    const tooLarge = logStore.bytes > limits.logBytes;
    if (entries <= limits.logEntries && !tooLarge) return 0;
    // A log with few but large entries must shrink too.
    const kept = Math.floor(
      tooLarge ? Math.min(limits.logEntries, entries) / 2 : limits.logEntries / 2,
    );
    return lastIndex - kept;
  }

  async #compact(): Promise<void> {
    this.#compacting = true;
    try {
      const durable = await this.#node.stateStore.sync();
      if (this.#stopped) return;
      const index = Math.min(this.#targetIndex(), durable, this.#retainedIndex());
      if (index < (this.#node.core.raftStatus?.firstIndex ?? 0)) return;
      this.#node.log.info({ event: 'log_trimmed', index, log_bytes: this.#node.logStore.bytes });
      this.#node.core.push({ kind: 'compact', index: logIndex(index) });
    } catch (error) {
      // If a full disk kept the state from becoming durable, compact nothing and retry in a second.
      if (this.#stopped || error instanceof OutOfSpace) return;
      this.#node.fatal(EXIT.diskError, 'the state store could not be made durable', error);
    } finally {
      this.#compacting = false;
    }
  }

  /**
   * The lowest index that a peer still needs. Infinity if none does, or if the log is too large to
   * retain for peers.
   */
  #retainedIndex(): number {
    if (this.#node.logStore.sealedBytes > this.#limits.logBytesForTransfer)
      return Number.POSITIVE_INFINITY;
    return Math.min(Number.POSITIVE_INFINITY, ...this.#retainedPeers().map(({ index }) => index));
  }

  /**
   * Peers that are pulling a snapshot or actively replicating, each with the index that it is known
   * to have.
   */
  #retainedPeers(): readonly RetainedPeer[] {
    const { snapshotSource, core } = this.#node;
    const replicating = core
      .peers()
      .filter(({ active, flow }) => active && flow !== 'snapshot')
      .map(({ peer, matchIndex }) => ({ peer, index: matchIndex }));
    return [...snapshotSource.activeTransfers(), ...this.#holds.values(), ...replicating];
  }

  #updateAtRisk(): void {
    const { logStore, log } = this.#node;
    const isNearLimit = logStore.sealedBytes > this.#limits.logBytesForTransfer / 2;
    const target = isNearLimit ? this.#targetIndex() : 0;
    const lagging = new Map<NodeId, RetainedPeer>();
    for (const retained of isNearLimit ? this.#retainedPeers() : []) {
      const known = lagging.get(retained.peer);
      const furthest = known === undefined || known.index < retained.index;
      if (retained.index < target && furthest) lagging.set(retained.peer, retained);
    }
    for (const { peer, index } of lagging.values()) {
      if (this.#atRisk.some((known) => known.peer === peer)) continue;
      log.warn({ event: 'follower_falls_behind', peer, index, log_bytes: logStore.bytes });
    }
    this.#atRisk = [...lagging.values()];
  }
}

const mebibytes = (bytes: number): string => (bytes / MEBIBYTE).toFixed(0);
