// Forwards a client's FIN to the instance. A FIN can be a half-close or a cancellation. The proxy
// cannot tell which, so it leaves the decision to the instance.
import type { Socket } from 'node:net';

/**
 * The FIN is forwarded no sooner than this long after the request began, because many servers
 * cancel a request as soon as they receive a FIN.
 */
const HALF_CLOSE_DELAY_MS = 1000;
/** Once a FIN has been forwarded, the exchange ends if the instance sends nothing for this long. */
const HALF_CLOSED_IDLE_MS = 60_000;

/** Returns the timer, which the caller clears if the instance is done first. */
export function forwardHalfClose(
  instance: Socket,
  startedAtMs: number,
  isRequestComplete: boolean,
): NodeJS.Timeout {
  const elapsedMs = performance.now() - startedAtMs;
  const delayMs = isRequestComplete ? Math.max(0, HALF_CLOSE_DELAY_MS - elapsedMs) : 0;
  return setTimeout(() => {
    instance.end().on('timeout', () => {
      // A paused socket is waiting for a slow client, not for the instance.
      if (instance.isPaused()) instance.setTimeout(HALF_CLOSED_IDLE_MS);
      else instance.destroy();
    });
    instance.setTimeout(HALF_CLOSED_IDLE_MS);
  }, delayMs);
}
