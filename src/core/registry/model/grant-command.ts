// The bodies of the commands for grants, and the reasons for which they are rejected.
import type { Rule } from './access-rule.ts';
import type { Credential } from './grant.ts';

export interface Audited {
  /** The client sent a previous token of its grant. Since level 21. */
  readonly byPreviousToken?: boolean;
}

/** Creates a grant for clients that present `credential`. Since level 6. */
export interface MakeGrant extends Audited {
  readonly kind: 'makeGrant';
  readonly name: string;
  readonly credential: Credential;
  /** At least one. */
  readonly rules: readonly Rule[];
  /** Expiry time (Unix); 0 means never. */
  readonly expiresAtMs: number;
  /**
   * If this is not '' and the grant of this name was created with the same request id, the command
   * is a retry and replaces the grant's credential. The API now always passes '', and relies on
   * `CommandHeader.requestId` instead.
   */
  readonly requestId: string;
  /**
   * `create` creates an ordinary grant. `bootstrap` creates the first grant and enables access
   * control; it is rejected if access control is already enabled. `rebootstrap` replaces the grant
   * of this name, to recover from a lost admin token.
   */
  readonly purpose: 'create' | 'bootstrap' | 'rebootstrap';
}

/** Since level 6. */
export interface ChangeGrant extends Audited {
  readonly kind: 'changeGrant';
  readonly name: string;
  /** Undefined means unchanged. */
  readonly rules: readonly Rule[] | undefined;
  /** Undefined means unchanged. */
  readonly expiresAtMs: number | undefined;
  /** Since level 20. */
  readonly token?: TokenChange;
}

export interface TokenChange {
  /** The digest of the new token. '' keeps the current one, and changes only the overlap. */
  readonly digest: string;
  /** How long from now the previous tokens stay valid. */
  readonly overlapMs: number;
  /** Also revokes the grants derived from this one since this time (Unix). Since level 21. */
  readonly leakedSinceMs?: number;
}

/** Since level 6. */
export interface RevokeGrant extends Audited {
  readonly kind: 'revokeGrant';
  readonly name: string;
}

/** api/handlers/grant-errors.ts explains each. Those after `full` require level 20. */
export type GrantRejection =
  | 'alreadyBootstrapped'
  | 'taken'
  | 'full'
  | 'notIssuable'
  | 'exceedsIssuer'
  | 'outlivesIssuer'
  | 'issuerFull'
  | 'neededByIssued'
  | 'noToken'
  | 'tooManyTokens'
  | 'tokenReused';
