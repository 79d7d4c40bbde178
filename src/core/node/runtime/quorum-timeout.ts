// The timeout for requests that need a quorum. It is long enough that no request is abandoned while
// a response can still arrive.

/** registry.proto promises a no-quorum error within this time. */
const QUORUM_MS = 2000;

/**
 * Two round trips cover the request to the leader, its quorum round and the response. Two more
 * cover waiting for an earlier request to finish. A round trip cannot exceed the election timeout,
 * or elections would fail.
 */
const ROUND_TRIPS = 4;

/** Derives the quorum timeout from the election timeout. Both are in milliseconds. */
export function quorumTimeoutMs(electionMs: number): number {
  return Math.max(QUORUM_MS, ROUND_TRIPS * electionMs);
}
