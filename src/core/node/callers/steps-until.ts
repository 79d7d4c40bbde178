// Bounds a search by a deadline.
import type { Steps } from '../../../shared/scheduling/time-slicing.ts';
import type { Environment } from '../runtime/environment.ts';

/** Abandons the steps at `untilMs`, and then returns undefined. */
export function* stepsUntil<Result>(
  steps: Steps<Result>,
  clock: Pick<Environment['clock'], 'now'>,
  untilMs: number,
): Steps<Result | undefined> {
  while (clock.now() < untilMs) {
    const step = steps.next();
    if (step.done === true) return step.value;
    yield step.value;
  }
  return undefined;
}
