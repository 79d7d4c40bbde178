// An open-loop load generator: starts operations without waiting for earlier ones, so that calls
// stuck on a dead node do not keep others from finding the new leader.
import type { Random } from '../../../../src/shared/lib/random.ts';
import type { TaskGroup } from './task-group.ts';

export interface Pace {
  /** The mean pause between two operations. */
  readonly pauseMs: number;
  /** The maximum number of operations in flight. */
  readonly maxOpen: number;
  readonly random: Random;
}

/** Runs until `rest` is called. `launch` may skip an iteration. */
export async function runOpenLoop(
  work: TaskGroup,
  { pauseMs, maxOpen, random }: Pace,
  launch: () => Promise<unknown> | undefined,
): Promise<void> {
  let open = 0;
  while (!work.stopping) {
    await work.pause(2 * pauseMs * random.next());
    if (work.stopping || open >= maxOpen) continue;
    const started = launch();
    if (started === undefined) continue;
    open++;
    work.start(
      started.then(() => {
        open--;
      }),
    );
  }
}
