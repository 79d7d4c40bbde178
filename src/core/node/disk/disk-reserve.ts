// Compares this node's free disk space with the configured reserve. Free space is polled
// periodically, never on the write path (docs/design/storage.md).
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';
import type { StateFlusher } from '../state/state-flusher.ts';

interface Context extends Pick<Environment, 'options' | 'limits' | 'logStore' | 'log'> {
  readonly core: RaftHandle;
  readonly flusher: StateFlusher;
}

export const RESERVE_SETTING = 'disk_reserve_bytes';

const INTERVAL_MS = 1000;
/** Hysteresis: the shortage ends only at 125% of the reserve, so that `isLow` does not flap. */
const RECOVERY_FACTOR = 1.25;
/**
 * The log retries allocating a segment only when this fraction of the reserve is free, because an
 * attempt temporarily uses up the remaining space.
 */
const RETRY_FRACTION = 0.5;
const MEBIBYTE = 1 << 20;

export class DiskReserve implements Component {
  readonly #node: Context;
  #polledMs = Number.NEGATIVE_INFINITY;
  #polling = false;
  #freeBytes: number | undefined;
  #belowReserve = false;
  #pollFailed = false;

  constructor(node: Context) {
    this.#node = node;
  }

  /** The last measurement. Undefined before the first, or if free space cannot be measured. */
  get freeBytes(): number | undefined {
    return this.#freeBytes;
  }

  /** Whether free space is below the reserve, or a write failed for lack of space. */
  get isLow(): boolean {
    const { logStore, flusher } = this.#node;
    return this.#belowReserve || logStore.outOfSpace !== 'no' || flusher.outOfSpace;
  }

  tick(nowMs: number): void {
    if (this.#polling || nowMs < this.#polledMs + INTERVAL_MS) return;
    // The ticks of an idle node are far apart, and their delays must not add up.
    const dueMs = this.#polledMs + INTERVAL_MS;
    this.#polledMs = nowMs < dueMs + INTERVAL_MS ? dueMs : nowMs;
    const { freeSpace } = this.#node.options;
    if (freeSpace === undefined) return this.#resumeLogWrites();
    this.#polling = true;
    freeSpace().then(
      (bytes) => this.#onMeasured(bytes),
      (error: unknown) => this.#onPollFailed(error),
    );
  }

  /** One sentence for each problem. */
  problems(): readonly string[] {
    const { logStore, flusher } = this.#node;
    const problems: string[] = [];
    if (this.#belowReserve) {
      const free = `${mebibytes(this.#freeBytes ?? 0)} MiB are free on this node's disk`;
      problems.push(
        `${free}, less than ${RESERVE_SETTING} (${mebibytes(this.#reserveBytes)} MiB): free some disk space`,
      );
    }
    if (logStore.outOfSpace === 'appends') {
      problems.push(
        "this node's log is waiting for disk space, file descriptors or memory: until then the node neither acknowledges entries nor votes",
      );
    } else if (logStore.outOfSpace === 'spare') {
      problems.push(
        "there is no disk space for the next segment of this node's log, or no file descriptor or memory left",
      );
    }
    if (flusher.outOfSpace) {
      problems.push(
        'there is no disk space for the state of this node, or no file descriptor or memory left: the log is retained and the write is retried',
      );
    }
    return problems;
  }

  get #reserveBytes(): number {
    return this.#node.limits.diskReserveBytes ?? 0;
  }

  #onMeasured(bytes: number): void {
    const { log } = this.#node;
    const reserveBytes = this.#reserveBytes;
    this.#polling = false;
    this.#pollFailed = false;
    this.#freeBytes = bytes;
    const isBelow = bytes < (this.#belowReserve ? reserveBytes * RECOVERY_FACTOR : reserveBytes);
    const fields = { free_bytes: bytes, reserve_bytes: reserveBytes };
    if (isBelow && !this.#belowReserve) log.warn({ event: 'disk_reserve_reached', ...fields });
    if (!isBelow && this.#belowReserve) log.info({ event: 'disk_space_back', ...fields });
    if (isBelow !== this.#belowReserve) this.#node.core.wake();
    this.#belowReserve = isBelow;
    if (bytes >= reserveBytes * RETRY_FRACTION) this.#resumeLogWrites();
  }

  /** A failed measurement keeps the last value. */
  #onPollFailed(error: unknown): void {
    this.#polling = false;
    if (!this.#pollFailed) this.#node.log.warn({ event: 'disk_space_unknown', err: error });
    this.#pollFailed = true;
    this.#resumeLogWrites();
  }

  #resumeLogWrites(): void {
    if (this.#node.logStore.outOfSpace !== 'no') this.#node.logStore.resume();
  }
}

const mebibytes = (bytes: number): string => (bytes / MEBIBYTE).toFixed(1);
