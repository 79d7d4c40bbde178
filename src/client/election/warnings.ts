// What a candidate warns of, although the election continues.
import { isActiveLease, isOutsider } from '../../shared/model/election/election.ts';
import type { ElectionView } from './election-view.ts';

/** A warning if an instance runs beside the holder. It stays the same while that instance does. */
export function outsiderWarning({ lease, records }: ElectionView): string | undefined {
  if (lease === undefined || !isActiveLease(lease)) return undefined;
  const outsider = records.values().find(isOutsider);
  return (
    outsider &&
    `${outsider.instance_id} on ${outsider.host} runs outside the election, beside ${lease.instance_id}: stop it, or start it with run --single or runActive`
  );
}
