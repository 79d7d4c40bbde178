// Cooperative time slicing: long work runs as a generator of short steps, and the event loop runs
// between slices of them, so that no request delays Raft heartbeats or other requests.
import { BacklogMeter } from './backlog-meter.ts';
import { InputWaitMeter } from './input-wait-meter.ts';
import { type Job, JobQueue } from './job-queue.ts';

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
/** The cost budget of one slice (see `Steps`). Unlike SLICE_MS, it works on a simulated clock. */
const SLICE_COST = 8192;
const MAX_ACTIVE_JOBS = 8;
/** Each further one makes all of them take longer, and so miss more deadlines. */
const MAX_ACTIVE_QUERIES = 4;
/** A query that reaches this cost continues among the long ones. */
const SHORT_QUERY_COST = 512;
/** A slice is postponed for at most this many event loop iterations, and at most this long. */
const MAX_POSTPONEMENTS = 64;
const MAX_POSTPONED_MS = 4 * SLICE_MS;
/** Input that has waited this long to be read puts short TTLs at risk. */
const LATE_INPUT_MS = 500;
/** Items that `mapInSteps` converts in one step. The largest instances take about 1 ms each. */
const ITEMS_PER_STEP = 8;

const queryQueues = (): Readonly<Record<'short' | 'long', JobQueue>> => ({
  short: new JobQueue(1, 'alternating'),
  long: new JobQueue(MAX_ACTIVE_QUERIES, 'alternating'),
});

/**
 * Runs work on one shared budget, so that concurrent work does not add up to a long stall. Each
 * task gets an equal share of a slice. All jobs together count as one task, so a backlog of list
 * requests does not delay watches. Their queues take turns in that share.
 */
export class Slicer {
  readonly inputWait = new InputWaitMeter(() => this.#clock.now());
  readonly #clock: SliceClock;
  readonly #urgentJobs = new JobQueue(MAX_ACTIVE_JOBS, 'fifo');
  readonly #jobs = new JobQueue(MAX_ACTIVE_JOBS, 'fifo');
  readonly #queries = { read: queryQueues(), watch: queryQueues(), check: queryQueues() };
  /** The queues that have jobs, in the order of their turns. */
  readonly #queues = new Set<JobQueue>();
  readonly #tasks = new Set<SlicedTask>();
  readonly #backlog = new BacklogMeter();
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
    return new Promise((resolve, reject) => {
      const job = { step: () => this.#step(steps, resolve, reject) !== undefined };
      if (this.#start(job)) this.#add(isUrgent ? this.#urgentJobs : this.#jobs, job);
    });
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
    const { short, long } = this.#queries[kind];
    return new Promise((resolve, reject) => {
      let totalCost = 0;
      const step = (): boolean => {
        const cost = this.#step(steps, resolve, reject);
        totalCost += cost ?? 0;
        return cost !== undefined;
      };
      const abort = (): boolean => {
        const reason = abortReason();
        if (reason !== undefined) reject(reason);
        return reason !== undefined;
      };
      const staysShort = (): boolean => {
        if (totalCost < SHORT_QUERY_COST) return true;
        this.#add(long, { step, abort });
        return false;
      };
      if (this.#start({ step }) && staysShort())
        this.#add(short, { step: () => step() && staysShort(), abort });
    });
  }

  /** Runs short work as one step, so that it counts against the budget. */
  call<T>(work: () => T): Promise<T> {
    return this.run(singleStep(work));
  }

  /** Runs the task in each slice from the next one on, until it returns false. */
  schedule(task: SlicedTask): void {
    this.#tasks.add(task);
    this.#scheduleSlice();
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

  /** Whether work has lately been pending for most of the time. */
  get isOverloaded(): boolean {
    return this.#backlog.isOverloaded(this.#clock.now());
  }

  #scheduleSlice(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#backlog.record(this.#clock.now(), true);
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

  /** Uses the rest of the current slice. Returns whether the job has more steps. */
  #start(job: Job): boolean {
    while (this.#spentMs < SLICE_MS && this.#spentCost < SLICE_COST) if (!job.step()) return false;
    return true;
  }

  /** Returns the cost of the step, or undefined if the work has ended. */
  #step<T>(
    steps: Steps<T>,
    resolve: (result: T) => void,
    reject: (error: unknown) => void,
  ): number | undefined {
    const startMs = this.#clock.now();
    let cost: number | undefined;
    try {
      const step = steps.next();
      if (step.done === true) resolve(step.value);
      else cost = step.value;
    } catch (error) {
      reject(error);
    }
    this.#spentMs += this.#clock.now() - startMs;
    this.#spentCost += cost ?? 0;
    return cost;
  }

  #runSlice(): void {
    const clock = this.#clock;
    const tasks = [...this.#tasks];
    this.#tasks.clear();
    this.#isScheduled = false;
    this.#spentMs = 0;
    this.#spentCost = 0;
    const startMs = clock.now();
    for (const [index, task] of tasks.entries()) {
      // Time that a task leaves unused goes to the remaining tasks.
      const endMs = clock.now() + (SLICE_MS - this.#spentMs) / (tasks.length - index);
      if (task(() => clock.now() >= endMs)) this.schedule(task);
      this.#spentMs = clock.now() - startMs;
    }
    this.#isInputLate = false;
    this.#backlog.record(startMs + this.#spentMs, this.#isScheduled);
  }

  #add(queue: JobQueue, job: Job): void {
    queue.add(job);
    this.#queues.add(queue);
    this.schedule(this.#runJobs);
  }

  readonly #runJobs: SlicedTask = (shouldYield) => {
    const isOver = (): boolean => this.#spentCost >= SLICE_COST || shouldYield();
    for (const queue of this.#queues) {
      do queue.advance();
      while (!queue.isEmpty && !isOver());
      this.#queues.delete(queue);
      if (!queue.isEmpty) this.#queues.add(queue);
      if (isOver()) break;
    }
    return this.#queues.size > 0;
  };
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
