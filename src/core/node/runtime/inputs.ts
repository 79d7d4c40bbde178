// Raft's input for the next loop iteration: a bounded queue of inputs, and the elapsed time, which
// is stepped after them.
import type { Input, Raft } from '../../raft/index.ts';

/**
 * Maximum peer inputs between two iterations. Any input schedules an iteration at once, so this
 * only limits a single burst.
 */
const MAX_QUEUED = 65_536;

export class Inputs {
  #queue: Input[] = [];
  /** Ticks of an idle sleep that has ended. */
  #sleptTicks = 0;
  #dueTicks = 0;
  #gapTicks = 0;

  /**
   * Returns false if the queue is full and the input was dropped. Only peer messages may be
   * dropped.
   */
  push(input: Input): boolean {
    if (this.#queue.length >= MAX_QUEUED && input.kind === 'message') return false;
    this.#queue.push(input);
    return true;
  }

  /** Records ticks of idle sleep in which nothing was due. They precede the queued inputs. */
  slept(ticks: number): void {
    this.#sleptTicks += ticks;
  }

  /** Records elapsed time, either as ticks or as one clock gap. */
  elapsed(ticks: number, gap: boolean): void {
    if (gap) {
      this.#gapTicks += ticks;
      this.#dueTicks = Math.max(this.#dueTicks, 1);
    } else {
      this.#dueTicks += ticks;
    }
  }

  /** Steps the idle ticks, then the queued inputs, then the elapsed time. */
  stepInto(raft: Pick<Raft, 'step'>, isOverloaded = false): void {
    const tick: Input = { kind: 'tick', isOverloaded };
    for (; this.#sleptTicks > 0; this.#sleptTicks--) raft.step(tick);
    const inputs = this.#queue;
    this.#queue = [];
    for (const input of inputs) raft.step(input);
    if (this.#gapTicks > 0) raft.step({ kind: 'clockGap', ticks: this.#gapTicks });
    this.#gapTicks = 0;
    for (; this.#dueTicks > 0; this.#dueTicks--) raft.step(tick);
  }

  clear(): void {
    this.#queue = [];
  }
}
