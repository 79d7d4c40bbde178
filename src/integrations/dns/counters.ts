// Query counters by QTYPE and RCODE, in shared memory that the DNS thread writes and the main
// thread reads.
import type { IntegrationMetrics } from '../../api/handlers/integration-metrics.ts';
import { RCODE, RR_TYPE } from './wire.ts';

const TYPES = ['A', 'AAAA', 'SRV', 'PTR', 'SOA', 'ANY', 'other'] as const;
const TYPE_OFFSETS: ReadonlyMap<number, number> = new Map([
  [RR_TYPE.a, 0],
  [RR_TYPE.aaaa, 1],
  [RR_TYPE.srv, 2],
  [RR_TYPE.ptr, 3],
  [RR_TYPE.soa, 4],
  [RR_TYPE.any, 5],
]);
const OTHER_TYPE_OFFSET = 6;
const RCODES: readonly (readonly [code: number, name: string])[] = [
  [RCODE.noError, 'NOERROR'],
  [RCODE.formatError, 'FORMERR'],
  [RCODE.serverFailure, 'SERVFAIL'],
  [RCODE.nameError, 'NXDOMAIN'],
  [RCODE.notImplemented, 'NOTIMP'],
  [RCODE.refused, 'REFUSED'],
  [RCODE.badVersion, 'BADVERS'],
];
const RCODE_OFFSETS = Array.from({ length: RCODE.badVersion + 1 }, (_, code) =>
  Math.max(
    0,
    RCODES.findIndex(([known]) => known === code),
  ),
);
const QUERY_COUNTERS = TYPES.length * RCODES.length;
const TRUNCATED = QUERY_COUNTERS;
const LIMITED = QUERY_COUNTERS + 1;

interface DnsCounts {
  readonly queries: readonly (readonly [type: string, code: string, count: number])[];
  /** Truncated responses. */
  readonly truncated: number;
  /** Rate-limited queries. */
  readonly limited: number;
}

export class DnsCounters {
  readonly #counts: Float64Array;

  /** Pass `memory` to share the counters of another thread. */
  constructor(
    memory = new SharedArrayBuffer((QUERY_COUNTERS + 2) * Float64Array.BYTES_PER_ELEMENT),
  ) {
    this.#counts = new Float64Array(memory);
  }

  get memory(): SharedArrayBuffer {
    return this.#counts.buffer as SharedArrayBuffer;
  }

  countResponse(type: number, code: number): void {
    this.#add(
      (TYPE_OFFSETS.get(type) ?? OTHER_TYPE_OFFSET) * RCODES.length + (RCODE_OFFSETS[code] ?? 0),
    );
  }

  countTruncated(): void {
    this.#add(TRUNCATED);
  }

  /** Counts a query that the rate limit dropped or truncated. */
  countLimited(): void {
    this.#add(LIMITED);
  }

  read(): DnsCounts {
    const at = (index: number): number => this.#counts[index] ?? 0;
    return {
      queries: TYPES.flatMap((type, row) =>
        RCODES.map(([, code], column) => [type, code, at(row * RCODES.length + column)] as const),
      ),
      truncated: at(TRUNCATED),
      limited: at(LIMITED),
    };
  }

  #add(index: number): void {
    this.#counts[index] = (this.#counts[index] ?? 0) + 1;
  }
}

/** `dns` is undefined if DNS is disabled. */
export const dnsMetrics = (dns: DnsCounters | undefined): IntegrationMetrics => ({
  counters: [
    [
      'dns_questions_total',
      'DNS queries, by query type and response code',
      () => (dns?.read().queries ?? []).map(([type, code, count]) => [{ type, code }, count]),
      ['type', 'code'],
    ],
    ['dns_truncated_total', 'Truncated DNS responses', () => dns?.read().truncated ?? 0],
    [
      'dns_limited_total',
      'DNS queries over UDP that exceeded the per-network rate limit and were dropped or truncated',
      () => dns?.read().limited ?? 0,
    ],
  ],
});
