// The lock delay: how long a new holder waits, because an earlier one may not know that it has lost
// the lease. The audit log decides, since a watch can miss changes (docs/design/clients.md).
import type { HistoryEntry__Output } from '../../shared/schema/gen/rollcall/v1/HistoryEntry.ts';
import { ClientError } from '../core/errors/client-error.ts';
import type { RegistryCalls } from '../core/registry-api.ts';
import type { ElectionView } from './election-view.ts';
import type { Lease } from './lease.ts';
import { isReleased } from './release.ts';

/** A restore raises the revision by at least this much (docs/design/storage.md). */
const RESTORE_GAP = 2 ** 40;
/** A planned handover needs only the last two entries. */
const PAGE_SIZES = [2, 50];

/** In milliseconds from the acquisition. */
export async function lockDelayMs(
  client: RegistryCalls,
  lease: Lease,
  view: ElectionView,
  signal: AbortSignal,
): Promise<number> {
  const { namespace, instance_id, generation } = lease.identity;
  // No other holder fits between two consecutive revisions.
  if (view.releasedAt + 1 === Number(generation)) return 0;
  const hasSeenHolder = view.firstToken < Number(generation);
  let delayMs: number | undefined;
  try {
    for (const page_size of PAGE_SIZES) {
      const { entries } = await client.history({ namespace, instance_id, page_size }, { signal });
      const found = delayAfter(entries, lease);
      if (found.isComplete) return found.delayMs ?? 0;
      ({ delayMs } = found);
    }
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return Math.max(delayMs ?? 0, lease.ttlMs);
  }
  return delayMs ?? (hasSeenHolder || Number(generation) >= RESTORE_GAP ? lease.ttlMs : 0);
}

/** The entries are newest first. The delay is undefined if they show no earlier holder. */
function delayAfter(
  entries: readonly HistoryEntry__Output[],
  lease: Lease,
): { readonly delayMs: number | undefined; readonly isComplete: boolean } {
  let successor = Number(lease.identity.generation);
  let delayMs: number | undefined;
  // A lease that has expired was held for at least its TTL.
  let elapsedMs = 0;
  for (const { change, reason, from } of entries) {
    const holder = change?.instance;
    if (!holder || Number(holder.generation) >= successor) continue;
    // A backup does not show the holders that followed it.
    const hasEnded =
      change.kind === 'REMOVE' && successor - Number(holder.generation) < RESTORE_GAP;
    if (hasEnded && isReleased(reason)) return { delayMs, isComplete: true };
    delayMs ??= 0;
    if (hasEnded && reason === 'ttl_expired' && from === '') elapsedMs += holder.ttl_ms;
    else delayMs = Math.max(delayMs, Math.max(holder.ttl_ms, lease.ttlMs) - elapsedMs);
    successor = Number(holder.generation);
  }
  return { delayMs, isComplete: false };
}
