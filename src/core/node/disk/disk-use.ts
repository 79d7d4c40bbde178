// The disk usage of this node's data, for the Status RPC. Sampled periodically, because measuring
// it scans a directory.
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';

type Context = Pick<Environment, 'logStore' | 'stateStore'>;

const INTERVAL_MS = 5000;

export class DiskUse implements Component {
  readonly #node: Context;
  #measuredMs = Number.NEGATIVE_INFINITY;
  #measuring = false;
  /** The last measured size of the state store; 0 before the first measurement. */
  stateBytes = 0;

  constructor(node: Context) {
    this.#node = node;
  }

  get logBytes(): number {
    return this.#node.logStore.bytes;
  }

  tick(nowMs: number): void {
    if (this.#measuring || nowMs < this.#measuredMs + INTERVAL_MS) return;
    this.#measuring = true;
    this.#measuredMs = nowMs;
    const done = (bytes: number): void => {
      this.stateBytes = bytes;
      this.#measuring = false;
    };
    // Measuring can fail while the directory is being changed or closed. Keep the last value.
    this.#node.stateStore.bytes().then(done, () => done(this.stateBytes));
  }
}
