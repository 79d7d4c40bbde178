// Retried writes (guarantee G4). A write with a request_id is applied once, regardless of which
// client retries it or with which token. A result never reveals a change that the client may not
// see.
import { teamOf } from '../../../shared/scheduling/fair-limit.ts';
import {
  EARLIER_RESULT_LEVEL,
  SHARES_LEVEL,
  FINGERPRINT_KEY_LEVEL,
} from '../../../shared/model/levels/replay-levels.ts';
import type { Revision } from '../../../shared/lib/ids.ts';
import { canSee, type View } from '../model/view.ts';
import {
  deduplicationKey,
  fingerprintKey,
  type StoredDeduplicationEntry,
} from '../codec/record-codec.ts';
import type { ApplyResult, CommandBody, RegistryLimits } from '../model/command.ts';
import { effectiveGrant } from '../access/authorize.ts';
import { noopResult, specOf } from './command-table.ts';
import type { WriteIdentity } from '../catalog/contract.ts';
import { findResult, storeResult } from '../state/deduplication.ts';
import type { RegistryState } from '../state/registry-state.ts';

/**
 * Returns the first result for a retry, `requestIdReused` if the request differs, or undefined if
 * the deduplication table has no entry for it.
 */
export function deduplicatedResult(
  state: RegistryState,
  request: WriteIdentity,
  limits: RegistryLimits,
): ApplyResult | undefined {
  const { fingerprint, grant } = request;
  for (const key of candidateKeys(state, request)) {
    const first = findResult(state.dedup, limits, key, state.registryTimeMs);
    if (first === undefined) continue;
    const isSameGrant = first.grant === grant;
    const isSameBody = first.fingerprint === fingerprint;
    if (isSameBody && isSameGrant) return first.result;
    // Do not reapply a write just because the client has switched to another token.
    if (isSameBody && tookEffect(state, first.result))
      return resultForOtherGrant(state, request, first, limits);
    // Access control may have been enabled between two attempts of one client.
    const isEarlier = first.grant === undefined && state.level >= EARLIER_RESULT_LEVEL;
    const visible = isSameBody && isEarlier ? visibleResult(state, request, first) : undefined;
    if (visible !== undefined) return visible;
    if (isSameGrant) return { kind: 'requestIdReused', revision: state.revision };
  }
  return undefined;
}

function candidateKeys(
  { level, grants }: RegistryState,
  { body: { kind }, requestId, fingerprint, grant }: WriteIdentity,
): readonly string[] {
  const keys = [deduplicationKey(kind, undefined, requestId)];
  if (grant !== undefined) keys.push(deduplicationKey(kind, grant, requestId));
  // Without access control, request ids cannot collide between principals.
  const canCollide = level >= FINGERPRINT_KEY_LEVEL && grants.access !== undefined;
  return canCollide ? [...keys, fingerprintKey(kind, fingerprint, requestId)] : keys;
}

/**
 * Stores the first result of a write, whether applied or rejected. `serviceName` comes from
 * `targetService`.
 */
export function storeFirstResult(
  state: RegistryState,
  { body: { kind }, requestId, fingerprint, grant }: WriteIdentity,
  limits: RegistryLimits,
  { result, serviceName }: { result: ApplyResult; serviceName: string | undefined },
): void {
  const { dedup, tracker, registryTimeMs } = state;
  const client =
    state.level < SHARES_LEVEL || grant === undefined ? undefined : effectiveGrant(state, grant);
  const team = client && teamOf(client);
  const entry = { fingerprint, grant, team, result, registryTimeMs, serviceName };
  const put = (key: string): void => storeResult(dedup, tracker, limits, key, entry);
  const sharedKey = deduplicationKey(kind, undefined, requestId);
  if (findResult(dedup, limits, sharedKey, registryTimeMs) === undefined) return put(sharedKey);
  // Another principal used this request id for a different or rejected write.
  const hasFingerprintKeys = state.level >= FINGERPRINT_KEY_LEVEL;
  if (grant !== undefined || !hasFingerprintKeys) put(deduplicationKey(kind, grant, requestId));
  if (hasFingerprintKeys && tookEffect(state, result))
    put(fingerprintKey(kind, fingerprint, requestId));
}

/**
 * Returns the service of an existing instance that a write names only by id. It is needed later to
 * check whether a retrying principal may see the result.
 */
export function targetService(
  state: RegistryState,
  body: CommandBody,
  grant: Revision | undefined,
): string | undefined {
  if (grant === undefined || state.level < FINGERPRINT_KEY_LEVEL) return undefined;
  return specOf(body).targetService?.(state, body);
}

function tookEffect({ level }: RegistryState, result: ApplyResult): boolean {
  switch (result.kind) {
    case 'registered':
    case 'statusSet':
      return true;
    case 'definitionWritten':
      return result.version > 0;
    case 'deregistered':
      return result.existed;
    case 'granted':
      return level >= FINGERPRINT_KEY_LEVEL;
    case 'revoked':
      return level >= FINGERPRINT_KEY_LEVEL && result.existed;
    case 'expired':
    case 'updated':
    case 'taken':
    case 'notFound':
    case 'generationNotCurrent':
    case 'requestIdReused':
    case 'tooManyInstances':
    case 'notGranted':
    case 'definitionRejected':
    case 'wouldEmpty':
    case 'unknownCaller':
    case 'denied':
      return false;
  }
}

/**
 * The result for a retry under a different grant: the first result if that grant may see the
 * change. Otherwise the result that a new request would get, or `requestIdReused` if a new request
 * would write.
 */
function resultForOtherGrant(
  state: RegistryState,
  request: WriteIdentity,
  first: StoredDeduplicationEntry,
  limits: RegistryLimits,
): ApplyResult {
  if (state.level < FINGERPRINT_KEY_LEVEL || state.grants.access === undefined) return first.result;
  return (
    visibleResult(state, request, first) ??
    noopResult(state, request.body, request.grant, limits) ?? {
      kind: 'requestIdReused',
      revision: state.revision,
    }
  );
}

/** The first result, if the grant of the retry may see it. */
function visibleResult(
  state: RegistryState,
  { body, grant: number }: WriteIdentity,
  first: StoredDeduplicationEntry,
): ApplyResult | undefined {
  const grant = effectiveGrant(state, number);
  if (grant !== undefined && specOf(body).canSeeResult?.(grant, body, first.serviceName)) {
    return withoutHidden(first.result, grant.view);
  }
  return undefined;
}

/** Removes the replaced instances that are outside the view. */
function withoutHidden(result: ApplyResult, view: View | undefined): ApplyResult {
  if (result.kind !== 'registered' || result.replaced === undefined) return result;
  const { replaced, ...rest } = result;
  const reported = replaced.reported.filter((one) => canSee(view, one.namespace, one.serviceName));
  if (reported.length === replaced.reported.length) return result;
  return reported.length === 0 ? rest : { ...rest, replaced: { count: reported.length, reported } };
}
