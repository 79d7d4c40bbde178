// Waits for the registry, because a host or a container may start before it.
import { ClientError, type ClientRuntime } from '../../client/index.ts';

const RETRY_MS = 1000;

/** Retries after any ClientError, and reports the first. Resolves with undefined once stopped. */
export async function untilReachable<T>(
  work: () => Promise<T>,
  runtime: ClientRuntime,
  stop: AbortSignal,
  onOutage: (error: ClientError) => void,
): Promise<T | undefined> {
  for (let attempt = 0; !stop.aborted; attempt++) {
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      if (attempt === 0) onOutage(error);
      await runtime.sleep(RETRY_MS, stop);
    }
  }
  return undefined;
}
