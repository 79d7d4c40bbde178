// Forwards a client's FIN to the instance. A FIN can be a half-close or a cancellation. The proxy
// cannot tell which, so it leaves the decision to the instance.
import type { Socket } from 'node:net';
import type { Message } from './parser.ts';

/**
 * The FIN is forwarded no sooner than this long after the request began, because many servers
 * cancel a request as soon as they receive a FIN.
 */
const HALF_CLOSE_DELAY_MS = 1000;
/** Once a FIN has been forwarded, the exchange ends if the instance sends nothing for this long. */
const HALF_CLOSED_IDLE_MS = 60_000;

/**
 * `requests` begins with the current one. If pipelined ones follow, the FIN belongs to the last, and
 * only the idle limit applies. Returns the timer, which the caller clears if the instance is done first.
 */
export function forwardHalfClose(
  instance: Socket,
  startedAtMs: number,
  requests: readonly Message[],
): NodeJS.Timeout {
  const isLast = requests.length === 1;
  const elapsedMs = performance.now() - startedAtMs;
  const delayMs = requests[0]?.isComplete ? Math.max(0, HALF_CLOSE_DELAY_MS - elapsedMs) : 0;
  return setTimeout(() => {
    if (isLast) instance.end();
    instance.on('timeout', () => {
      // A paused socket is waiting for a slow client, not for the instance.
      if (instance.isPaused()) instance.setTimeout(HALF_CLOSED_IDLE_MS);
      else instance.destroy();
    });
    instance.setTimeout(HALF_CLOSED_IDLE_MS);
  }, delayMs);
}
