// Streams a backup from the first node that provides one. A partial backup cannot resume on another
// node, whose bytes would differ.
import type { SaveSnapshotRequest } from '../../../shared/schema/gen/rollcall/v1/SaveSnapshotRequest.ts';
import type { SnapshotChunk__Output } from '../../../shared/schema/gen/rollcall/v1/SnapshotChunk.ts';
import { ClientError, isAuthRejection, isServiceError } from '../errors/client-error.ts';
import type { RegistryClient } from '../registry-client.ts';

/** A node reports a missing quorum within 2 s; the rest allows for disk I/O. */
const FIRST_CHUNK_MS = 15_000;
const NEXT_CHUNK_MS = 30_000;

/**
 * Yields the backup's bytes. Throws ClientError if all endpoints fail or the stream breaks. `onWait`
 * is called once for each node that has to finish another backup first.
 */
export async function* takeBackup(
  client: RegistryClient,
  signal: AbortSignal,
  request: SaveSnapshotRequest,
  onWait?: (endpoint: string) => void,
): AsyncGenerator<Uint8Array, void, undefined> {
  let failure: ClientError | undefined;
  for (const endpoint of client.endpoints) {
    let hasStarted = false;
    let hasWaited = false;
    try {
      for await (const chunk of streamFrom(client, endpoint, signal, request)) {
        if (chunk.length > 0) {
          hasStarted = true;
          yield chunk;
        } else if (!hasWaited) {
          hasWaited = true;
          onWait?.(endpoint);
        }
      }
      return;
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      const isFinal = error.fate === 'final' && !isAuthRejection(error);
      const { fate, status } = error;
      if (signal.aborted) throw new ClientError('the backup was interrupted', { fate, status });
      if (hasStarted || isFinal) throw error;
      // Prefer a node's own error to a connection error.
      if (failure === undefined || failure.unreachable) failure = error;
    }
  }
  throw failure ?? new ClientError('no endpoint', { fate: 'final', status: 'INVALID_ARGUMENT' });
}

async function* streamFrom(
  client: RegistryClient,
  endpoint: string,
  signal: AbortSignal,
  request: SaveSnapshotRequest,
): AsyncGenerator<Uint8Array, void, undefined> {
  const sentToken = client.currentToken;
  const call = client.clusterStub(endpoint).saveSnapshot(request);
  const cancel = (): void => call.cancel();
  signal.addEventListener('abort', cancel, { once: true });
  const chunks = (call as AsyncIterable<SnapshotChunk__Output>)[Symbol.asyncIterator]();
  try {
    for (let timeoutMs = FIRST_CHUNK_MS; ; timeoutMs = NEXT_CHUNK_MS) {
      const { value, done } = await withTimeout(client, endpoint, chunks.next(), timeoutMs);
      if (done === true) return;
      yield value.data;
    }
  } catch (error) {
    throw isServiceError(error) ? client.toClientError(error, endpoint, sentToken) : error;
  } finally {
    signal.removeEventListener('abort', cancel);
    call.cancel();
    await chunks.return?.().catch(() => undefined);
  }
}

async function withTimeout<T>(
  { runtime }: RegistryClient,
  endpoint: string,
  next: Promise<T>,
  timeoutMs: number,
): Promise<T> {
  const finished = new AbortController();
  const timeout = runtime.sleep(timeoutMs, finished.signal).then(() => {
    if (finished.signal.aborted) return next;
    const message = `${endpoint} sent nothing for ${timeoutMs} ms`;
    throw new ClientError(message, { fate: 'retry', status: 'DEADLINE_EXCEEDED' });
  });
  try {
    return await Promise.race([next, timeout]);
  } finally {
    finished.abort();
    next.catch(() => undefined);
    timeout.catch(() => undefined);
  }
}
