// Runs the deferred work of a server's calls in time slices, so that a few bytes on many streams
// (compressed messages, backlogs of tiny messages) cannot block the event loop.
import type { SlicedTask, Slicer } from '../../lib/time-slicing.ts';

export class WorkQueue {
  readonly #slicer: Slicer;
  readonly #jobs = new Set<() => void>();

  constructor(slicer: Slicer) {
    this.#slicer = slicer;
  }

  /** Jobs run in order, never synchronously. A call has at most one job in the queue. */
  add(job: () => void): void {
    this.#jobs.add(job);
    this.#slicer.schedule(this.#run);
  }

  readonly #run: SlicedTask = (isSliceOver) => {
    for (const job of this.#jobs) {
      this.#jobs.delete(job);
      job();
      if (isSliceOver()) break;
    }
    return this.#jobs.size > 0;
  };
}
