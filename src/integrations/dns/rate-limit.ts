// Response rate limiting (RRL) per client network for UDP, where source addresses can be spoofed.
import { isLoopback } from '../../shared/net/address/address-range.ts';
import { addressBytes } from './address-bytes.ts';

const RESPONSES_PER_SECOND = 1000;
/** Every second response over the limit is sent with TC set, so real clients retry over TCP. */
const SLIP = 2;
const SECOND_MS = 1000;
/** Prefix lengths in bytes: /24 and /56. */
const IPV4_BYTES = 3;
const IPV6_BYTES = 7;
/** The number of networks tracked per second. Any further networks share one counter. */
const MAX_NETWORKS = 100_000;

export type RateLimitAction = 'answer' | 'truncate' | 'drop';

export class ResponseRateLimiter {
  readonly #counts = new Map<string, number>();
  #windowEndMs = 0;

  actionFor(address: string, nowMs: number): RateLimitAction {
    if (isLocalClient(address)) return 'answer';
    if (nowMs >= this.#windowEndMs) {
      this.#counts.clear();
      this.#windowEndMs = nowMs + SECOND_MS;
    }
    const network = this.#counts.size < MAX_NETWORKS ? networkOf(address) : '';
    const count = (this.#counts.get(network) ?? 0) + 1;
    this.#counts.set(network, count);
    if (count <= RESPONSES_PER_SECOND) return 'answer';
    return count % SLIP === 0 ? 'truncate' : 'drop';
  }
}

const isLocalClient = (address: string): boolean =>
  address.startsWith('127.') || isLoopback(address);

/** The address may be IPv4-mapped, or an IPv6 address with a zone index. */
function networkOf(address: string): string {
  const [plain = ''] = address.replace(/^::ffff:(?=\d+\.)/i, '').split('%');
  const bytes = addressBytes(plain);
  return bytes?.toString('hex', 0, bytes.length === 4 ? IPV4_BYTES : IPV6_BYTES) ?? '';
}
