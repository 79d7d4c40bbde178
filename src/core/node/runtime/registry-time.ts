// Registry time, the state machine's clock. It starts from the last timestamp in the log and
// advances with the leader's monotonic clock, so it never goes back on a leader change. It does not
// advance while the leader is paused.
import type { Environment } from './environment.ts';

type Context = Pick<Environment, 'clock'>;

export class RegistryTime {
  readonly #node: Context;
  #baseMs = 0;
  #sinceMs: number;

  constructor(node: Context) {
    this.#node = node;
    this.#sinceMs = node.clock.now();
  }

  /**
   * Called when this node becomes leader. `baseMs` is the registry time of the last applied
   * command.
   */
  onElected(baseMs: number): void {
    this.#baseMs = baseMs;
    this.#sinceMs = this.#node.clock.now();
  }

  /** Excludes a pause of the leader's process. */
  pause(lengthMs: number): void {
    this.#sinceMs = Math.min(this.#node.clock.now(), this.#sinceMs + lengthMs);
  }

  /** Milliseconds for the next command's header. */
  now(): number {
    return Math.floor(this.#baseMs + this.#node.clock.now() - this.#sinceMs);
  }
}
