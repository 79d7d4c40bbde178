// What a candidate warns of, although the election continues.
import { isActiveLease, isOutsider } from '../../shared/model/election.ts';
import { EVIDENCE_LEVEL } from '../../shared/model/command-levels.ts';
import { requireLevel } from '../core/check-support.ts';
import { ClientError } from '../core/client-error.ts';
import type { RegistryCalls } from '../core/registry-api.ts';
import type { ElectionView } from './election-view.ts';

/** Resolves with a warning if the nodes may keep the lease of a dead holder. */
export async function oldClusterWarning(
  api: RegistryCalls,
  signal: AbortSignal,
): Promise<string | undefined> {
  try {
    await requireLevel(api, { feature: 'an election', level: EVIDENCE_LEVEL }, signal);
    return undefined;
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return error.status === 'UNIMPLEMENTED' && !signal.aborted
      ? 'the cluster is older than 0.6.0, so it can list a dead holder, and a takeover can take twice as long: upgrade all nodes (rollcall status)'
      : undefined;
  }
}

/** A warning if an instance runs beside the holder. It stays the same while that instance does. */
export function outsiderWarning({ lease, records }: ElectionView): string | undefined {
  if (lease === undefined || !isActiveLease(lease)) return undefined;
  const outsider = records.values().find(isOutsider);
  return (
    outsider &&
    `${outsider.instance_id} on ${outsider.host} runs outside the election, beside ${lease.instance_id}: stop it, or start it with run --single or runActive`
  );
}
