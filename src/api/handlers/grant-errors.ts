// The errors for grant commands that the state machine has rejected.
import { RegistryError } from '../../shared/model/protocol/registry-error.ts';
import {
  type ApplyResult,
  type GrantRejection,
  MAX_ISSUED_RULES,
  MAX_PREVIOUS_TOKENS,
} from '../../core/registry/index.ts';
import type { Principal } from '../auth/principal.ts';
import { toError } from './registrations.ts';

/** A limit is a failed precondition too: waiting frees no grants, so clients must not retry. */
const PRECONDITIONS: Readonly<Record<Exclude<GrantRejection, 'taken'>, string>> = {
  alreadyBootstrapped:
    'access control is already bootstrapped: if the admin token is lost, run rollcall token bootstrap --data-dir DIR on the host of a member',
  full: 'grants: 10000, limit 10000, including expired grants: revoke some',
  notIssuable:
    'an issued grant must use a token and cannot have delegate: have an administrator create the grant',
  exceedsIssuer:
    "allow: exceeds the permissions of the grant's issuer (rollcall token list): change the issuer first",
  outlivesIssuer:
    "expires: is later than the expiry of the grant's issuer (rollcall token list): use an earlier time, or have the issuer extended",
  issuerFull: `allow: the grants of one issuer are limited to ${MAX_ISSUED_RULES} rules, including expired grants: revoke some`,
  neededByIssued:
    'allow: lacks a permission of a grant that this one issued (rollcall token list): change or revoke that grant first',
  noToken: 'name: is a certificate or network grant, which has no token to rotate',
  tooManyTokens: `overlap: ${MAX_PREVIOUS_TOKENS} previous tokens are still valid, which is the limit: wait for one to expire, or use an overlap of 0`,
  tokenReused: 'secret: has already been used with this request_id: use a new one',
};

export function rejectionOf(result: ApplyResult, principal: Principal): Error {
  if (result.kind === 'notFound') return new RegistryError('notFound', 'no such grant');
  if (result.kind !== 'notGranted') return toError(result, principal);
  if (result.why !== 'taken')
    return new RegistryError('failedPrecondition', PRECONDITIONS[result.why]);
  const problem =
    'name: is used by another grant: change or revoke that grant, or choose another name';
  return new RegistryError('alreadyExists', problem, { field: 'name' });
}
