// The classes of work that share a time slice, in the order in which they run
// (docs/design/overload.md).

/** All but `share` apply to each queue of the class. */
export interface WorkClass {
  /** The guaranteed percentage of a slice. */
  readonly share: number;
  /** Per slice: requests, handshakes, watchers, or the cost of `Steps`. Default: only time. */
  readonly limit?: number;
  /** The steps in one turn of a key. Default: 1. */
  readonly turn?: number;
  /** The keys that take turns, which bounds the memory of partial results. Default: all. */
  readonly active?: number;
  /** Which of the other keys is next: the oldest (default), or the oldest and the newest in turn. */
  readonly order?: 'oldest' | 'alternating';
  /** When work is dropped whose client has given up, or soon will. Default: never. */
  readonly drop?: 'always' | 'ifOthersWait';
}

/** The cost budget of one slice (see `Steps`). Unlike time, it works on a simulated clock. */
export const SLICE_COST = 8192;

const requests = { turn: 16, drop: 'always' } as const;
const queries = { limit: SLICE_COST, order: 'alternating', drop: 'ifOthersWait' } as const;

export const WORK_CLASSES = {
  handshake: { share: 1, limit: 8 }, // TLS; `HandshakeQueue` starts the newest open connection
  urgent: { share: 4, limit: SLICE_COST, active: 8 }, // large heartbeats, leases, metrics
  check: { share: 2, ...queries, active: 1 }, // lookups of Consul check ids
  long_check: { share: 2, ...queries, active: 4 },
  job: { share: 2, limit: SLICE_COST, active: 8 }, // batches, history, background scans
  xds: { share: 4 },
  update: { share: 8 }, // after a change: DNS, blocking queries, follow-up commands
  message: { share: 4 }, // compressed gRPC messages, and backlogs of tiny ones
  probe: { share: 2, ...requests, limit: 128 },
  administration: { share: 2, ...requests, limit: 16 },
  scrape: { share: 1, ...requests, limit: 4 },
  request: { share: 5, ...requests, limit: 128 },
  read: { share: 5, ...queries, active: 1 },
  long_read: { share: 2, ...queries, active: 4 },
  watch: { share: 4, ...queries, active: 1 }, // reading the initial states of watches
  long_watch: { share: 2, ...queries, active: 4 },
  fan_out: { share: 50, limit: 256 }, // must be last; `FanOutQuota` may prolong it
} as const satisfies Record<string, WorkClass>;

export type ClassName = keyof typeof WORK_CLASSES;
