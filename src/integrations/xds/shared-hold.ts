// A drain hold with a reference count, shared by all streams that use one state of a service.
import type { Clock } from '../../core/ports/ports.ts';
import type { DrainHold } from '../../core/ports/watch-hub.ts';

export class SharedHold {
  readonly #clock: Pick<Clock, 'now'>;
  #hold: DrainHold;
  #references = 1;
  #usedUntilMs = 0;

  /** Starts with one reference. */
  constructor(clock: Pick<Clock, 'now'>, hold: DrainHold) {
    this.#clock = clock;
    this.#hold = hold;
  }

  get hold(): DrainHold {
    return this.#hold;
  }

  get isReleased(): boolean {
    return this.#references === 0;
  }

  retain(): this {
    this.#references++;
    return this;
  }

  /** Drops a reference whose client may use the state for another `usedForMs`. */
  release(usedForMs: number): void {
    const nowMs = this.#clock.now();
    this.#usedUntilMs = Math.max(this.#usedUntilMs, nowMs + usedForMs);
    if (--this.#references === 0) this.#hold.release(this.#usedUntilMs - nowMs);
  }

  /** Moves the hold to a later revision that has the same endpoints. */
  renew(hold: DrainHold): void {
    this.#hold.release(0);
    this.#hold = hold;
  }
}
