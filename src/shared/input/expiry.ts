// Parses an expiry, given as a lifetime (90d) or a time (2027-06-30, tomorrow 18:00).
import { unquote } from '../text/unquote.ts';
import { utcMinute } from '../model/access/grant-expiry.ts';
import { parseDuration } from '../model/values/duration.ts';
import { dateProblem, parseTimestamp, unixTimeOf } from './timestamp.ts';

const DAY_MS = 86_400_000;

export interface Expiry {
  readonly expiresInMs: number;
  /** Unix time, or 0 if a duration was given. */
  readonly expiresAtMs: number;
}

/** On invalid input, returns the rest of an error message that begins with the quoted input. */
export function parseExpiry(raw: string, nowMs: number): Expiry | string {
  const ms = parseDuration(unquote(raw));
  if (ms !== undefined && ms > 0) return { expiresInMs: ms, expiresAtMs: 0 };
  const end = ms === undefined ? parseTimestamp(raw) : undefined;
  if (end === undefined) {
    return (
      dateProblem(raw) ?? 'is not a duration or date: use 90d, 12h or a date such as 2027-06-30'
    );
  }
  // A time of day such as 18:00 means its next occurrence.
  const endMs = unixTimeOf(end, nowMs) + (end.kind === 'timeOfDay' ? DAY_MS : 0);
  if (endMs > nowMs) return { expiresInMs: Math.ceil(endMs - nowMs), expiresAtMs: endMs };
  return `is in the past: ${utcMinute(endMs)} UTC`;
}
