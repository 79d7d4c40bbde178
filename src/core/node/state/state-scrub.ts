// Reads the state on disk in the background and verifies its hash, so that corruption is found
// while other nodes still have intact copies, and not only when this node's copy is needed
// (docs/design/storage.md). Requests are served from memory, which has its own scrub.
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { type StateHasher, stateHasher } from '../../registry/index.ts';
import { readFailureCode } from '../runtime/read-failure.ts';
import type { SnapshotHeader, StateSnapshot } from '../../ports/ports.ts';
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';

type Context = Pick<Environment, 'clock' | 'stateStore' | 'options' | 'log' | 'fatal'>;

/** At most 320 KiB/s: 100,000 records of 300 bytes take 90 seconds and less than 1% of a core. */
const CHUNK_BYTES = 64 << 10;
const CHUNK_INTERVAL_MS = 200;
/** The pause between two passes. */
const PAUSE_MS = 600_000;
/**
 * The delay before the first pass, and after one that failed to start or was interrupted. Capped at
 * the regular pause.
 */
const RETRY_MS = 10_000;

interface Pass {
  readonly view: StateSnapshot;
  readonly hasher: StateHasher;
  readonly beganMs: number;
  /** The key of the last record read; '' at the start. */
  after: string;
}

export const UNREADABLE = 'the state on disk cannot be read back';

/**
 * Describes the corruption of the state with this `header`, or returns undefined if it is intact.
 * `hasher` must have been given every record as read from disk, and `records` is their number.
 */
export function findCorruption(
  { index, meta }: SnapshotHeader,
  hasher: StateHasher,
  records: number,
): string | undefined {
  const hash = hasher.hash(meta);
  if (hash !== meta.hash) {
    return `the state on disk is damaged: its ${records} records at index ${index} have the hash ${hash} instead of ${meta.hash}`;
  }
  return undefined;
}

export class StateScrub implements Component {
  readonly needsRaft = true;
  readonly #node: Context;
  readonly #pauseMs: number;
  readonly #retryMs: number;
  #pass: Pass | undefined;
  #busy = false;
  #stopped = false;
  #nextMs: number;
  #records = 0;
  #scrubbedAtMs = 0;

  constructor(node: Context) {
    this.#node = node;
    this.#pauseMs = node.options.scrubPauseMs ?? PAUSE_MS;
    this.#retryMs = Math.min(RETRY_MS, this.#pauseMs);
    this.#nextMs = node.clock.now() + this.#retryMs;
  }

  /** The number of records read in the current pass, or in the last one once it has ended. */
  get records(): number {
    return this.#records;
  }

  /** The Unix time at which the last pass ended; 0 before the first. */
  get scrubbedAtMs(): number {
    return this.#scrubbedAtMs;
  }

  tick(nowMs: number): void {
    if (this.#busy || this.#stopped || nowMs < this.#nextMs) return;
    this.#nextMs = nowMs + CHUNK_INTERVAL_MS;
    this.#busy = true;
    void this.#step().finally(() => (this.#busy = false));
  }

  stop(): void {
    this.#stopped = true;
    this.#end(this.#pauseMs);
  }

  async #step(): Promise<void> {
    const pass = (this.#pass ??= await this.#begin());
    if (pass === undefined) return;
    if (this.#stopped) return this.#end(this.#pauseMs);
    try {
      const { records, done } = await pass.view.read(pass.after, CHUNK_BYTES);
      if (this.#endIfAborted(pass)) return;
      for (const record of records) pass.hasher.add(record);
      this.#records += records.length;
      pass.after = records.at(-1)?.key ?? pass.after;
      if (done) this.#verify(pass);
    } catch (error) {
      if (this.#endIfAborted(pass)) return;
      this.#end(this.#pauseMs);
      this.#node.fatal(EXIT.diskError, UNREADABLE, error);
    }
  }

  /** Ends the pass if the store's content was replaced or the scrub was stopped. */
  #endIfAborted({ view }: Pass): boolean {
    if (!view.ended && !this.#stopped) return false;
    this.#end(this.#retryMs);
    return true;
  }

  /**
   * Returns undefined if nothing is on disk yet, too many views are open, or the view's initial
   * data is corrupt.
   */
  async #begin(): Promise<Pass | undefined> {
    const { stateStore, clock } = this.#node;
    try {
      const view = await stateStore.snapshot();
      this.#records = 0;
      return { view, hasher: stateHasher(), beganMs: clock.now(), after: '' };
    } catch (error) {
      this.#nextMs = clock.now() + this.#retryMs;
      // Only an I/O error is fatal here. After any other error, the pass is retried later.
      if (readFailureCode(error) === EXIT.diskError && !this.#stopped) {
        this.#node.fatal(EXIT.diskError, UNREADABLE, error);
      }
      return undefined;
    }
  }

  #verify({ view, hasher, beganMs }: Pass): void {
    const { clock, log, fatal } = this.#node;
    const { index } = view.header;
    const corruption = findCorruption(view.header, hasher, this.#records);
    this.#end(this.#pauseMs);
    if (corruption !== undefined) return fatal(EXIT.diskError, corruption);
    this.#scrubbedAtMs = clock.unixNow();
    const tookMs = Math.round(clock.now() - beganMs);
    log.info({ event: 'state_scrubbed', index, records: this.#records, took_ms: tookMs });
  }

  #end(pauseMs: number): void {
    const { clock } = this.#node;
    this.#nextMs = clock.now() + pauseMs;
    const pass = this.#pass;
    this.#pass = undefined;
    // A view that fails to close has already ended with its store.
    pass?.view.close().catch(() => undefined);
  }
}
