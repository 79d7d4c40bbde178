// Formats the table of `token list`.
import type { Grant__Output } from '../../../shared/schema/gen/rollcall/v1/Grant.ts';
import { expiresSoon, utcMinute } from '../../../shared/model/access/grant-expiry.ts';
import { formatTable } from './table.ts';
import { durationText } from '../../../shared/text/time-text.ts';

export const timeText = (unixMs: string): string =>
  unixMs === '0' ? '-' : utcMinute(Number(unixMs));

function expiryNote(grant: Grant__Output, nowMs: number): string {
  const lifetime = {
    createdAtMs: Number(grant.created_at_ms),
    expiresAtMs: Number(grant.expires_at_ms),
  };
  if (lifetime.expiresAtMs !== 0 && lifetime.expiresAtMs <= nowMs) return ', expired';
  return expiresSoon(lifetime, nowMs) ? `, in ${durationText(lifetime.expiresAtMs - nowMs)}` : '';
}

function credentialText(
  { networks, proof, overlap_ends_at_ms: end }: Grant__Output,
  nowMs: number,
): string {
  if (networks.length > 0) return networks.join(',');
  return Number(end) > nowMs ? `token, overlap until ${timeText(end)}` : proof.toLowerCase();
}

export const grantTable = (grants: readonly Grant__Output[], nowMs: number): string =>
  formatTable(
    ['name', 'credential', 'permissions', 'created', 'created by', 'expires'],
    grants.map((grant) => [
      grant.name,
      credentialText(grant, nowMs),
      grant.allow.join(' '),
      timeText(grant.created_at_ms),
      grant.issuer ? `${grant.issuer} (issuer)` : grant.created_by || '-',
      timeText(grant.expires_at_ms) + expiryNote(grant, nowMs),
    ]),
  );
