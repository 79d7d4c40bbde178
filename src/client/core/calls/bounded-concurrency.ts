// Runs calls with bounded concurrency.
import { ClientError } from '../errors/client-error.ts';

/**
 * Processes `concurrency` items at a time, and returns a failure if there was one. A rejected item
 * (a `final` error) does not stop the run. Any other error, such as an outage, stops it because the
 * remaining items would fail too, and is returned in preference to a rejection.
 */
export async function runBounded<T>(
  items: readonly T[],
  concurrency: number,
  work: (item: T) => Promise<void>,
): Promise<ClientError | undefined> {
  let failure: ClientError | undefined;
  for (let from = 0; from < items.length; from += concurrency) {
    const results = await Promise.allSettled(items.slice(from, from + concurrency).map(work));
    for (const result of results) {
      if (result.status === 'fulfilled') continue;
      const reason: unknown = result.reason;
      if (!(reason instanceof ClientError)) throw reason;
      if (failure === undefined || failure.fate === 'final') failure = reason;
    }
    if (failure !== undefined && failure.fate !== 'final') return failure;
  }
  return failure;
}
