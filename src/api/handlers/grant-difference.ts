// A short, human-readable summary of a change to a grant.
import { utcMinute } from '../../shared/model/grant-expiry.ts';
import type { GrantChange, GrantFields } from '../../core/registry/index.ts';
import { ruleText } from '../../shared/input/access-rules.ts';

const MAX_LENGTH = 500;

export function describeGrantChange({ before, after }: GrantChange): string {
  const summary = describeChanges(before, after);
  return summary.length > MAX_LENGTH ? `${summary.slice(0, MAX_LENGTH)}…` : summary;
}

function describeChanges(before: GrantFields | undefined, after: GrantFields | undefined): string {
  if (after === undefined) return before === undefined ? '' : `revoked, was ${rulesOf(before)}`;
  const until = after.expiresAtMs === 0 ? '' : ` ${expiryOf(after)}`;
  if (before?.number !== after.number) {
    const verb = before === undefined ? 'created' : 'recreated';
    return `${verb}${authMethodText(after)}, allows ${rulesOf(after)}${until}`;
  }
  const all: string[] = [];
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
