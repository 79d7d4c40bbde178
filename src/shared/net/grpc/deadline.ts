// Call deadlines: the grpc-timeout header, and timeouts for unread responses.

const UNIT_MS: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1000,
  m: 1,
  u: 0.001,
  n: 0.000001,
};

/** Parses a grpc-timeout header into milliseconds. Returns NaN if it is invalid. */
export function timeoutMs(header: string): number {
  const [, digits, unit] = /^([0-9]{1,8})\s*([HMSmun])$/.exec(header) ?? [];
  return Number(digits) * (UNIT_MS[unit ?? ''] ?? Number.NaN);
}

/** The longest delay of a timer. A longer timeout counts as no deadline. */
export const MAX_TIMEOUT_MS = 2 ** 31 - 1;
/** How long an unread response is kept after the call's deadline. */
export const UNREAD_GRACE_MS = 5000;
/**
 * How long an unread response is kept if the call has no deadline, counted from the client's last
 * progress.
 */
export const UNREAD_RESPONSE_TIMEOUT_MS = 60_000;
