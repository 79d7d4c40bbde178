// Counts the executed blocks of source code, a measure of work that does not depend on the machine
// or its load. It needs a process of its own: V8 counts only in code that it compiles later.
import { Session } from 'node:inspector';

export class WorkCounter implements Disposable {
  readonly #session = new Session();

  constructor() {
    this.#session.connect();
    this.#session.post('Profiler.enable');
    this.#session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true });
  }

  /** The number of blocks in `src` that `run` executes. */
  count(run: () => void): number {
    this.#take();
    run();
    return this.#take();
  }

  #take(): number {
    let blocks = 0;
    // A session with the own thread responds synchronously.
    this.#session.post('Profiler.takePreciseCoverage', (error, coverage) => {
      if (error !== null) throw error;
      for (const { url, functions } of coverage.result) {
        if (!url.includes('/src/') || url.includes('/node_modules/')) continue;
        for (const { ranges } of functions) for (const { count } of ranges) blocks += count;
      }
    });
    return blocks;
  }

  [Symbol.dispose](): void {
    this.#session.disconnect();
  }
}
