// Scheduled backups (docs/design/storage.md). The files determine when the first backup after a
// start is due; from then on the schedule and the age follow the monotonic clock.
import { stat } from 'node:fs/promises';
import type { BackupSettings } from '../../shared/config/backup-settings.ts';
import { messageOf } from '../../shared/lib/errors.ts';
import type { BackupState } from '../../core/ports/node-metrics.ts';
import type { Clock } from '../../core/ports/ports.ts';
import type { RegistryNode } from '../../core/ports/registry-node.ts';
import { freeSpace } from '../../core/storage/data-dir/free-space.ts';
import { BackupSeries } from '../../core/storage/offline/backup-series.ts';
import type { Logger } from '../../shared/telemetry/logger.ts';

export interface BackupScheduleOptions extends BackupSettings {
  readonly dataDir: string;
  /** Free space that backups must leave if they share a file system with `dataDir`. */
  readonly diskReserveBytes: number;
  readonly clock: Clock;
  readonly log: Pick<Logger, 'info' | 'warn' | 'error'>;
}

type Source = Pick<RegistryNode, 'backup' | 'status'>;

/** After its start or join, a node waits this long before a missing quorum counts as a failure. */
const STARTUP_MS = 30_000;
const STARTUP_POLL_MS = 500;
const FIRST_RETRY_MS = 5000;
const MAX_RETRY_MS = 300_000;
/** An attempt that takes longer is reported, because a hung mount returns no error. */
const SLOW_ATTEMPT_MS = 600_000;

export class BackupSchedule {
  readonly #options: BackupScheduleOptions;
  readonly #stopping = new AbortController();
  readonly #startedMs: number;
  #memberSinceMs: number;
  /** Undefined until the existing files have been examined. */
  #series: BackupSeries | undefined;
  /** Monotonic time of the newest verified backup. */
  #newestMs: number | undefined;
  #attemptStartedMs: number | undefined;
  #problem: string | undefined;
  #failures = 0;
  #retryMs = FIRST_RETRY_MS;
  #cancelTimer: (() => void) | undefined;
  #running: Promise<void> = Promise.resolve();

  constructor(options: BackupScheduleOptions) {
    this.#options = options;
    this.#startedMs = options.clock.now();
    this.#memberSinceMs = this.#startedMs;
  }

  start(node: Source): void {
    this.#schedule(node, 0);
  }

  /** Aborts a backup in progress, and resolves once its temporary file is deleted. */
  stop(): Promise<void> {
    this.#stopping.abort();
    this.#cancelTimer?.();
    return this.#running;
  }

  state(): BackupState {
    const { clock, everyMs, directory } = this.#options;
    const nowMs = clock.now();
    const isSlow = nowMs - (this.#attemptStartedMs ?? nowMs) > SLOW_ATTEMPT_MS;
    const slow = `a scheduled backup has been running for over ${SLOW_ATTEMPT_MS / 60_000} minutes: check the storage of ${directory}`;
    return {
      ageMs: nowMs - (this.#newestMs ?? this.#startedMs),
      intervalMs: everyMs,
      failures: this.#failures,
      problem: isSlow ? slow : this.#problem,
    };
  }

  #schedule(node: Source, delayMs: number): void {
    if (this.#stopping.signal.aborted) return;
    const { clock } = this.#options;
    this.#cancelTimer = clock.after(delayMs, () => {
      this.#attemptStartedMs = clock.now();
      this.#running = this.#attempt(node)
        .catch((error: unknown) => this.#retryAfter(error))
        .then((nextMs) => {
          this.#attemptStartedMs = undefined;
          return this.#schedule(node, nextMs);
        });
    });
  }

  /** Resolves with the delay until the next attempt. */
  async #attempt(node: Source): Promise<number> {
    const { clock, directory, everyMs } = this.#options;
    const status = node.status();
    const isReady = status.caughtUp && status.leaderId !== '';
    if (this.#series === undefined) {
      // A node that has not joined has nothing to back up, and its status says why.
      if (status.clusterUuid === '') {
        this.#memberSinceMs = clock.now();
        return STARTUP_POLL_MS;
      }
      if (!isReady && clock.now() - this.#memberSinceMs < STARTUP_MS) return STARTUP_POLL_MS;
      const series = new BackupSeries(directory, status);
      const dueInMs = await this.#resume(series);
      this.#series = series;
      this.#clearFailure();
      if (dueInMs > 0) return dueInMs;
    }
    const startedMs = clock.now();
    await this.#backUp(node, this.#series);
    // If a backup takes longer than the interval, do not run them back to back.
    return Math.max(startedMs + everyMs - clock.now(), everyMs / 2);
  }

  /** Takes the age from the newest intact backup. Resolves with the time until the next is due. */
  async #resume(series: BackupSeries): Promise<number> {
    const { clock, everyMs, log } = this.#options;
    await series.prepare();
    let isDue = false;
    const onInvalid = (error: unknown): void => {
      isDue = true;
      log.warn({ event: 'backup_invalid', detail: messageOf(error) });
    };
    const newest = await series.newest(onInvalid, this.#stopping.signal);
    if (newest === undefined) return 0;
    const ageMs = clock.unixNow() - newest.fileInfo.savedAtMs;
    // The clock was set back, so the age is unknown.
    if (ageMs < 0) return 0;
    this.#newestMs = clock.now() - ageMs;
    return isDue ? 0 : everyMs - ageMs;
  }

  async #backUp(node: Source, series: BackupSeries): Promise<void> {
    const { clock, keep, log } = this.#options;
    const startedMs = clock.now();
    await series.prepare();
    const parts = this.#parts(node, await this.#usableBytes());
    const { path, bytes, header } = await series.add(parts, clock.unixNow(), this.#stopping.signal);
    this.#newestMs = startedMs;
    this.#clearFailure();
    const durationMs = Math.round(clock.now() - startedMs);
    const { revision } = header.meta;
    log.info({ event: 'backup_saved', file: path, bytes, revision, duration_ms: durationMs });
    // The new backup is intact, so a failure here causes no retry.
    await series.prune(keep).catch((error: unknown) => {
      this.#report('an old backup could not be deleted', error);
    });
  }

  async *#parts(node: Source, usableBytes: number): AsyncGenerator<Uint8Array, void, undefined> {
    const { signal } = this.#stopping;
    let bytes = 0;
    for await (const part of node.backup({ signal })) {
      signal.throwIfAborted();
      bytes += part.length;
      if (bytes > usableBytes) {
        throw new Error('it would use up the disk reserve: free some space, or use another disk');
      }
      yield part;
    }
  }

  /** A backup must not cause the node to reject registrations (docs/design/storage.md). */
  async #usableBytes(): Promise<number> {
    const { directory, dataDir, diskReserveBytes } = this.#options;
    const [backups, data] = await Promise.all([stat(directory), stat(dataDir)]);
    if (backups.dev !== data.dev) return Number.POSITIVE_INFINITY;
    return (await freeSpace(this.#options.directory)) - diskReserveBytes;
  }

  #clearFailure(): void {
    this.#problem = undefined;
    this.#retryMs = FIRST_RETRY_MS;
  }

  /** Reports a failed attempt, and returns the delay until the retry (exponential backoff). */
  #retryAfter(error: unknown): number {
    const { directory, everyMs } = this.#options;
    this.#report(`the scheduled backup to ${directory} failed and will be retried`, error);
    const delayMs = Math.min(this.#retryMs, everyMs);
    this.#retryMs = Math.min(2 * this.#retryMs, MAX_RETRY_MS);
    return delayMs;
  }

  #report(what: string, error: unknown): void {
    if (this.#stopping.signal.aborted) return;
    const detail = messageOf(error);
    this.#failures += 1;
    this.#problem = `${what}: ${detail}`;
    this.#options.log.error({ event: 'backup_failed', detail }, what);
  }
}
