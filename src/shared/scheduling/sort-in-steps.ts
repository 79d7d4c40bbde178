// A stable merge sort that can be suspended, which `Array.prototype.sort` cannot.
import type { Steps } from './time-slicing.ts';

const ITEMS_PER_STEP = 2048;
const STEP_COST = 128;

/** Returns a sorted copy. The list must not change meanwhile. */
export function* sortInSteps<T extends object>(
  items: readonly T[],
  compare: (a: T, b: T) => number,
): Steps<T[]> {
  if (items.length <= ITEMS_PER_STEP) return items.toSorted(compare);
  const left = yield* sortInSteps(items.slice(0, items.length >> 1), compare);
  yield STEP_COST;
  const right = yield* sortInSteps(items.slice(left.length), compare);
  const merged: T[] = [];
  for (let [l, r] = [0, 0]; ;) {
    if (merged.length % ITEMS_PER_STEP === 0) yield STEP_COST;
    const a = left[l];
    const b = right[r];
    if (a === undefined || b === undefined) return merged.concat(left.slice(l), right.slice(r));
    const isLeft = compare(a, b) <= 0;
    merged.push(isLeft ? a : b);
    if (isLeft) l++;
    else r++;
  }
}
