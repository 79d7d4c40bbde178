// A watch that continues from its resume token on another node when its stream ends, or when
// another node should serve it.
import type { Consistency } from '../../../shared/schema/gen/rollcall/v1/Consistency.ts';
import type { Selector } from '../../../shared/schema/gen/rollcall/v1/Selector.ts';
import type { WatchResponse__Output } from '../../../shared/schema/gen/rollcall/v1/WatchResponse.ts';
import type { InstancesInUse } from './acknowledger.ts';
import { ClientError, isAuthRejection } from '../errors/client-error.ts';
import type { OutageCause } from '../outage.ts';
import type { RegistryClient } from '../registry-client.ts';
import { backoffMs, Rounds } from '../calls/retry.ts';
import { WatchStream } from './watch-stream.ts';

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
  /** Retries indefinitely, even before the first message. Default: false. */
  readonly retryForever?: boolean;
  /** Falls back to a stale read once all endpoints have failed. Default: `retryForever`. */
  readonly acceptsStale?: boolean;
  /**
   * Called when an established watch fails authentication, as after a token revocation, or loses
   * its permission; the watch then retries. It throws instead if this callback is unset, or if a
   * rejected token cannot be reloaded.
   */
  readonly onAuthFailure?: (reason: string) => void;
  /**
   * Called with the error and the next endpoint when a stream ends. `allFailed` is true if all
   * endpoints have failed since the last message.
   */
  readonly onReconnect?: (cause: OutageCause, endpoint: string, allFailed: boolean) => void;
  /**
   * Called when the node is not current or stops responding, and again with `allFailed` whenever no
   * other node turns out to be current. The stream stays open until another has taken over.
   */
  readonly onStale?: (cause: OutageCause, allFailed: boolean) => void;
}

/** The retry delay after an authentication failure: time for the token file to be rotated. */
const AUTH_BACKOFF_MS = 5000;
/** A drain must learn of the new stream from one node before it loses the old one on another. */
const OVERLAP_MS = 500;

/**
 * Yields messages until the signal is aborted. Throws ClientError on a final rejection (but see
 * `onAuthFailure`) or, unless `retryForever`, if no message arrives within the client's timeout.
 * After the first message it retries indefinitely.
 */
export async function* watch(
  client: RegistryClient,
  options: WatchOptions,
): AsyncGenerator<WatchResponse__Output, void, undefined> {
  const { runtime, nodes } = client;
  const { signal, retryForever = false, acceptsStale = retryForever } = options;
  const startedAt = runtime.now();
  const position = { resumeToken: options.resumeToken, endpoint: '' };
  let hasReceivedMessage = false;
  let rejection: ClientError | undefined;
  await nodes.ready;
  const rounds = new Rounds(() => nodes.route);
  while (!signal.aborted) {
    position.endpoint = rounds.next;
    const isLate = !retryForever && runtime.now() - startedAt > client.timeoutMs / 2;
    const isStale = acceptsStale && (rounds.completed > 0 || isLate);
    const streamOptions: WatchOptions = isStale ? { ...options, consistency: 'STALE' } : options;
    try {
      for await (const message of follow(client, position, streamOptions)) {
        hasReceivedMessage = true;
        rejection = undefined;
        rounds.reset();
        yield message;
      }
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      if (signal.aborted) return;
      if (isAuthRejection(error) || error.condition === 'missing_permission') rejection = error;
      else if (error.fate === 'final') throw error;
      // This error is retryable only if the access token was rotated, which is not an outage.
      else if (error.status === 'UNAUTHENTICATED') continue;
      const isRoundOver = rounds.fail(position.endpoint);
      nodes.onFailure(position.endpoint, error);
      if (rejection !== undefined) {
        if (!isRoundOver) continue;
        const { onAuthFailure } = options;
        const mayPass = client.canRotateCredentials || !isAuthRejection(rejection);
        if (!hasReceivedMessage || !mayPass || !onAuthFailure) throw rejection;
        onAuthFailure(rejection.message);
        rejection = undefined;
        rounds.reset();
        await runtime.sleep(AUTH_BACKOFF_MS, signal);
        continue;
      }
      const isTimedOut = runtime.now() - startedAt >= client.timeoutMs;
      const isHopeless = error.unreachable && rounds.completed >= 2;
      if (!retryForever && !hasReceivedMessage && (isTimedOut || isHopeless)) throw error;
      options.onReconnect?.(error, rounds.next, rounds.completed > 0);
      if (!isRoundOver) continue;
      const pauseMs = backoffMs(rounds.completed, () => runtime.random());
      await runtime.sleep(Math.max(pauseMs, error.retryAfterMs ?? 0), signal);
    }
  }
}

/** Updates `position` with each message. Throws when the stream in use ends. */
async function* follow(
  client: RegistryClient,
  position: { resumeToken: string; endpoint: string },
  options: WatchOptions,
): AsyncGenerator<WatchResponse__Output, never, undefined> {
  const { selector, consistency = 'LINEARIZABLE', acknowledges = false, inUse, onStale } = options;
  const ended = new AbortController();
  const end = (): void => ended.abort();
  options.signal.addEventListener('abort', end, { once: true });
  const open = (endpoint: string): WatchStream => {
    const fields = { read: { consistency }, require_read: true };
    const request = { selector, resume_token: position.resumeToken, acknowledges, ...fields };
    return new WatchStream(client, { endpoint, request, inUse, onStale, signal: ended.signal });
  };
  let stream = open(position.endpoint);
  let isFirst = true;
  try {
    for (;;) {
      let event = await stream.next();
      if (event.kind === 'move') {
        // The old stream is not read meanwhile, so the new one continues exactly at its token.
        const [old, successor] = [stream, open(event.endpoint)];
        event = await successor.next();
        if (event.kind !== 'message') {
          successor.close();
          continue;
        }
        stream = successor;
        old.markReplaced();
        void client.runtime.sleep(OVERLAP_MS, ended.signal).then(() => old.close());
      }
      if (event.kind === 'ended') throw event.error;
      const { message } = event;
      if (isFirst) client.nodes.prefer(stream.endpoint);
      isFirst = false;
      position.endpoint = stream.endpoint;
      position.resumeToken = message.resume_token;
      client.nodes.onMembership(stream.endpoint, message.membership_index);
      yield message;
      stream.applied(message);
    }
  } finally {
    options.signal.removeEventListener('abort', end);
    end();
  }
}
