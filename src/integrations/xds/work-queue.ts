// Runs the work of xDS streams and feeds in time slices, round robin.
import type { SlicedTask, Slicer } from '../../shared/lib/time-slicing.ts';

/** Does a short piece of work and returns whether more remains. Must not throw. */
export type Step = () => boolean;

/** The names, instances or services that one step handles. */
export const ITEMS_PER_STEP = 128;

export class WorkQueue {
  readonly #slicer: Slicer;
  readonly #steps = new Set<Step>();

  constructor(slicer: Slicer) {
    this.#slicer = slicer;
  }

  /** Has no effect if the step is already queued. */
  add(step: Step): void {
    this.#steps.add(step);
    this.#slicer.schedule(this.#run);
  }

  readonly #run: SlicedTask = (shouldYield) => {
    for (const step of this.#steps) {
      this.#steps.delete(step);
      if (step()) this.#steps.add(step);
      if (shouldYield()) break;
    }
    return this.#steps.size > 0;
  };
}
