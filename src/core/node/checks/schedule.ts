// Schedules each check at a fixed offset in its interval, derived from its name and the wall clock.
// Checks are therefore spread evenly, are due at the same time on every node with a correct clock,
// and keep their schedule across restarts and reassignments.
import type { Clock } from '../../ports/ports.ts';
import { LeaseWheel } from '../leases/lease-wheel.ts';

/** The fields that the schedule needs from a task. */
interface Scheduled {
  readonly slot: number;
  readonly jitterHash: number;
}

const INITIAL_CAPACITY = 1024;
/** Matches the tick interval of the loop. */
const BUCKET_MS = 10;

export class CheckSchedule<Task extends Scheduled> {
  readonly #wheel: LeaseWheel;
  readonly #tasks: (Task | undefined)[] = [];
  readonly #free: number[] = [];
  #capacity = INITIAL_CAPACITY;
  /**
   * The offset from monotonic to wall-clock time, fixed at startup so that later clock changes have
   * no effect.
   */
  readonly #wallOffsetMs: number;

  constructor(clock: Clock) {
    const startMs = clock.now();
    this.#wallOffsetMs = clock.unixNow() - startMs;
    this.#wheel = new LeaseWheel({ startMs, capacity: this.#capacity, bucketMs: BUCKET_MS });
  }

  get size(): number {
    return this.#tasks.length - this.#free.length;
  }

  /** `make` receives the slot of the new task. */
  add(make: (slot: number) => Task): Task {
    const slot = this.#free.pop() ?? this.#tasks.length;
    if (slot >= this.#capacity) {
      this.#capacity *= 2;
      this.#wheel.grow(this.#capacity);
    }
    const task = make(slot);
    this.#tasks[slot] = task;
    return task;
  }

  has(task: Task): boolean {
    return this.#tasks[task.slot] === task;
  }

  remove({ slot }: Task): void {
    this.#wheel.disarm(slot);
    this.#tasks[slot] = undefined;
    this.#free.push(slot);
  }

  /** The first time after `afterMs` at which a check with the interval `periodMs` is due. */
  next({ jitterHash }: Task, afterMs: number, periodMs: number): number {
    const sincePhase = afterMs + this.#wallOffsetMs - (jitterHash % periodMs);
    return afterMs + periodMs - (((sincePhase % periodMs) + periodMs) % periodMs);
  }

  arm({ slot }: Task, atMs: number): void {
    this.#wheel.arm(slot, atMs);
  }

  /** The time until a task may be due, capped at `maxMs`. */
  idleMs(nowMs: number, maxMs: number): number {
    return this.size === 0 ? maxMs : this.#wheel.idleMs(nowMs, maxMs);
  }

  /**
   * Visits the tasks that may be due. A task far in the future is visited early, so `visit` must
   * check the time and re-arm the task.
   */
  advance(nowMs: number, visit: (task: Task) => void): void {
    this.#wheel.advance(nowMs, (slot) => {
      const task = this.#tasks[slot];
      if (task !== undefined) visit(task);
    });
  }

  /**
   * Yields up to `count` tasks, starting at the fraction `from` (0 to 1) of the table and wrapping
   * around.
   */
  *scan(from: number, count: number): Generator<Task, void, undefined> {
    const { length } = this.#tasks;
    const start = Math.floor(from * length);
    for (let step = 0; step < Math.min(count, length); step++) {
      const task = this.#tasks[(start + step) % length];
      if (task !== undefined) yield task;
    }
  }
}
