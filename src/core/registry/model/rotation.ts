// Token rotation (docs/design/security.md): a grant gets a new token, and its previous ones stay
// valid for an overlap.
import type { Revision } from '../../../shared/lib/ids.ts';
import type { TokenChange } from './grant-command.ts';
import { earlierExpiry, type Grant, isExpired, type PreviousToken } from './grant.ts';

/** All nodes must apply the same limit, so changing it requires a new command level. */
export const MAX_PREVIOUS_TOKENS = 8;

/** `at` is the revision of the change. A grant without a token stays as it is. */
export function rotated(
  grant: Grant,
  { digest, overlapMs }: TokenChange,
  unixMs: number,
  at: Revision,
): Grant {
  const { credential, rotation } = grant;
  if (credential.kind !== 'token') return grant;
  const endMs = unixMs + overlapMs;
  const stillValid = (tokens: readonly PreviousToken[]): readonly PreviousToken[] =>
    overlapMs === 0 || isExpired(grant, unixMs)
      ? []
      : tokens.filter((one) => !isExpired(one, unixMs));
  if (digest === '') {
    if (rotation === undefined) return grant;
    const previous = stillValid(rotation.previous).map((one) => ({ ...one, expiresAtMs: endMs }));
    return { ...grant, rotation: { ...rotation, previous } };
  }
  const replaced = { digest: credential.digest, expiresAtMs: grant.expiresAtMs };
  const previous = stillValid([...(rotation?.previous ?? []), replaced]).map((one) => ({
    ...one,
    expiresAtMs: earlierExpiry(one.expiresAtMs, endMs),
  }));
  return {
    ...grant,
    // Commands carry this id. A new one also stops a leaked token's writes through a lagging node.
    number: overlapMs === 0 ? at : grant.number,
    credential: { kind: 'token', digest },
    rotation: { atMs: unixMs, previous },
  };
}

/** The grant for the holder of a previous token, to whom the end of the overlap is its expiry. */
export const withPreviousToken = (grant: Grant, { digest, expiresAtMs }: PreviousToken): Grant => ({
  ...grant,
  credential: { kind: 'token', digest },
  expiresAtMs: earlierExpiry(grant.expiresAtMs, expiresAtMs),
});

/** Whether the grant is a result of `withPreviousToken`. */
export const usesPreviousToken = ({ credential, rotation }: Grant): boolean =>
  credential.kind === 'token' &&
  rotation?.previous.some(({ digest }) => digest === credential.digest) === true;

/** When the last previous token expires (Unix); 0 if there is none. */
export const overlapEndMs = ({ rotation }: Pick<Grant, 'rotation'>): number =>
  Math.max(0, ...(rotation?.previous ?? []).map(({ expiresAtMs }) => expiresAtMs));
