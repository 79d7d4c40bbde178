// Applies the commands that create, change and revoke grants. Each command that changes a grant
// gets its own revision, with no instance changes. Authorization is in authorize.ts.
import { assert } from '../../lib/assert.ts';
import { nextRevision, type Revision } from '../../lib/ids.ts';
import type {
  ApplyResult,
  ChangeGrant,
  CommandBody,
  CommandHeader,
  MakeGrant,
  RevokeGrant,
} from '../command.ts';
import { GRANT_CHANGES_LEVEL, REPORTED_CHECKS_LEVEL } from '../command-level.ts';
import type { ApplyOutcome } from '../contract.ts';
import { apiViewOf, type Grant } from './grant.ts';
import { appendGrantChange } from './grant-changes.ts';
import { enableAccessControl, dropGrant, putGrant } from './grants.ts';
import type { RegistryState } from '../registry-state.ts';

export type AccessCommand = MakeGrant | ChangeGrant | RevokeGrant;

export const isAccessCommand = (body: CommandBody): body is AccessCommand =>
  body.kind === 'makeGrant' || body.kind === 'changeGrant' || body.kind === 'revokeGrant';

/** All nodes must apply the same limit, so changing it requires a new command level. */
const MAX_GRANTS = 10_000;

/**
 * Returns the result of a command that is rejected or changes nothing, or undefined if it would
 * write.
 */
function noopResult(
  state: RegistryState,
  body: AccessCommand,
  unixTimeMs: number,
): ApplyResult | undefined {
  const { revision, grants } = state;
  const existing = grants.byName.get(body.name)?.grant;
  switch (body.kind) {
    case 'makeGrant': {
      const isRetry = existing !== undefined && existing.requestId === body.requestId;
      if (isRetry && body.requestId !== '') return undefined;
      if (body.purpose === 'bootstrap' && grants.access !== undefined) {
        return { kind: 'notGranted', revision, why: 'alreadyBootstrapped' };
      }
      if (body.purpose !== 'create') return undefined;
      if (existing !== undefined && !isExpired(existing, unixTimeMs)) {
        return { kind: 'notGranted', revision, why: 'taken' };
      }
      if (isTokenInUse(state, body)) return { kind: 'notGranted', revision, why: 'taken' };
      const isFull = existing === undefined && grants.byName.size >= MAX_GRANTS;
      return isFull ? { kind: 'notGranted', revision, why: 'full' } : undefined;
    }
    case 'changeGrant':
      return existing === undefined ? { kind: 'notFound', revision } : undefined;
    case 'revokeGrant':
      return existing === undefined ? { kind: 'revoked', revision, existed: false } : undefined;
  }
}

/** An adopted secret is chosen by the client, so another grant may already have it. */
function isTokenInUse({ level, grants }: RegistryState, { name, credential }: MakeGrant): boolean {
  if (level < REPORTED_CHECKS_LEVEL || credential.kind !== 'token') return false;
  const owner = grants.byDigest.get(credential.digest);
  return owner !== undefined && owner.name !== name;
}

const isExpired = ({ expiresAtMs }: Grant, unixTimeMs: number): boolean =>
  expiresAtMs !== 0 && expiresAtMs <= unixTimeMs;

export function applyAccess(
  state: RegistryState,
  header: CommandHeader,
  body: AccessCommand,
): ApplyOutcome {
  const noop = noopResult(state, body, header.unixTimeMs);
  if (noop !== undefined) return { result: noop, group: undefined };
  const at = nextRevision(state.revision);
  const { name } = body;
  const before = state.grants.byName.get(name)?.grant;
  const result = write(state, header, body, at);
  if (state.level >= GRANT_CHANGES_LEVEL) {
    const { unixTimeMs: atMs, actor, from } = header;
    const after = state.grants.byName.get(name)?.grant;
    const change = { revision: at, name, atMs, actor, from, before, after };
    appendGrantChange(state.grants.auditLog, state.tracker, change);
  }
  state.revision = at;
  return { result, group: { revision: at, changes: [] } };
}

function write(
  state: RegistryState,
  { actor: createdBy, unixTimeMs: createdAtMs }: CommandHeader,
  body: AccessCommand,
  at: Revision,
): ApplyResult {
  const { name } = body;
  if (body.kind === 'revokeGrant') {
    return { kind: 'revoked', revision: at, existed: dropGrant(state, name) };
  }
  if (body.kind === 'makeGrant') {
    const { credential, rules, expiresAtMs, requestId } = body;
    const fields = { createdAtMs, expiresAtMs, createdBy, requestId };
    putGrant(state, { name, number: at, credential, rules, view: apiViewOf(rules), ...fields });
    if (body.purpose === 'bootstrap') enableAccessControl(state, createdAtMs);
  } else {
    const existing = state.grants.byName.get(name)?.grant;
    assert(existing !== undefined, 'the grant to change must exist');
    const { rules = existing.rules, expiresAtMs = existing.expiresAtMs } = body;
    putGrant(state, { ...existing, rules, view: apiViewOf(rules), expiresAtMs });
  }
  return { kind: 'granted', revision: at };
}
