// Tokens are replicated state, so `snapshot restore` and `recover` can bring back a revoked token
// or turn access control off. Both commands report what the new cluster will accept.
import { type Grant, isExpired } from '../../../core/registry/index.ts';
import type { AccessSummary } from '../../../core/storage/offline/access-summary.ts';

/** The text output lists at most this many grants. --json lists all of them. */
const MAX_LISTED = 50;

const validGrants = ({ grants }: AccessSummary, nowMs: number): readonly Grant[] =>
  grants.filter((grant) => !isExpired(grant, nowMs));

const formatRules = ({ rules }: Grant): readonly string[] =>
  rules.map(
    ({ permissions, namespace, service }) => `${permissions.join(',')}:${namespace}/${service}`,
  );

/** `since` names the point after which changes are lost, as in "the backup". */
export function accessReport(
  access: AccessSummary,
  since: string,
  nowMs: number,
): readonly string[] {
  if (!access.enabled) {
    return [
      'Access control is disabled: no token is needed, and every admitted client has all permissions.',
      'Nodes that require TLS admit only clients with a client certificate, and nodes with dns_require_grant refuse DNS queries.',
      `If access control was enabled after ${since}, start the node, run rollcall token bootstrap and create the tokens of services again. Admit callers and DNS networks once the instances are back.`,
    ];
  }
  const valid = validGrants(access, nowMs);
  const unlisted = valid.length - MAX_LISTED;
  return [
    `Access control is enabled. Valid tokens and other grants: ${valid.length}`,
    ...valid.slice(0, MAX_LISTED).map((grant) => {
      const created = new Date(grant.createdAtMs).toISOString();
      return `  ${grant.name} (${grant.credential.kind}, created ${created}): ${formatRules(grant).join(' ')}`;
    }),
    ...(unlisted > 0 ? [`  and ${unlisted} more: see rollcall token list`] : []),
    `A token that was revoked or changed after ${since} is valid as listed: revoke or change it again. Later tokens are invalid.`,
  ];
}

/** The `access_control` field of --json. */
export const accessJson = (access: AccessSummary, nowMs: number): object => ({
  enabled: access.enabled,
  valid_grants: validGrants(access, nowMs).map((grant) => ({
    name: grant.name,
    kind: grant.credential.kind,
    allow: formatRules(grant),
    created_at_ms: String(grant.createdAtMs),
    expires_at_ms: String(grant.expiresAtMs),
  })),
});
