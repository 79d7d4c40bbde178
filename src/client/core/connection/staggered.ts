// Tries candidates in order without waiting for a slow one, like Happy Eyeballs (RFC 8305).
import type { ClientRuntime } from '../runtime.ts';

const STAGGER_MS = 250;

/**
 * Resolves with the first candidate that passes, or undefined. The next test starts when the one
 * before it fails or is slow. `test` must not reject.
 */
export async function firstToPass<T>(
  candidates: readonly T[],
  runtime: ClientRuntime,
  test: (candidate: T) => Promise<boolean>,
): Promise<T | undefined> {
  const passed: T[] = [];
  let running = 0;
  let wake: (() => void) | undefined;
  for (const candidate of candidates) {
    const settled = new AbortController();
    wake = () => settled.abort();
    running++;
    void test(candidate).then((passes) => {
      if (passes) passed.push(candidate);
      running--;
      wake?.();
    });
    await runtime.sleep(STAGGER_MS, settled.signal);
    if (passed.length > 0) return passed[0];
  }
  const isOver = (): boolean => passed.length > 0 || running === 0;
  while (!isOver()) await new Promise<void>((resolve) => (wake = resolve));
  return passed[0];
}
