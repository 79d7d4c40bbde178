// Delegation (docs/design/security.md): a grant with `delegate` issues token grants. An issued
// grant never has a permission that its issuer lacks, never outlives it, and cannot delegate.
import { compareBytewise } from '../instance/byte-order.ts';
import type { ApplyResult } from '../model/command.ts';
import type { GrantRejection } from '../model/grant-command.ts';
import type { RegistryState } from '../state/registry-state.ts';
import { isDelegateRule, type Rule } from '../model/access-rule.ts';
import { deniedResult } from './authorize.ts';
import { allowsAllOf, earlierExpiry, type Grant, isOperator } from '../model/grant.ts';
import { dropGrant, putGrant } from '../state/grants.ts';
import { removedRules } from '../model/narrowing.ts';

/**
 * The rules in all grants of one issuer, which bound the work of changing it. All nodes must apply
 * the same limit, so changing it requires a new command level.
 */
export const MAX_ISSUED_RULES = 2000;

/** Whether `grant` may list, change, rotate and revoke `target`. Undefined means an unused name. */
export const manages = (grant: Grant, target: Grant | undefined): boolean =>
  isOperator(grant) ||
  ((target === undefined || target.issuer === grant.name) && grant.rules.some(isDelegateRule));

/** Denies unless `grant` may give these rules to `target`. */
export function denyRules(
  state: RegistryState,
  grant: Grant,
  target: Grant | undefined,
  rules: readonly Rule[],
): ApplyResult | undefined {
  if (isOperator(grant)) return undefined;
  if (!manages(grant, target)) return deniedResult(state, 'operate', '*');
  for (const rule of rules) {
    const missing = allowsAllOf(grant, 'delegate', rule)
      ? removedRules([rule], grant.rules)[0]?.permissions[0]
      : 'delegate';
    if (missing !== undefined)
      return deniedResult(state, missing, `${rule.namespace}/${rule.service}`);
  }
  return undefined;
}

/** Sorted by name, because the order of the table differs between nodes. */
const issuedBy = ({ grants }: RegistryState, name: string): readonly Grant[] =>
  [...grants.byNumber.values()]
    .filter(({ issuer }) => issuer === name)
    .toSorted((one, other) => compareBytewise(one.name, other.name));

/** Why the grant cannot be stored, if it has an issuer. */
export function whyNotIssued(state: RegistryState, grant: Grant): GrantRejection | undefined {
  const issuer =
    grant.issuer === undefined ? undefined : state.grants.byName.get(grant.issuer)?.grant;
  if (issuer === undefined) return undefined;
  const { name, credential, rules, expiresAtMs } = grant;
  if (credential.kind !== 'token' || rules.some(isDelegateRule)) return 'notIssuable';
  if (removedRules(rules, issuer.rules).length > 0) return 'exceedsIssuer';
  if (earlierExpiry(expiresAtMs, issuer.expiresAtMs) !== expiresAtMs) return 'outlivesIssuer';
  const others = issuedBy(state, issuer.name).filter((one) => one.name !== name);
  const count = others.reduce((sum, one) => sum + one.rules.length, rules.length);
  return count > MAX_ISSUED_RULES ? 'issuerFull' : undefined;
}

/** Whether the grant has every permission of those that it issued. */
export const coversIssued = (state: RegistryState, { name, rules }: Grant): boolean =>
  issuedBy(state, name).every((one) => removedRules(one.rules, rules).length === 0);

/** Returns the names of the revoked grants. */
export function revokeIssued(state: RegistryState, issuer: string): readonly string[] {
  const names = issuedBy(state, issuer).map(({ name }) => name);
  for (const name of names) dropGrant(state, name);
  return names;
}

/**
 * Gives the issuer's new expiry to the grants that had its old one, or would outlive it. Returns
 * their names.
 */
export function followExpiry(
  state: RegistryState,
  before: Grant,
  expiresAtMs: number,
): readonly string[] {
  if (expiresAtMs === before.expiresAtMs) return [];
  const following = issuedBy(state, before.name).filter(
    ({ expiresAtMs: own }) => own === before.expiresAtMs || earlierExpiry(own, expiresAtMs) !== own,
  );
  for (const grant of following) putGrant(state, { ...grant, expiresAtMs });
  return following.map(({ name }) => name);
}
