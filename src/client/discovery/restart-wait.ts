// Holds requests from the departure or crash of a service's last instance until its successor takes
// them (docs/reference/client-protocol.md, "Restarts").
import type { ClientRuntime } from '../core/runtime.ts';
import { RETRY_MS, Turn } from './turn.ts';

/** Further requests fail at once. */
const MAX_HELD = 10_000;
/** Fewer than the shortest common accept queue, which is 5 in Python. */
const MAX_TURNS = 4;

/** Lets a held request go, with a turn while the release is paced. */
type Release = (turn?: Turn) => void;

export class RestartWait {
  readonly #runtime: ClientRuntime;
  readonly #closed: AbortSignal;
  /** The held requests in the order of arrival. Those that have been tried before go first. */
  readonly #tried = new Set<Release>();
  readonly #untried = new Set<Release>();
  readonly #turns = new Set<Turn>();
  /** Undefined while the wait is off. */
  #deadlineMs: number | undefined;
  #startedAtMs = 0;
  #hasInstance = false;
  #lists = 0;
  /** Runs only while requests are held. */
  #timer: AbortController | undefined;
  #allowExit: (() => void) | undefined;

  constructor(runtime: ClientRuntime, closed: AbortSignal) {
    this.#runtime = runtime;
    this.#closed = closed;
  }

  /** While the wait is on, an unsent request that has no instance left to try is held. */
  get isOn(): boolean {
    const deadlineMs = this.#deadlineMs;
    return deadlineMs !== undefined && this.#runtime.now() < deadlineMs && !this.#closed.aborted;
  }

  get held(): number {
    return this.#tried.size + this.#untried.size;
  }

  /** Changes whenever an address that has refused connections is worth another attempt. */
  get epoch(): number {
    return this.#lists + (this.isOn ? Math.ceil(this.#runtime.now() / RETRY_MS) : 0);
  }

  /** Replaces the deadline of a wait that is on. */
  start(timeoutMs: number): void {
    this.#startedAtMs = this.#runtime.now();
    this.#deadlineMs = this.#startedAtMs + timeoutMs;
    if (timeoutMs === 0) this.#releaseAll();
    else if (this.held > 0) void this.#endAtDeadline();
  }

  /** Reports each new list. */
  listed(hasHealthyInstance: boolean): void {
    this.#hasInstance = hasHealthyInstance;
    if (hasHealthyInstance) this.#lists++;
    else this.#turns.clear();
    this.#giveTurns();
  }

  /** Reports that a request has reached an instance. That ends the wait unless others are left. */
  reached(pickedAtMs: number): void {
    const isReleased = this.#hasInstance && this.held === 0 && this.#turns.size === 0;
    if (isReleased && pickedAtMs >= this.#startedAtMs) this.#deadlineMs = undefined;
  }

  /**
   * Resolves with the request's turn. Resolves without one if the wait is off or full, or ends
   * without a successor. Rejects with the signal's reason.
   */
  async hold(signal: AbortSignal | undefined, wasTried: boolean): Promise<Turn | undefined> {
    signal?.throwIfAborted();
    if (!this.isOn || this.held >= MAX_HELD) return undefined;
    // Many requests may share one signal, and Node warns above 10 listeners.
    const cancelled = signal && AbortSignal.any([signal]);
    const queue = wasTried ? this.#tried : this.#untried;
    const turn = await new Promise<Turn | undefined>((resolve) => {
      const onAbort = (): void => release();
      const release: Release = (given) => {
        cancelled?.removeEventListener('abort', onAbort);
        queue.delete(release);
        if (this.held === 0) this.#stopTimer();
        resolve(given);
      };
      cancelled?.addEventListener('abort', onAbort);
      queue.add(release);
      if (this.held === 1) void this.#endAtDeadline();
      this.#giveTurns();
    });
    if (signal?.aborted === true) turn?.end();
    signal?.throwIfAborted();
    return turn;
  }

  #giveTurns(): void {
    while (this.#hasInstance && this.#turns.size < MAX_TURNS && this.held > 0) {
      const [release] = this.#tried.size > 0 ? this.#tried : this.#untried;
      const turn: Turn = new Turn(this.#runtime, (hasFailed) => this.#onTurnEnd(turn, hasFailed));
      this.#turns.add(turn);
      release?.(turn);
    }
  }

  /** Past the deadline, only a successor that keeps taking requests is waited for. */
  #onTurnEnd(turn: Turn, hasFailed: boolean): void {
    this.#turns.delete(turn);
    if ((hasFailed && !this.isOn) || this.#closed.aborted) this.#releaseAll();
    else this.#giveTurns();
  }

  #releaseAll(): void {
    for (const release of [...this.#tried, ...this.#untried]) release();
  }

  async #endAtDeadline(): Promise<void> {
    this.#stopTimer();
    const timer = new AbortController();
    this.#timer = timer;
    this.#allowExit = this.#runtime.keepAlive?.();
    const signal = AbortSignal.any([timer.signal, this.#closed]);
    await this.#runtime.sleep((this.#deadlineMs ?? 0) - this.#runtime.now(), signal);
    if (timer.signal.aborted) return;
    this.#deadlineMs = undefined;
    if (!this.#hasInstance || this.#closed.aborted) this.#releaseAll();
  }

  #stopTimer(): void {
    this.#timer?.abort();
    this.#allowExit?.();
    this.#allowExit = undefined;
  }
}
