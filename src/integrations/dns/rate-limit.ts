// Response rate limiting (RRL) per client network for UDP, where source addresses can be spoofed.
import { isLoopback } from '../../shared/net/address/address-range.ts';
import { addressBytes } from './address-bytes.ts';
import { EDNS_UDP_BYTES } from './reply.ts';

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
    const count = this.#add(address, 1, nowMs);
    if (count <= RESPONSES_PER_SECOND) return 'answer';
    return count % SLIP === 0 ? 'truncate' : 'drop';
  }

  /**
   * Whether an admitted query may get a response of this size. A large one counts as several, so
   * that it does not raise the bytes per second that an attacker can reflect.
   */
  allowsSize(address: string, sizeBytes: number, nowMs: number): boolean {
    const extra = Math.ceil(sizeBytes / EDNS_UDP_BYTES) - 1;
    return extra === 0 || this.#add(address, extra, nowMs) <= RESPONSES_PER_SECOND;
  }

  /** Returns the network's responses in this second. */
  #add(address: string, responses: number, nowMs: number): number {
    if (isLocalClient(address)) return 0;
    if (nowMs >= this.#windowEndMs) {
      this.#counts.clear();
      this.#windowEndMs = nowMs + SECOND_MS;
    }
    const network = this.#counts.size < MAX_NETWORKS ? networkOf(address) : '';
    const count = (this.#counts.get(network) ?? 0) + responses;
    this.#counts.set(network, count);
    return count;
  }
}

const isLocalClient = (address: string): boolean =>
  address.startsWith('127.') || isLoopback(address);

function networkOf(address: string): string {
  const bytes = addressBytes(address);
  return bytes?.toString('hex', 0, bytes.length === 4 ? IPV4_BYTES : IPV6_BYTES) ?? '';
}
