// Formats the table of `token list`.
import type { Grant__Output } from '../../../shared/schema/gen/rollcall/v1/Grant.ts';
import { expiresSoon, utcMinute } from '../../../shared/model/grant-expiry.ts';
import { formatTable } from './table.ts';
import { durationText } from '../../../shared/lib/time-text.ts';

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

export const grantTable = (grants: readonly Grant__Output[], nowMs: number): string =>
  formatTable(
    ['name', 'credential', 'permissions', 'created', 'created by', 'expires'],
    grants.map((grant) => [
      grant.name,
      grant.networks.length > 0 ? grant.networks.join(',') : grant.proof.toLowerCase(),
      grant.allow.join(' '),
      timeText(grant.created_at_ms),
      grant.created_by === '' ? '-' : grant.created_by,
      timeText(grant.expires_at_ms) + expiryNote(grant, nowMs),
    ]),
  );
