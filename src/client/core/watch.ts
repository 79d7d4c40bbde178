// A watch that reconnects to the next endpoint and continues from its resume token when a stream
// ends.
import type { Consistency } from '../../schema/gen/rollcall/v1/Consistency.ts';
import type { Selector } from '../../schema/gen/rollcall/v1/Selector.ts';
import type { WatchResponse__Output } from '../../schema/gen/rollcall/v1/WatchResponse.ts';
import { Acknowledger, type InstancesInUse } from './acknowledger.ts';
import { ClientError, isServiceError } from './client-error.ts';
import type { RegistryClient } from './registry-client.ts';
import { backoffMs } from './retry.ts';

export interface WatchOptions {
  readonly selector: Selector;
  /** '' starts with a snapshot. */
  readonly resumeToken: string;
  readonly consistency?: Consistency;
  /**
   * Makes drains wait for this watcher. Requesting the next message acknowledges the previous one.
   * Default: false.
   */
  readonly acknowledges?: boolean;
  /** Instances whose drains wait for this watcher even after it has applied their removal. */
  readonly inUse?: InstancesInUse;
  readonly signal: AbortSignal;
  /**
   * Retries indefinitely, even before the first message, and falls back to a stale read once all
   * endpoints have failed. Default: false.
   */
  readonly retryForever?: boolean;
  /**
   * Called when an established watch fails authentication, as after a token revocation; the watch
   * then retries. The watch throws instead if this callback is unset or the access token cannot be
   * reloaded.
   */
  readonly onAuthFailure?: (reason: string) => void;
  /**
   * Called with the error and the next endpoint when a stream ends. `allFailed` is true if all
   * endpoints have failed since the last message.
   */
  readonly onReconnect?: (reason: string, endpoint: string, allFailed: boolean) => void;
}

/** Nodes send progress at least every 5 s; three missed messages end the stream. */
const IDLE_TIMEOUT_MS = 15_000;
/** A node reports a missing quorum within 2 s, so one that takes longer than this is stuck. */
const FIRST_MESSAGE_MS = 5000;
/** The retry delay after an authentication failure: time for the token file to be rotated. */
const AUTH_BACKOFF_MS = 5000;

/**
 * Yields messages until the signal is aborted. Throws ClientError on a final rejection (but see
 * `onAuthFailure`) or, unless `retryForever`, if no message arrives within the client's timeout.
 * After the first message it retries indefinitely.
 */
export async function* watch(
  client: RegistryClient,
  options: WatchOptions,
): AsyncGenerator<WatchResponse__Output, void, undefined> {
  const { runtime, endpoints } = client;
  const { signal, retryForever = false } = options;
  const startedAt = runtime.now();
  let resumeToken = options.resumeToken;
  let retriesIndefinitely = retryForever;
  let hasReceivedMessage = false;
  let failures = 0;
  for (
    let position = client.preferred;
    !signal.aborted;
    position = (position + 1) % endpoints.length
  ) {
    const endpoint = endpoints[position] ?? '';
    const consistency =
      retryForever && failures >= endpoints.length ? 'STALE' : options.consistency;
    const streamOptions = consistency === undefined ? options : { ...options, consistency };
    try {
      for await (const message of streamOnce(client, endpoint, resumeToken, streamOptions)) {
        resumeToken = message.resume_token;
        retriesIndefinitely = true;
        hasReceivedMessage = true;
        failures = 0;
        client.prefer(position);
        yield message;
      }
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      if (error.fate === 'final') {
        const { onAuthFailure } = options;
        const mayRetry =
          hasReceivedMessage && error.status === 'UNAUTHENTICATED' && client.canRotateCredentials;
        if (!mayRetry || onAuthFailure === undefined) throw error;
        onAuthFailure(error.message);
        await runtime.sleep(AUTH_BACKOFF_MS, signal);
        continue;
      }
      if (signal.aborted) return;
      // This error is retryable only if the access token was rotated, which is not an outage.
      if (error.status === 'UNAUTHENTICATED') continue;
      const waitedMs = runtime.now() - startedAt;
      if (!retriesIndefinitely && waitedMs >= client.timeoutMs) throw error;
      failures++;
      if (!retriesIndefinitely && error.unreachable && failures >= 2 * endpoints.length)
        throw error;
      const next = endpoints[(position + 1) % endpoints.length] ?? '';
      options.onReconnect?.(error.message, next, failures >= endpoints.length);
      if (failures % endpoints.length === 0) {
        const round = failures / endpoints.length;
        const pauseMs = Math.max(
          backoffMs(round, () => runtime.random()),
          error.retryAfterMs ?? 0,
        );
        await runtime.sleep(pauseMs, signal);
      }
    }
  }
}

/** Runs one stream. Throws a ClientError when it ends, because a watch never ends normally. */
async function* streamOnce(
  client: RegistryClient,
  endpoint: string,
  resumeToken: string,
  options: WatchOptions,
): AsyncGenerator<WatchResponse__Output, void, undefined> {
  const stopWatchdog = new AbortController();
  const sentToken = client.currentToken;
  const call = client.stub(endpoint).watch();
  const cancel = (): void => call.cancel();
  options.signal.addEventListener('abort', cancel, { once: true });
  const openedAt = client.runtime.now();
  let lastMessageAt: number | undefined;
  const deadline = (): number =>
    lastMessageAt === undefined ? openedAt + FIRST_MESSAGE_MS : lastMessageAt + IDLE_TIMEOUT_MS;
  const watchdog = runWatchdog(client, deadline, cancel, stopWatchdog.signal);
  const { selector, consistency = 'LINEARIZABLE', acknowledges = false } = options;
  const acknowledger = new Acknowledger(options.inUse);
  let isApplying = false;
  const acknowledge = (): void => {
    const request = isApplying ? undefined : acknowledger.next();
    if (request !== undefined) call.write(request);
  };
  const unsubscribe = options.inUse?.onChange(acknowledge);
  try {
    const first = { selector, resume_token: resumeToken, read: { consistency }, acknowledges };
    call.write({ ...first, ...acknowledger.next() });
    if (!acknowledges) call.end();
    for await (const message of call as AsyncIterable<WatchResponse__Output>) {
      lastMessageAt = client.runtime.now();
      isApplying = true;
      yield message;
      isApplying = false;
      if (!acknowledges) continue;
      if (needsAck(message)) acknowledger.markApplied(message.revision);
      acknowledge();
    }
    throw new ClientError(`${endpoint} ended the stream`, { fate: 'retry', status: 'OK' });
  } catch (error) {
    throw isServiceError(error) ? client.toClientError(error, endpoint, sentToken) : error;
  } finally {
    stopWatchdog.abort();
    options.signal.removeEventListener('abort', cancel);
    unsubscribe?.();
    call.cancel();
    await watchdog;
  }
}

/** False for progress messages and incomplete snapshots. */
const needsAck = ({ changes, reset, more }: WatchResponse__Output): boolean =>
  !more && (reset || changes.length > 0);

async function runWatchdog(
  client: RegistryClient,
  deadline: () => number,
  cancel: () => void,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    const remainingMs = deadline() - client.runtime.now();
    if (remainingMs <= 0) return cancel();
    await client.runtime.sleep(remainingMs, signal);
  }
}
