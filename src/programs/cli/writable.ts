// Waits until a cluster accepts writes, using a linearizable read as the probe. Like a write, such
// a read needs a leader that has committed an entry in its term and can currently reach a quorum.
import { ClientError, type RegistryClient } from '../../client/index.ts';

const RETRY_INTERVAL_MS = 50;

/**
 * Resolves to undefined once writes are accepted, or to the reason on timeout or abort. The
 * client's own timeout should be short.
 */
export async function waitUntilWritable(
  client: RegistryClient,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<string | undefined> {
  const { runtime } = client;
  const deadline = runtime.now() + timeoutMs;
  for (;;) {
    if (signal?.aborted === true) return 'interrupted';
    try {
      await client.listServices({ page_size: 1, read: { consistency: 'LINEARIZABLE' } });
      return undefined;
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      // A node checks credentials only once it can serve the read, so this error also proves
      // readiness.
      if (error.status === 'UNAUTHENTICATED') return undefined;
      if (error.fate === 'final') throw error;
      const remainingMs = deadline - runtime.now();
      if (remainingMs <= 0) return error.message;
      await runtime.sleep(Math.min(RETRY_INTERVAL_MS, remainingMs), signal);
    }
  }
}
