// Runs a query and adds up the work that its steps report.
import type { Steps } from '../../../../../src/shared/scheduling/time-slicing.ts';

export function withCost<T>(steps: Steps<T>): { readonly result: T; readonly cost: number } {
  for (let cost = 0; ;) {
    const step = steps.next();
    if (step.done) return { result: step.value, cost };
    cost += step.value;
  }
}
