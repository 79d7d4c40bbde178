// A fake clock that moves only when a test advances it, running due timers in order.
import type { Clock } from '../../src/core/ports/ports.ts';

interface Timer {
  readonly dueMs: number;
  readonly sequence: number;
  readonly callback: () => void;
  cancelled: boolean;
}

const SETTLE_ROUNDS = 10_000;

/** Waits for one macrotask, so that all pending promise callbacks have run. */
const macrotask = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

export class FakeClock implements Clock {
  #nowMs = 1_000;
  #unixOffsetMs = 1_800_000_000_000;
  #sequence = 0;
  #timers: Timer[] = [];
  #deferred: (() => void)[] = [];

  now(): number {
    return this.#nowMs;
  }

  unixNow(): number {
    return Math.floor(this.#nowMs + this.#unixOffsetMs);
  }

  after(delayMs: number, callback: () => void): () => void {
    const dueMs = this.#nowMs + delayMs;
    const timer: Timer = { dueMs, sequence: ++this.#sequence, callback, cancelled: false };
    this.#timers.push(timer);
    return () => {
      timer.cancelled = true;
      this.#timers = this.#timers.filter((other) => other !== timer);
    };
  }

  defer(callback: () => void): void {
    this.#deferred.push(callback);
  }

  soon(callback: () => void): void {
    queueMicrotask(callback);
  }

  get pendingTimers(): number {
    return this.#timers.length;
  }

  /** Shifts only the wall clock, as an operator or NTP does. */
  shiftWallClock(byMs: number): void {
    this.#unixOffsetMs += byMs;
  }

  /** Lets time pass within synchronous work. Timers that become due run at the next `advance`. */
  spend(ms: number): void {
    this.#nowMs += ms;
  }

  /** Jumps forward as for a suspended process: timers that became due run afterwards, late. */
  async jump(byMs: number): Promise<void> {
    this.#nowMs += byMs;
    await this.advance(0);
  }

  /** Advances by `byMs`, stopping at each due timer to run it and the work it triggers. */
  async advance(byMs: number): Promise<void> {
    const targetMs = this.#nowMs + byMs;
    await this.settle();
    for (let due = this.#takeDue(targetMs); due.length > 0; due = this.#takeDue(targetMs)) {
      for (const timer of due) if (!timer.cancelled) timer.callback();
      await this.settle();
    }
    this.#nowMs = Math.max(this.#nowMs, targetMs);
  }

  /** Advances in steps until `condition` holds; throws after `limitMs` of fake time. */
  async until(
    condition: () => boolean,
    what: string,
    limitMs = 20_000,
    explain: () => string = () => '',
  ): Promise<void> {
    await this.settle();
    for (let elapsedMs = 0; !condition(); elapsedMs += 5) {
      if (elapsedMs > limitMs)
        throw new Error(`${limitMs} ms passed without: ${what} ${explain()}`);
      await this.advance(5);
    }
  }

  /** Runs deferred callbacks and promises until nothing is left to do at this instant. */
  async settle(): Promise<void> {
    for (let round = 0, quiet = 0; quiet < 2; round++) {
      if (round > SETTLE_ROUNDS) throw new Error('the code under test never becomes idle');
      await macrotask();
      const ready = this.#deferred;
      this.#deferred = [];
      for (const callback of ready) callback();
      quiet = ready.length === 0 ? quiet + 1 : 0;
    }
  }

  /** Takes the earliest timers due by `targetMs` and moves the clock to their time. */
  #takeDue(targetMs: number): readonly Timer[] {
    const earliestMs = Math.min(...this.#timers.map((timer) => timer.dueMs));
    if (earliestMs > targetMs) return [];
    this.#nowMs = Math.max(this.#nowMs, earliestMs);
    const due = this.#timers.filter((timer) => timer.dueMs <= this.#nowMs);
    this.#timers = this.#timers.filter((timer) => timer.dueMs > this.#nowMs);
    return due.toSorted((a, b) => a.dueMs - b.dueMs || a.sequence - b.sequence);
  }
}

/** One node's view of the shared clock, which can be paused as by SIGSTOP. */
export class PausableClock implements Clock {
  /** How far this node's wall clock is ahead of the shared one. */
  wallOffsetMs = 0;
  readonly #base: Clock;
  #pending: (() => void)[] | undefined;

  constructor(base: Clock) {
    this.#base = base;
  }

  now(): number {
    return this.#base.now();
  }

  unixNow(): number {
    return this.#base.unixNow() + this.wallOffsetMs;
  }

  after(delayMs: number, callback: () => void): () => void {
    let cancelled = false;
    const cancel = this.#base.after(delayMs, () => this.#run(() => cancelled || callback()));
    return () => {
      cancelled = true;
      cancel();
    };
  }

  defer(callback: () => void): void {
    this.#base.defer(() => this.#run(callback));
  }

  soon(callback: () => void): void {
    this.#base.soon(() => this.#run(callback));
  }

  /** While true, the node's inbound messages should wait too. */
  get paused(): boolean {
    return this.#pending !== undefined;
  }

  pause(): void {
    this.#pending ??= [];
  }

  /** Resumes and runs the timers that became due during the pause. */
  resume(): void {
    const pending = this.#pending ?? [];
    this.#pending = undefined;
    for (const callback of pending) callback();
  }

  #run(callback: () => void): void {
    if (this.#pending === undefined) callback();
    else this.#pending.push(callback);
  }
}
