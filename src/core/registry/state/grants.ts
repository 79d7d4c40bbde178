// The cluster's grant table (docs/design/security.md). Once the access record exists, access
// control is enabled and unauthenticated clients are denied. Requires command level 6.
import type { Revision } from '../../../shared/lib/ids.ts';
import { compareBytewise } from '../instance/byte-order.ts';
import type { GrantTable } from '../catalog/contract.ts';
import { allows, type Grant } from '../model/grant.ts';
import { withPreviousToken } from '../model/rotation.ts';
import {
  emptyGrantChanges,
  findGrantChanges,
  type GrantChanges,
  loadStoredChange,
  oldestChangeMs,
} from './grant-changes.ts';
import { isGrantChange } from '../codec/grant-change-codec.ts';
import {
  ACCESS_CONTROL_ENABLED_KEY,
  grantKey,
  loadAccess,
  loadGrant,
  storeAccess,
  storeGrant,
} from '../codec/grant-codec.ts';
import {
  type RecordHash,
  addRecord,
  hashLoadedRecord,
  type RecordTracker,
  deleteRecord,
} from '../catalog/record-tracker.ts';

/** All nodes must apply the same limit, so changing it requires a new command level. */
export const MAX_GRANTS = 10_000;

interface GrantEntry extends RecordHash {
  readonly grant: Grant;
  readonly stored: Uint8Array;
}

export interface Grants {
  /** The stored record that marks access control as enabled. Undefined while it is off. */
  access: (RecordHash & { readonly stored: Uint8Array }) | undefined;
  readonly byName: Map<string, GrantEntry>;
  /** Grants by id (`Grant.number`). */
  readonly byNumber: Map<Revision, Grant>;
  /** Token grants by token digest. */
  readonly byDigest: Map<string, Grant>;
  /** Cache of the network grants, sorted by name. Reset to undefined when one changes. */
  networks: readonly Grant[] | undefined;
  /** A process-local counter of changes to the grants, for cache invalidation. */
  changes: number;
  /** The audit log of grant changes. */
  readonly auditLog: GrantChanges;
}

export const emptyGrants = (): Grants => ({
  access: undefined,
  byName: new Map(),
  byNumber: new Map(),
  byDigest: new Map(),
  networks: undefined,
  changes: 0,
  auditLog: emptyGrantChanges(),
});

interface GrantState {
  readonly grants: Grants;
  readonly tracker: RecordTracker;
}

/** Enables access control. */
export function enableAccessControl({ grants, tracker }: GrantState, sinceMs: number): void {
  if (grants.access !== undefined) return;
  const stored = storeAccess(sinceMs);
  grants.access = { stored, ...addRecord(tracker, ACCESS_CONTROL_ENABLED_KEY, stored) };
  grants.changes += 1;
}

/** Inserts a grant, replacing any with the same name. */
export function putGrant({ grants, tracker }: GrantState, grant: Grant): void {
  dropGrant({ grants, tracker }, grant.name);
  const stored = storeGrant(grant);
  indexGrant(grants, { grant, stored, ...addRecord(tracker, grantKey(grant.name), stored) });
}

/** Returns false if the grant does not exist. */
export function dropGrant({ grants, tracker }: GrantState, name: string): boolean {
  const entry = grants.byName.get(name);
  if (entry === undefined) return false;
  const { number, credential, rotation } = entry.grant;
  grants.byName.delete(name);
  grants.byNumber.delete(number);
  if (credential.kind === 'token') grants.byDigest.delete(credential.digest);
  for (const { digest } of rotation?.previous ?? []) grants.byDigest.delete(digest);
  if (credential.kind === 'network') grants.networks = undefined;
  grants.changes += 1;
  deleteRecord(tracker, grantKey(name), entry, entry.stored);
  return true;
}

function indexGrant(grants: Grants, entry: GrantEntry): void {
  const { grant } = entry;
  grants.byName.set(grant.name, entry);
  grants.byNumber.set(grant.number, grant);
  if (grant.credential.kind === 'token') grants.byDigest.set(grant.credential.digest, grant);
  for (const token of grant.rotation?.previous ?? [])
    grants.byDigest.set(token.digest, withPreviousToken(grant, token));
  if (grant.credential.kind === 'network') grants.networks = undefined;
  grants.changes += 1;
}

const sortByName = (grants: readonly Grant[]): readonly Grant[] =>
  grants.toSorted((one, other) => compareBytewise(one.name, other.name));

const allGrants = ({ byName }: Grants): readonly Grant[] =>
  [...byName.values()].map((one) => one.grant);

/** Reads `state.grants` on every call, because installing a snapshot replaces it. */
export const grantTable = (state: { readonly grants: Grants }): GrantTable => ({
  get enabled() {
    return state.grants.access !== undefined;
  },
  get version() {
    return state.grants.changes;
  },
  all: () => sortByName(allGrants(state.grants)),
  get networks() {
    const { grants } = state;
    grants.networks ??= sortByName(
      allGrants(grants).filter(({ credential }) => credential.kind === 'network'),
    );
    return grants.networks;
  },
  byName: (name) => state.grants.byName.get(name)?.grant,
  byDigest: (digest) => state.grants.byDigest.get(digest),
  byNumber: (number) => state.grants.byNumber.get(number),
  changes: (query) => findGrantChanges(state.grants.auditLog, query),
  get changesSinceMs() {
    return oldestChangeMs(state.grants.auditLog);
  },
  allow(number, permission, namespace, serviceName) {
    const { access, byNumber } = state.grants;
    if (access === undefined) return true;
    const grant = number === undefined ? undefined : byNumber.get(number);
    return grant !== undefined && allows(grant, permission, namespace, serviceName);
  },
});

/** Yields every access control record, for the scrubber. */
export function* grantRecords({ access, byName, auditLog }: Grants): Generator<{
  readonly key: string;
  readonly hash: RecordHash;
  readonly stored: Uint8Array;
}> {
  if (access !== undefined)
    yield { key: ACCESS_CONTROL_ENABLED_KEY, hash: access, stored: access.stored };
  for (const [name, entry] of byName) {
    yield { key: grantKey(name), hash: entry, stored: entry.stored };
  }
  // If an entry is evicted during the iteration, another one is skipped. The next scrub pass visits
  // it.
  for (const one of auditLog.entries) yield { key: one.key, hash: one, stored: one.stored };
}

/** Loads one record from a state store or snapshot. */
export function loadAccessRecord(
  { grants, tracker }: GrantState,
  key: string,
  name: string,
  value: Uint8Array,
): void {
  const stored = new Uint8Array(value);
  if (isGrantChange(key)) return loadStoredChange(grants.auditLog, tracker, key, stored);
  const hash = hashLoadedRecord(tracker, key, stored);
  if (key === ACCESS_CONTROL_ENABLED_KEY) {
    loadAccess(stored);
    grants.access = { stored, ...hash };
  } else indexGrant(grants, { grant: loadGrant(name, stored), stored, ...hash });
}
