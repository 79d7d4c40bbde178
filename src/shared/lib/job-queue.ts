// The order in which suspended jobs run. Only a few take turns, which bounds the memory held by
// partial results, and the others wait.

export interface Job {
  /** Runs one step. Returns whether the job stays in this queue. */
  step(): boolean;
  /** Ends the job if its result is no longer needed. Returns whether it did. */
  abort?(): boolean;
}

/**
 * `alternating` starts the oldest and the newest job in turn. Under overload the oldest has almost
 * timed out, so only the newest finishes in time. The turns of the oldest prevent starvation.
 */
type Order = 'fifo' | 'alternating';

export class JobQueue {
  readonly #maxActive: number;
  readonly #order: Order;
  readonly #active: Job[] = [];
  readonly #waiting: Job[] = [];
  #startsNewest = false;

  constructor(maxActive: number, order: Order) {
    this.#maxActive = maxActive;
    this.#order = order;
  }

  get isEmpty(): boolean {
    return this.#active.length + this.#waiting.length === 0;
  }

  add(job: Job): void {
    this.#waiting.push(job);
  }

  /** Runs one step of the next job, or aborts one job. */
  advance(): void {
    const [active, waiting] = [this.#active, this.#waiting];
    if (waiting[0]?.abort?.()) return void waiting.shift();
    while (active.length < this.#maxActive) {
      const next = this.#startsNewest ? waiting.pop() : waiting.shift();
      if (next === undefined) break;
      active.push(next);
      this.#startsNewest = this.#order === 'alternating' && !this.#startsNewest;
    }
    const job = active.shift();
    // A job that delays no other finishes, because its result may be cached for the client's retry.
    if (waiting.length > 0 && job?.abort?.()) return;
    if (job?.step()) active.push(job);
  }
}
