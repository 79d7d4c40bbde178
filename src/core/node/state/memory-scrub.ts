// Detects memory corruption by checking a few in-memory records against their hashes on each tick
// (docs/design/storage.md).
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';

type Context = Pick<Environment, 'registry' | 'fatal'>;

/** At this rate, 100,000 records take five minutes and 0.1% of a core. */
const RECORDS_PER_MS = 1 / 3;
/** The limit for one tick. Ticks are further apart during idle sleep. */
const MAX_RECORDS = 256;
/** The pause between full passes, so that a small registry is not hashed continuously. */
const SCRUB_PAUSE_MS = 1000;

export class MemoryScrub implements Component {
  readonly needsRaft = true;
  readonly #node: Context;
  /** The monotonic time from which the next tick's record budget accrues. */
  #fromMs = 0;

  constructor(node: Context) {
    this.#node = node;
  }

  tick(nowMs: number): void {
    const count = Math.min(MAX_RECORDS, Math.floor((nowMs - this.#fromMs) * RECORDS_PER_MS));
    if (count <= 0) return;
    this.#fromMs = nowMs;
    const { registry, fatal } = this.#node;
    const { scrubPasses } = registry;
    if (registry.scrub(count) > 0) {
      fatal(EXIT.stateDiffers, 'memory corruption: a record changed after it was applied');
    }
    if (registry.scrubPasses !== scrubPasses) this.#fromMs = nowMs + SCRUB_PAUSE_MS;
  }
}
