// --wait-for-listen. A supervisor does not restart a node after an invalid configuration, so an
// address that only comes late must not count as one.
import { setTimeout as delay } from 'node:timers/promises';
import type { NodeConfig } from '../../shared/config/load-config.ts';
import type { Logger } from '../../shared/telemetry/logger.ts';
import { AddressUnavailable } from './listen-check.ts';
import { resolveEndpoints } from './listeners.ts';

const RETRY_MS = 1000;
const ATTEMPTS_PER_WARNING = 60;

/** Resolves with true once all addresses can be bound, or with false after `ended`. */
export async function waitForAddresses(
  config: NodeConfig,
  log: Logger,
  ended: Promise<void>,
): Promise<boolean> {
  const stopped = ended.then(() => true);
  for (let attempt = 0; ; attempt++) {
    try {
      await resolveEndpoints(config);
      return true;
    } catch (error) {
      if (!(error instanceof AddressUnavailable)) throw error;
      if (attempt % ATTEMPTS_PER_WARNING === 0)
        log.warn({ event: 'waiting_for_address' }, `${error.message}: waiting for it`);
    }
    if (await Promise.race([stopped, delay(RETRY_MS, false)])) return false;
  }
}
