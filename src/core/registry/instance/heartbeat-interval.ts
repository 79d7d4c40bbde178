// The heartbeat interval that registration responses recommend to the client.

/** Used if no instance has a TTL. */
const DEFAULT_INTERVAL_MS = 10_000;

/**
 * A third of the smallest TTL in milliseconds, which tolerates one lost heartbeat: after two, the
 * next is sent only at the deadline. Pass Infinity if there is no TTL.
 */
export const heartbeatInterval = (smallestTtlMs: number): number =>
  smallestTtlMs === Number.POSITIVE_INFINITY ? DEFAULT_INTERVAL_MS : Math.floor(smallestTtlMs / 3);

/** The interval for instances registered together. A TTL of 0 means none. */
export const sharedInterval = (ttlsMs: readonly number[]): number =>
  heartbeatInterval(Math.min(...ttlsMs.filter((ttlMs) => ttlMs > 0)));
