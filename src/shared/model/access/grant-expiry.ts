// Decides when to warn that a grant, token or certificate is about to expire. Shared by nodes,
// operator tools and clients.
import { durationText } from '../../text/time-text.ts';

/** The validity period of a grant or certificate, in Unix ms. An `expiresAtMs` of 0 means never. */
export interface Validity {
  readonly createdAtMs: number;
  readonly expiresAtMs: number;
}

const DAY_MS = 86_400_000;
const MAX_WARNING_MS = 14 * DAY_MS;
/**
 * The final fraction of the lifetime in which to warn. Short-lived tokens that are rotated
 * regularly are replaced before that period and cause no warning.
 */
const WARNING_FRACTION = 0.2;

/** The Unix time at which warnings start, or Infinity if the grant never expires. */
export const warnAtMs = ({ createdAtMs, expiresAtMs }: Validity): number =>
  expiresAtMs === 0
    ? Infinity
    : expiresAtMs - Math.min(MAX_WARNING_MS, (expiresAtMs - createdAtMs) * WARNING_FRACTION);

/** Returns false once the grant has expired. */
export const expiresSoon = (validity: Validity, nowMs: number): boolean =>
  nowMs >= warnAtMs(validity) && nowMs < validity.expiresAtMs;

/** "expires in 6 days (2026-12-30 10:00 UTC)". */
export const expiryText = ({ expiresAtMs }: Validity, nowMs: number): string =>
  `expires in ${durationText(expiresAtMs - nowMs)} (${utcMinute(expiresAtMs)} UTC)`;

/** Formats a time in UTC, as in "2026-12-30 10:00". */
export const utcMinute = (unixMs: number): string =>
  new Date(unixMs).toISOString().slice(0, 16).replace('T', ' ');
