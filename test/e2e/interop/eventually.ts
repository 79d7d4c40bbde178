// Waits for a result, and explains a timeout with the last result and the client's output.
import { isDeepStrictEqual } from 'node:util';
import { pollUntil } from '../../support/poll.ts';

/** Generous, because the host may be busy and a JVM starts slowly. */
export const TIMEOUT_MS = 120_000;

/** Polls until `read` returns `expected`. The error includes the output of `program`. */
export async function eventually<T>(
  what: string,
  read: () => T | Promise<T>,
  expected: T,
  program?: { readonly output: string },
): Promise<void> {
  let last: T | undefined;
  const isExpected = async (): Promise<boolean> => {
    last = await read();
    return isDeepStrictEqual(last, expected);
  };
  await pollUntil(isExpected, {
    what: `${what} to be ${JSON.stringify(expected)}`,
    timeoutMs: TIMEOUT_MS,
    everyMs: 100,
    explain: () => `last value: ${JSON.stringify(last)}\n${program?.output.slice(-4000) ?? ''}`,
  });
}
