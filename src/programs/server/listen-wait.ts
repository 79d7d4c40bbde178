// --wait-for-listen. A supervisor does not restart a node after an invalid configuration, so an
// address or a clock that is only set late must not count as one.
import { setTimeout as delay } from 'node:timers/promises';
import { NotYetValid } from '../../shared/net/tls/tls-files.ts';
import { messageOf } from '../../shared/lib/errors.ts';
import type { Logger } from '../../shared/telemetry/logger.ts';
import { AddressUnavailable } from './listen-check.ts';

const RETRY_MS = 1000;
const ATTEMPTS_PER_WARNING = 60;

/** The log event of a temporary condition. Undefined for any other error. */
function waitEventOf(error: unknown): string | undefined {
  if (error instanceof AddressUnavailable) return 'waiting_for_address';
  const isEarly = error instanceof Error && error.cause instanceof NotYetValid;
  return isEarly ? 'waiting_for_clock' : undefined;
}

/** Retries `check` during a temporary condition. Resolves with true, or with false after `ended`. */
export async function waitUntilPasses(
  check: () => unknown,
  log: Logger,
  ended: Promise<void>,
): Promise<boolean> {
  const stopped = ended.then(() => true);
  for (let attempt = 0; ; attempt++) {
    try {
      await check();
      return true;
    } catch (error) {
      const event = waitEventOf(error);
      if (event === undefined) throw error;
      if (attempt % ATTEMPTS_PER_WARNING === 0)
        log.warn({ event }, `${messageOf(error)}: waiting for it`);
    }
    if (await Promise.race([stopped, delay(RETRY_MS, false)])) return false;
  }
}
