// Logs warnings about tokens and other grants that expire soon, because their users may not notice
// before requests are rejected.
import { expiresSoon, utcMinute } from '../../shared/model/access/grant-expiry.ts';
import type { Clock } from '../../core/ports/ports.ts';
import type { RegistryNode } from '../../core/ports/registry-node.ts';
import type { Logger } from '../../shared/telemetry/logger.ts';

interface GrantExpiryParts {
  readonly node: Pick<RegistryNode, 'registry' | 'status'>;
  readonly clock: Clock;
  readonly log: Pick<Logger, 'warn'>;
}

const FIRST_CHECK_MS = 60_000;
const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

/** The leader logs each grant once a day. Returns a function that stops the checks. */
export function logGrantExpiry({ node, clock, log }: GrantExpiryParts): () => void {
  /** Monotonic time of the last warning, by grant name. */
  const warnedAtMs = new Map<string, number>();
  // Delay the first check until a starting node knows the leader.
  let cancel = clock.after(FIRST_CHECK_MS, check);
  return () => cancel();

  function check(): void {
    cancel = clock.after(HOUR_MS, check);
    if (node.status().role !== 'leader') {
      warnedAtMs.clear();
      return;
    }
    const expiring = node.registry.grants.all().filter((one) => expiresSoon(one, clock.unixNow()));
    for (const { name, expiresAtMs } of expiring) {
      if (clock.now() - (warnedAtMs.get(name) ?? -DAY_MS) < DAY_MS) continue;
      warnedAtMs.set(name, clock.now());
      log.warn(
        { event: 'grant_ends', name, valid_until: `${utcMinute(expiresAtMs)} UTC` },
        'grant expires soon: rotate it, or extend it with rollcall token change',
      );
    }
    const names = new Set(expiring.map(({ name }) => name));
    for (const name of warnedAtMs.keys()) if (!names.has(name)) warnedAtMs.delete(name);
  }
}
