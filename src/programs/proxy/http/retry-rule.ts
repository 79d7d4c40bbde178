// Decides whether a request that has been sent may be sent again.
import type { ServiceCaller } from '../../../client/index.ts';
import type { Message } from './parser.ts';
import type { RequestHead } from './request.ts';

/** A request with a larger body is not kept for retries. */
export const MAX_RETAINED_BYTES = 65_536;
const DEFAULT_ATTEMPTS = 3;

/**
 * `deliveries` includes repeats after the close of an idle connection, because the instance may have
 * received those requests too (RFC 9110, section 9.2.2).
 */
export function mayResend(
  request: Message,
  head: RequestHead,
  deliveries: number,
  { maxAttempts }: ServiceCaller,
): boolean {
  if (Math.max(1, deliveries) >= (maxAttempts || DEFAULT_ATTEMPTS)) return false;
  return head.isIdempotent && Math.max(head.contentLength, request.bodyBytes) <= MAX_RETAINED_BYTES;
}
