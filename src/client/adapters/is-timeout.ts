/**
 * Distinguishes timeouts, which count against an instance, from cancellations, which do not.
 * `reason` is the request's abort reason or error.
 */
export const isTimeout = (reason: unknown): boolean =>
  reason instanceof Error && (reason.name === 'TimeoutError' || isTimeout(reason.cause));
