// Finds the grants through which a leaked token may have passed on access
// (docs/design/security.md). Each grant records its own authors, because the token's holder can
// flush its entries from the audit log.
import { SetMap } from '../../../shared/lib/set-map.ts';
import { compareBytewise } from '../instance/byte-order.ts';
import { type Author, earlierExpiry, type Grant, isOperator } from '../model/grant.ts';
import { removedRules } from '../model/narrowing.ts';

/** All nodes must apply the same limit, so changing it requires a new command level. */
const MAX_AUTHORS = 8;
/** No grant can have this name. */
const UNKNOWN = '*';

function authorsOf({ authors, createdBy, createdAtMs, rotation }: Grant): readonly Author[] {
  if (authors !== undefined) return authors;
  const creator = { name: createdBy, atMs: createdAtMs };
  return rotation === undefined ? [creator] : [creator, { name: UNKNOWN, atMs: rotation.atMs }];
}

/** Whether a change creates a token, adds a permission, or extends a lifetime or an overlap. */
function addsAccess(before: Grant, after: Grant): boolean {
  const overlaps = new Map(before.rotation?.previous.map((one) => [one.digest, one.expiresAtMs]));
  return (
    after.credential !== before.credential ||
    earlierExpiry(before.expiresAtMs, after.expiresAtMs) !== after.expiresAtMs ||
    removedRules(after.rules, before.rules).length > 0 ||
    (after.rotation?.previous ?? []).some(
      (one) => one.expiresAtMs > (overlaps.get(one.digest) ?? 0),
    )
  );
}

/** Records the author of a change that adds access. Beyond the limit, the oldest become unknown. */
export function withAuthor(before: Grant, after: Grant, author: Author): Grant {
  if (!addsAccess(before, after)) return after;
  const authors = [...authorsOf(before).filter(({ name }) => name !== author.name), author];
  if (authors.length > MAX_AUTHORS) {
    const oldest = authors.splice(0, 2);
    authors.unshift({ name: UNKNOWN, atMs: Math.max(...oldest.map(({ atMs }) => atMs)) });
  }
  return { ...after, authors };
}

/**
 * The sorted names of the grants to which `leaked` has added access since `sinceMs`, directly or
 * through other grants, and of those that they issued.
 */
export function derivedGrants(
  grants: readonly Grant[],
  leaked: Grant,
  sinceMs: number,
): readonly string[] {
  // An issued grant manages no others, even if it has the name of a former administrator.
  if (leaked.issuer !== undefined) return [];
  const isAdmin = isOperator(leaked);
  const createdAtMs = new Map(grants.map((grant) => [grant.name, grant.createdAtMs]));
  const derived = new SetMap<string, string>();
  for (const grant of grants) {
    const { issuer } = grant;
    if (issuer !== undefined && issuer !== leaked.name) derived.add(issuer, grant.name);
    for (const { name, atMs } of authorsOf(grant)) {
      // A grant without an author was created on a node's host.
      if (atMs < sinceMs || name === '') continue;
      // An author that no longer exists may have come from the leaked token.
      const isUnknown = (createdAtMs.get(name) ?? Infinity) > atMs;
      const isSuspect = isUnknown && (isAdmin || issuer === leaked.name);
      if (isSuspect || name === leaked.name) derived.add(leaked.name, grant.name);
      else if (!isUnknown) derived.add(name, grant.name);
    }
  }
  const found = new Set([leaked.name]);
  for (const name of found) for (const next of derived.get(name)) found.add(next);
  return [...found].slice(1).toSorted(compareBytewise);
}
