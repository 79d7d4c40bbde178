// The access control state in a set of stored records, which `snapshot restore` and `recover` show
// to the operator because they bring old grants back into effect.
import {
  ACCESS_CONTROL_ENABLED_KEY,
  type Grant,
  grantKey,
  loadGrant,
  type StoredRecord,
} from '../../registry/index.ts';

export interface AccessSummary {
  readonly enabled: boolean;
  /** Sorted by name. Includes expired grants. */
  readonly grants: readonly Grant[];
}

const GRANT_PREFIX = grantKey('');

export async function summarizeAccess(
  batches: AsyncIterable<readonly StoredRecord[]>,
): Promise<AccessSummary> {
  let enabled = false;
  const grants: Grant[] = [];
  for await (const batch of batches) {
    for (const { key, value } of batch) {
      if (key === ACCESS_CONTROL_ENABLED_KEY) enabled = true;
      if (value === undefined || !key.startsWith(GRANT_PREFIX)) continue;
      grants.push(loadGrant(key.slice(GRANT_PREFIX.length), value));
    }
  }
  return {
    enabled,
    grants: grants.toSorted((one, other) => (one.name < other.name ? -1 : 1)),
  };
}
