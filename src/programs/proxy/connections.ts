// Tracks the client connections of all listeners, for the connection limit and graceful shutdown.
import type { Socket } from 'node:net';
import type { EmitEvent } from './events.ts';
import { reset } from './splice.ts';

export class Connections {
  readonly #limit: number;
  readonly #emit: EmitEvent;
  readonly #open = new Set<Socket>();
  #isFull = false;
  #onEmpty: (() => void) | undefined;

  constructor(limit: number, emit: EmitEvent) {
    this.#limit = limit;
    this.#emit = emit;
  }

  get size(): number {
    return this.#open.size;
  }

  /** Resets the connection and returns false if the limit is reached. */
  admit(socket: Socket): boolean {
    if (this.#open.size >= this.#limit) {
      if (!this.#isFull) this.#emit({ kind: 'full', limit: this.#limit });
      this.#isFull = true;
      socket.on('error', () => undefined).resetAndDestroy();
      return false;
    }
    this.#open.add(socket);
    socket.once('close', () => this.#onClose(socket));
    return true;
  }

  /**
   * Waits for all connections to close. Resets those still open when `deadline` resolves, and
   * returns how many it reset.
   */
  async end(deadline: Promise<unknown>): Promise<number> {
    const empty = new Promise<void>((resolve) => {
      this.#onEmpty = resolve;
    });
    if (this.#open.size > 0) await Promise.race([empty, deadline]);
    const remaining = this.#open.size;
    for (const socket of this.#open) reset(socket);
    return remaining;
  }

  #onClose(socket: Socket): void {
    this.#open.delete(socket);
    // Hysteresis, so that `full` is not reported for every connection near the limit.
    if (this.#open.size < this.#limit / 2) this.#isFull = false;
    if (this.#open.size === 0) this.#onEmpty?.();
  }
}
