// A keyed round-robin queue that is drained in time slices. Keys, such as connections, take turns,
// and the jobs of one key run in order.
import type { WorkClass } from './work-classes.ts';

/** Does a short piece of work, and returns true if more remains. Must not throw. */
type Step = () => boolean | void;
/** Ends a job if its result is no longer needed. Returns whether it did. */
export type Abort = () => boolean;

interface Lane {
  readonly key: object;
  readonly jobs: { readonly step: Step; readonly abort: Abort | undefined }[];
}

export class FairQueue {
  /** What has been used of the class's limit since the queue last ran. Its jobs add to it. */
  spent = 0;
  readonly #rules: Required<Omit<WorkClass, 'drop'>> & WorkClass;
  readonly #schedule: () => void;
  readonly #lanes = new Map<object, Lane>();
  readonly #active = new Set<Lane>();
  readonly #waiting: Lane[] = [];
  #size = 0;
  #startsNewest = false;

  constructor(rules: WorkClass, schedule: () => void) {
    this.#rules = { limit: Infinity, turn: 1, active: Infinity, order: 'oldest', ...rules };
    this.#schedule = schedule;
  }

  readonly size = (): number => this.#size;

  has(key: object): boolean {
    return this.#lanes.has(key);
  }

  /** Never runs the step synchronously. Without a key, a step is queued at most once. */
  add(step: Step, abort?: Abort, key: object = step): void {
    let lane = this.#lanes.get(key);
    if (lane === undefined) {
      lane = { key, jobs: [] };
      if (this.#lanes.set(key, lane).size <= this.#rules.active) this.#active.add(lane);
      else this.#waiting.push(lane);
    }
    this.#push(lane, step, abort);
    this.#schedule();
  }

  readonly run = (shouldYield: () => boolean): boolean => {
    this.spent = 0;
    for (const lane of this.#active) {
      let left = Math.min(this.#rules.turn, lane.jobs.length);
      do this.#advance(lane);
      while (--left > 0 && !shouldYield());
      this.#active.delete(lane);
      while (this.#dropOldest() && !shouldYield());
      if (lane.jobs.length > 0) this.#active.add(lane);
      else this.#replace(lane);
      if (this.spent >= this.#rules.limit || shouldYield()) break;
    }
    return this.#size > 0;
  };

  #push({ key, jobs }: Lane, step: Step, abort: Abort | undefined): void {
    if (key === step && jobs.length > 0) return;
    jobs.push({ step, abort });
    this.#size++;
  }

  #advance(lane: Lane): void {
    const job = lane.jobs.shift();
    this.#size--;
    if (job === undefined || (this.#mayDrop && job.abort?.())) return;
    if (job.step() === true) this.#push(lane, job.step, job.abort);
  }

  get #mayDrop(): boolean {
    const { drop } = this.#rules;
    return drop === 'always' || (drop === 'ifOthersWait' && this.#waiting.length > 0);
  }

  #dropOldest(): boolean {
    const [lane] = this.#waiting;
    if (lane?.jobs.length !== 1 || !this.#mayDrop || !lane.jobs[0]?.abort?.()) return false;
    this.#waiting.shift();
    this.#size--;
    return this.#lanes.delete(lane.key);
  }

  #replace({ key }: Lane): void {
    this.#lanes.delete(key);
    const next = this.#startsNewest ? this.#waiting.pop() : this.#waiting.shift();
    if (next !== undefined) this.#active.add(next);
    this.#startsNewest = this.#rules.order === 'alternating' && !this.#startsNewest;
  }
}
