// The connections of all callers together: no more than a limit, and an end for all of them.
import type { Socket } from 'node:net';
import type { Tell } from './events.ts';
import { reset } from './splice.ts';

export class Connections {
  readonly #limit: number;
  readonly #tell: Tell;
  readonly #open = new Set<Socket>();
  #isFull = false;
  #whenNone: (() => void) | undefined;

  constructor(limit: number, tell: Tell) {
    this.#limit = limit;
    this.#tell = tell;
  }

  get size(): number {
    return this.#open.size;
  }

  /** Returns false for one too many, which is closed. */
  admit(socket: Socket): boolean {
    if (this.#open.size >= this.#limit) {
      if (!this.#isFull) this.#tell({ kind: 'full', limit: this.#limit });
      this.#isFull = true;
      socket.on('error', () => undefined).resetAndDestroy();
      return false;
    }
    this.#open.add(socket);
    socket.once('close', () => this.#closed(socket));
    return true;
  }

  /** Resolves once none is open. When `late` comes first, the others are cut off; resolves with their number. */
  async end(late: Promise<unknown>): Promise<number> {
    const none = new Promise<void>((resolve) => {
      this.#whenNone = resolve;
    });
    if (this.#open.size > 0) await Promise.race([none, late]);
    const left = this.#open.size;
    for (const socket of this.#open) reset(socket);
    return left;
  }

  #closed(socket: Socket): void {
    this.#open.delete(socket);
    // Told again only after some time of rest, not at each connection that comes and goes at the limit.
    if (this.#open.size < this.#limit / 2) this.#isFull = false;
    if (this.#open.size === 0) this.#whenNone?.();
  }
}
