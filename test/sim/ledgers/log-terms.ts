// Expands the run-length encoded terms of a log store.
import type { StoredLog } from '../../../src/core/ports/ports.ts';

/** Returns the term of each entry after the compaction point. */
export function termsOf({ runs, lastIndex, compacted }: StoredLog): number[] {
  const terms: number[] = [];
  for (const [at, { firstIndex, term }] of runs.entries()) {
    const end = runs[at + 1]?.firstIndex ?? lastIndex + 1;
    for (let index: number = firstIndex; index < end; index++)
      terms[index - 1 - compacted.index] = term;
  }
  return terms;
}
