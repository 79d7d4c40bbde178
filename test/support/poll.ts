// Waiting in tests: poll a condition with a deadline, never sleep for a guessed time.
import { setTimeout as delay } from 'node:timers/promises';

/** Only catches hangs: far longer than any delay on a saturated host. */
const HANG_MS = 60_000;

export interface PollOptions {
  /** What is awaited, for the error: "timed out waiting for <what>". */
  readonly what: string;
  /** Default: a deadline that only catches hangs. */
  readonly timeoutMs?: number;
  /** Default 10. */
  readonly everyMs?: number;
  /** A measure of the work done. The timeout restarts whenever it reaches a new maximum. */
  readonly progress?: () => number;
  /** Additional details for the timeout error. */
  readonly explain?: () => string;
}

/** Resolves once `condition` is true; an error it throws counts as false until the deadline. */
export async function pollUntil(
  condition: () => boolean | Promise<boolean>,
  options: PollOptions,
): Promise<void> {
  const { timeoutMs = HANG_MS, progress = () => 0 } = options;
  let deadline = performance.now() + timeoutMs;
  let furthest = progress();
  let last: Error | undefined;
  for (;;) {
    try {
      if (await condition()) return;
      last = undefined;
    } catch (error) {
      last = error instanceof Error ? error : new Error('not an Error', { cause: error });
    }
    if (progress() > furthest) {
      furthest = progress();
      deadline = performance.now() + timeoutMs;
    } else if (performance.now() > deadline) {
      const detail = last === undefined ? '' : `; last error: ${last.message}`;
      const evidence = options.explain === undefined ? '' : `\n${options.explain()}`;
      throw new Error(`timed out waiting for ${options.what}${detail}${evidence}`);
    }
    await delay(options.everyMs ?? 10);
  }
}

/** The short form of `pollUntil`. */
export const until = (
  what: string,
  condition: () => boolean | Promise<boolean>,
  timeoutMs = HANG_MS,
): Promise<void> => pollUntil(condition, { what, timeoutMs });
