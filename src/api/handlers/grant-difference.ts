// A short, human-readable summary of a change to a grant.
import { utcMinute } from '../../shared/model/access/grant-expiry.ts';
import { type GrantChange, type GrantFields, overlapEndMs } from '../../core/registry/index.ts';
import { ruleText } from '../../shared/input/access-rules.ts';

const MAX_LENGTH = 500;

export function describeGrantChange({ before, after, issued, revoked }: GrantChange): string {
  const effect =
    after !== undefined && isSameGrant(before, after) ? 'changed the expiry of' : 'revoked';
  const cascade = issued === undefined ? '' : `; also ${effect} ${issued.join(', ')}`;
  const leak = revoked === undefined ? '' : `; leaked, so also revoked ${revoked.join(', ')}`;
  const summary = describeChanges(before, after) + leak + cascade;
  return summary.length > MAX_LENGTH ? `${summary.slice(0, MAX_LENGTH)}…` : summary;
}

/** A rotation can change the id, but a new grant has not been rotated. */
const isSameGrant = (before: GrantFields | undefined, after: GrantFields): boolean =>
  before?.number === after.number || after.rotation !== undefined;

function describeChanges(before: GrantFields | undefined, after: GrantFields | undefined): string {
  if (after === undefined) return before === undefined ? '' : `revoked, was ${rulesOf(before)}`;
  const until = after.expiresAtMs === 0 ? '' : ` ${expiryOf(after)}`;
  if (before === undefined || !isSameGrant(before, after)) {
    const verb = before === undefined ? 'created' : 'recreated';
    return `${verb}${authMethodText(after)}, allows ${rulesOf(after)}${until}`;
  }
  const all: string[] = [];
  const endMs = overlapEndMs(after);
  const overlap = endMs === 0 ? 'no overlap' : `overlap until ${utcMinute(endMs)}`;
  if (after.rotation?.atMs !== before.rotation?.atMs) all.push(`rotated, ${overlap}`);
  else if (endMs !== overlapEndMs(before)) all.push(overlap);
  if (rulesOf(after) !== rulesOf(before)) {
    all.push(`allows ${rulesOf(after)}, was ${rulesOf(before)}`);
  }
  if (after.expiresAtMs !== before.expiresAtMs)
    all.push(`${expiryOf(after)}, was ${expiryOf(before)}`);
  return all.length === 0 ? 'updated without changes' : all.join('; ');
}

const rulesOf = ({ rules }: GrantFields): string => rules.map(ruleText).join(' ');

const expiryOf = ({ expiresAtMs }: GrantFields): string =>
  expiresAtMs === 0 ? 'no expiry' : `until ${utcMinute(expiresAtMs)}`;

/** Tokens are the default and are not mentioned. */
function authMethodText({ credential }: GrantFields): string {
  if (credential.kind === 'token') return '';
  return credential.kind === 'certificate'
    ? ' for a certificate'
    : ` for ${credential.ranges.join(',')}`;
}
