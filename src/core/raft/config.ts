// Configuration of the Raft core. Durations are in ticks.
import { assert } from '../../shared/lib/assert.ts';
import type { NodeId } from '../../shared/lib/ids.ts';
import type { Membership } from './types.ts';

export interface RaftConfig {
  readonly id: NodeId;
  /**
   * Decodes the payload of a `bootstrap` or `membership` entry. Pure. Throws on an invalid payload,
   * which is never appended.
   */
  readonly decodeMembership: (payload: Uint8Array) => Membership;
  /** Heartbeat interval. Default 5 (50 ms at 10 ms per tick). */
  readonly heartbeatTicks: number;
  /** Election timeout is drawn from [n, 2n) ticks; at least 3 heartbeats. Default 30 (300 ms). */
  readonly electionTicks: number;
  /**
   * The cluster counts as idle once the leader has seen only heartbeat traffic for this long, with
   * every heartbeat answered promptly. Default 300 (3 s).
   */
  readonly minIdleTicks: number;
  /**
   * Heartbeat interval of an idle cluster (quiescence). Followers delay their election timeout by
   * the same amount. Default 50 (500 ms); 0 disables quiescence.
   */
  readonly quiesceTicks: number;
  /** Maximum payload bytes per AppendEntries; a larger entry is sent alone. Default 1 MiB. */
  readonly maxAppendBytes: number;
  /** Limits on in-flight AppendEntries per peer: messages (default 256), bytes (default 8 MiB). */
  readonly maxInflightMessages: number;
  readonly maxInflightBytes: number;
  /** Limit on uncommitted bytes; further proposals are rejected as overloaded. Default 32 MiB. */
  readonly maxUncommittedBytes: number;
  /** Limit on pending reads; further reads are rejected as overloaded. Default 100 000. */
  readonly maxPendingReads: number;
  /**
   * Timeout of a forwarded read, equal to the longest time that the caller waits for a read.
   * Default 200 (2 s).
   */
  readonly readTimeoutTicks: number;
  /**
   * Bytes of applied, durable entries cached for lagging peers. Older entries are read from
   * disk. The cache is emptied during quiescence. Default 8 MiB.
   */
  readonly maxCachedBytes: number;
  /** A learner can be promoted once it lags by at most this many entries. Default 1024. */
  readonly maxPromotionLag: number;
  /**
   * Disk stall timeout (`disk-stall.ts`). A leader with a write pending this long steps down if
   * its peers are much faster, and does not campaign until its disk catches up. Does not apply to a
   * sole voter. Default 100 (1 s).
   */
  readonly diskStallTicks: number;
  /**
   * PRNG seed. Must differ per node and per start, so that election timeouts differ between nodes
   * and a restarted node does not reuse the ids (`context`) of its ReadIndex requests.
   */
  readonly seed: number;
}

export const raftDefaults = {
  heartbeatTicks: 5,
  electionTicks: 30,
  minIdleTicks: 300,
  quiesceTicks: 50,
  maxAppendBytes: 1 << 20,
  maxInflightMessages: 256,
  maxInflightBytes: 8 << 20,
  maxUncommittedBytes: 32 << 20,
  maxPendingReads: 100_000,
  readTimeoutTicks: 200,
  maxCachedBytes: 8 << 20,
  maxPromotionLag: 1024,
  diskStallTicks: 100,
} as const;

/** Throws InvariantError on inconsistent values. User input is validated earlier. */
export function validateRaftConfig(config: RaftConfig): RaftConfig {
  assert(config.heartbeatTicks >= 1, 'a heartbeat takes at least one tick');
  assert(config.electionTicks >= 3 * config.heartbeatTicks, 'election timeout >= 3 heartbeats');
  assert(
    Number.isSafeInteger(config.quiesceTicks) && config.quiesceTicks >= 0,
    'quiesceTicks must be a non-negative integer',
  );
  for (const limit of [
    config.minIdleTicks,
    config.maxAppendBytes,
    config.maxInflightMessages,
    config.maxInflightBytes,
    config.maxUncommittedBytes,
    config.maxPendingReads,
    config.readTimeoutTicks,
    config.maxCachedBytes,
    config.maxPromotionLag,
    config.diskStallTicks,
  ]) {
    assert(Number.isSafeInteger(limit) && limit > 0, 'every limit is a positive integer');
  }
  return config;
}
