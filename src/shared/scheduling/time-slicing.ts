// Cooperative time slicing: long work runs as a generator of short steps, and the event loop runs
// between slices of them, so that no request delays Raft heartbeats or other requests.
import { FairQueue } from './fair-queue.ts';
import { InputWaitMeter } from './input-wait-meter.ts';
import { OverloadMeter } from './overload-meter.ts';
import { type ClassName, SLICE_COST, WORK_CLASSES } from './work-classes.ts';

/**
 * Work that can be suspended. It yields after each step, with the step's cost in records visited
 * (or the equivalent). Any shared state may change at a yield.
 */
export type Steps<T> = Generator<number, T, void>;

/**
 * A task that drains its own queue, such as the watchers that have something to send. It runs at
 * least one step, continues until `shouldYield` returns true, and returns whether work remains.
 */
export type SlicedTask = (shouldYield: () => boolean) => boolean;

interface SliceClock {
  now(): number;
  defer(callback: () => void): void;
}

/** The time budget of one slice. */
export const SLICE_MS = 5;
/** A query that reaches this cost continues among the long ones. */
const SHORT_QUERY_COST = 512;
/** A slice is postponed for at most this many event loop iterations, and at most this long. */
const MAX_POSTPONEMENTS = 64;
const MAX_POSTPONED_MS = 4 * SLICE_MS;
/** Input that has waited this long to be read puts short TTLs at risk. */
const LATE_INPUT_MS = 500;
/** Items that `mapInSteps` converts in one step. The largest instances take about 1 ms each. */
const ITEMS_PER_STEP = 8;

/** Runs the classes of work on one shared budget, so that they do not add up to a long stall. */
export class Slicer {
  readonly inputWait = new InputWaitMeter(() => this.#clock.now());
  readonly overload = new OverloadMeter();
  readonly #clock: SliceClock;
  readonly #jobs: Partial<Record<ClassName, FairQueue>> = {};
  /** The scheduled tasks of each class, with the sizes of their backlogs. */
  #tasks = new Map<ClassName, Map<SlicedTask, () => number>>();
  readonly #classes = Object.keys(WORK_CLASSES) as readonly ClassName[];
  #busySinceMs = 0;
  #spentMs = 0;
  #spentCost = 0;
  #isScheduled = false;
  #hasInput = false;
  #isInputLate = false;
  #postponements = 0;
  #postponedAtMs = 0;

  constructor(clock: SliceClock) {
    this.#clock = clock;
  }

  /**
   * Starts the work at once if the current slice has budget left, and continues it in later slices.
   * Rejects with whatever the work throws. Urgent work has its own queue.
   */
  run<T>(steps: Steps<T>, { isUrgent = false } = {}): Promise<T> {
    return this.#start(steps, isUrgent ? 'urgent' : 'job');
  }

  /**
   * Like `run`, for a read of unknown cost. Once `abortReason` returns an error, the query may be
   * rejected with it. Its steps are then never resumed. Each kind has its own queues.
   */
  runQuery<T>(
    steps: Steps<T>,
    abortReason: () => Error | undefined,
    kind: 'read' | 'watch' | 'check' = 'read',
  ): Promise<T> {
    return this.#start(steps, kind, `long_${kind}`, abortReason);
  }

  /** Runs short work as one step, so that it counts against the budget. */
  call<T>(work: () => T): Promise<T> {
    return this.run(singleStep(work));
  }

  /** Runs the task in each slice from the next one on, until it returns false. */
  schedule(task: SlicedTask, name: ClassName = 'update', size = (): number => 1): void {
    const tasks = this.#tasks.get(name) ?? new Map<SlicedTask, () => number>();
    this.#tasks.set(name, tasks.set(task, size));
    this.#scheduleSlice();
  }

  /** The queues and tasks of one class divide its share equally. */
  createQueue(name: ClassName): FairQueue {
    const schedule = (): void => this.schedule(queue.run, name, queue.size);
    const queue = new FairQueue(WORK_CLASSES[name], schedule);
    return queue;
  }

  /** The number of items that wait in each class. */
  backlog(): readonly (readonly [ClassName, number])[] {
    return this.#classes.map((name) => [
      name,
      [...(this.#tasks.get(name)?.values() ?? [])].reduce((sum, size) => sum + size(), 0),
    ]);
  }

  /**
   * Delays the next slice by one event loop iteration, because unread input may hold heartbeats. Call
   * it for each new connection too: Node accepts only one per iteration, and more may be waiting.
   * `waitedMs` is the age of the oldest unread input, if it is known.
   */
  postpone(waitedMs = 0): void {
    this.#isInputLate ||= waitedMs >= LATE_INPUT_MS;
    this.inputWait.record(waitedMs);
    this.#hasInput = true;
    this.#scheduleSlice();
  }

  /** Whether the next slice is waiting for further input. */
  get isPostponed(): boolean {
    return this.#postponements > 0;
  }

  /** Whether heartbeats may be overdue in the sockets, so that no task should prolong this slice. */
  get isInputLate(): boolean {
    return this.#isInputLate;
  }

  get isOverloaded(): boolean {
    return this.overload.isOverloaded(this.#clock.now());
  }

  #scheduleSlice(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#busySinceMs = this.#clock.now();
    this.#clock.defer(this.#postponeOrRun);
  }

  readonly #postponeOrRun = (): void => {
    const nowMs = this.#clock.now();
    if (this.#postponements === 0) this.#postponedAtMs = nowMs;
    const isPostponed =
      this.#hasInput &&
      this.#postponements < MAX_POSTPONEMENTS &&
      nowMs - this.#postponedAtMs < MAX_POSTPONED_MS;
    this.#hasInput = false;
    this.#postponements = isPostponed ? this.#postponements + 1 : 0;
    if (isPostponed) this.#clock.defer(this.#postponeOrRun);
    else this.#runSlice();
  };

  /** Uses the rest of the current slice, and then the queue that the cost so far selects. */
  #start<T>(
    steps: Steps<T>,
    short: ClassName,
    long = short,
    abortReason?: () => Error | undefined,
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      let totalCost = 0;
      let queue: FairQueue | undefined;
      const abort = (): boolean => {
        const reason = abortReason?.();
        if (reason !== undefined) reject(reason);
        return reason !== undefined;
      };
      const advance = (): boolean => {
        const startMs = this.#clock.now();
        let cost: number | undefined;
        try {
          const next = steps.next();
          if (next.done === true) resolve(next.value);
          else cost = next.value;
        } catch (error) {
          reject(error);
        }
        this.#spentMs += this.#clock.now() - startMs;
        if (cost === undefined) return false;
        this.#spentCost += cost;
        totalCost += cost;
        if (queue !== undefined) queue.spent += cost;
        return true;
      };
      /** Returns false if the job is in the right queue already. */
      const move = (): boolean => {
        const name = totalCost < SHORT_QUERY_COST ? short : long;
        const previous = queue;
        queue = this.#jobs[name] ??= this.createQueue(name);
        if (queue !== previous) queue.add(() => advance() && !move(), abort);
        return queue !== previous;
      };
      while (this.#spentMs < SLICE_MS && this.#spentCost < SLICE_COST) {
        if (!advance()) return;
        // A head start for every new long query would be wasted on those that are dropped later.
        if (long !== short && totalCost >= SHORT_QUERY_COST && this.#jobs[long]?.size()) break;
      }
      move();
    });
  }

  #runSlice(): void {
    const [clock, sinceMs, scheduled] = [this.#clock, this.#busySinceMs, this.#tasks];
    this.#tasks = new Map();
    this.#isScheduled = false;
    this.#spentMs = 0;
    this.#spentCost = 0;
    const startMs = clock.now();
    // The other classes divide what is not reserved for watches, and pass on what they do not use.
    const sharedMs =
      SLICE_MS * (1 - (scheduled.has('fan_out') ? WORK_CLASSES.fan_out.share / 100 : 0));
    let shares = 0;
    for (const name of scheduled.keys()) if (name !== 'fan_out') shares += WORK_CLASSES[name].share;
    for (const name of this.#classes) {
      const tasks = scheduled.get(name);
      if (tasks === undefined) continue;
      const { share } = WORK_CLASSES[name];
      const freeMs =
        name === 'fan_out'
          ? SLICE_MS - this.#spentMs
          : ((sharedMs - this.#spentMs) * share) / shares;
      const untilMs = this.#spentMs + Math.max(freeMs, (SLICE_MS * share) / 100);
      shares -= share;
      let left = tasks.size;
      for (const [task, size] of tasks) {
        const endMs = clock.now() + (untilMs - this.#spentMs) / left--;
        if (task(() => clock.now() >= endMs)) this.schedule(task, name, size);
        this.#spentMs = clock.now() - startMs;
      }
    }
    this.#isInputLate = false;
    this.#busySinceMs = startMs + this.#spentMs;
    this.overload.recordBusy(sinceMs, this.#busySinceMs);
  }
}

// oxlint-disable-next-line require-yield -- one step has nowhere to be suspended
export function* singleStep<T>(work: () => T): Steps<T> {
  return work();
}

/** Runs all steps without interruption, for work that is known to be short. */
export function runSteps<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/** A time-sliced `items.map(convert)`. The list must not change meanwhile. */
export function* mapInSteps<T, U>(
  items: readonly T[],
  convert: (item: T, index: number) => U,
): Steps<U[]> {
  const results: U[] = [];
  for (const item of items) {
    if (results.length > 0 && results.length % ITEMS_PER_STEP === 0) yield ITEMS_PER_STEP;
    results.push(convert(item, results.length));
  }
  return results;
}
