// A fuzz target: an arbitrary and a function that runs each case. The property is always the same:
// a result or one of the module's input errors, no other error, and no excessive allocation.
import { getHeapStatistics } from 'node:v8';
import * as fc from 'fast-check';

interface TargetOf<Case> {
  readonly name: string;
  /** In one sentence, for --help. */
  readonly what: string;
  readonly cases: fc.Arbitrary<Case>;
  /** Factor for the number of cases, where each is expensive. Default: 1. */
  readonly share?: number;
  /** Throws only for a defect. */
  readonly run: (bad: Case) => void | Promise<void>;
  /** Releases the resources shared by the cases. */
  readonly end?: () => Promise<void>;
}

/** A target with its case type erased. */
export interface Target extends Pick<TargetOf<unknown>, 'name' | 'what' | 'share' | 'end'> {
  /** A property that fails when the target does. `each` is called before each case. */
  readonly property: (each: () => void) => fc.Property<[unknown]>;
}

/** More memory than any case contains or may cause to be allocated. */
const byteLimit = 96 * 2 ** 20;

export function target<Case>({ cases, run, ...about }: TargetOf<Case>): Target {
  return {
    ...about,
    property: (each) =>
      fc.property<[unknown]>(cases, async (bad) => {
        each();
        const before = bytesInUse();
        await run(bad as Case);
        const allocated = bytesInUse() - before;
        if (allocated > byteLimit)
          throw new Error(`allocated ${Math.round(allocated / 2 ** 20)} MiB`);
      }),
  };
}

function bytesInUse(): number {
  const { used_heap_size: heap, external_memory: external } = getHeapStatistics();
  return heap + external;
}

type ErrorClass = abstract new (...given: never[]) => Error;

/**
 * Returns the result of `work`, or undefined if it throws one of these error classes. Any other
 * error is a defect.
 */
export async function unlessRejected<T>(
  work: () => T | Promise<T>,
  ...classes: readonly ErrorClass[]
): Promise<T | undefined> {
  try {
    return await work();
  } catch (error) {
    // Match the exact class: a RangeError is not a RegistryError, whatever both extend.
    if (error instanceof Error && classes.some((one) => error.constructor === one))
      return undefined;
    throw error;
  }
}
