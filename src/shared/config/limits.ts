// All client-visible limits. This table defines the `--limit-…` flags, the file keys under
// `limits:` and the ROLLCALL_LIMIT_… variables, whose names are derived from the camelCase keys.
import { HOUR, KIB, type LimitSpec, MIB, SECOND } from '../model/protocol/limit-spec.ts';
import { MAX_FAILURE_BODY_BYTES } from '../model/instance/defaults.ts';
import { recordLimitSpecs } from '../model/instance/record-limits.ts';

export const limitSpecs = {
  ...recordLimitSpecs,
  failureBodyBytes: {
    default: MAX_FAILURE_BODY_BYTES,
    min: 0,
    max: MAX_FAILURE_BODY_BYTES,
    unit: 'bytes',
    help: 'maximum part of a failing response that a check keeps; 0 keeps none',
  },
  drainMinMs: {
    default: 1 * SECOND,
    min: 100,
    max: 60 * SECOND,
    unit: 'milliseconds',
    help: 'minimum drain timeout; watchers need time to receive a change and react',
  },
  drainMaxMs: {
    default: 300 * SECOND,
    min: 15 * SECOND,
    max: 1 * HOUR,
    unit: 'milliseconds',
    help: 'maximum drain timeout; a drain keeps a call open on the node',
  },
  batchInstances: {
    default: 1000,
    min: 1,
    max: 1000,
    unit: 'count',
    help: 'maximum instances per RegisterBatch, which is one log entry',
  },
  batchBytes: {
    default: 1 * MIB,
    min: 64 * KIB,
    max: 1 * MIB,
    unit: 'bytes',
    help: 'maximum total encoded size of the instances in a RegisterBatch',
  },
  beats: {
    default: 10_000,
    min: 1,
    max: 10_000,
    unit: 'count',
    help: 'maximum heartbeats per Heartbeat message',
  },
  heartbeatStreamPending: {
    default: 256,
    min: 1,
    max: 1000,
    unit: 'count',
    help: 'maximum in-flight messages per HeartbeatStream; at this limit, or at 512 KiB in total, the node stops reading until one completes',
  },
  selectorServices: {
    default: 64,
    min: 1,
    max: 64,
    unit: 'count',
    help: 'maximum services per selector',
  },
  selectorTags: {
    default: 64,
    min: 1,
    max: 64,
    unit: 'count',
    help: 'maximum tags per selector',
  },
  selectorMetadata: {
    default: 64,
    min: 1,
    max: 64,
    unit: 'count',
    help: 'maximum metadata pairs per selector',
  },
  maxDefinitionMembers: {
    default: 250_000,
    min: 100,
    max: 5_000_000,
    unit: 'count',
    help: 'maximum copies that service definitions make, each counted once per KiB of its size; it is exceeded where necessary to give every namespace and service an equal share',
  },
  messageInBytes: {
    default: 4 * MIB,
    min: 2 * MIB,
    max: 16 * MIB,
    unit: 'bytes',
    help: 'maximum size of a gRPC message from a client; a larger one fails with RESOURCE_EXHAUSTED',
  },
  messageOutBytes: {
    default: 3 * MIB,
    min: 128 * KIB,
    max: 3 * MIB,
    unit: 'bytes',
    help: 'maximum size of a gRPC message to a client (clients accept 4 MiB by default); list pages and watch messages are split to fit',
  },
  pageSize: {
    default: 1000,
    min: 1,
    max: 1000,
    unit: 'count',
    help: 'maximum page_size of a list request, also used when page_size is 0',
  },
  listCacheBytes: {
    default: 32 * MIB,
    min: 0,
    max: 1024 * MIB,
    unit: 'bytes',
    help: 'size of the LRU cache of encoded ListInstances and ListServices responses',
  },
  metricsServices: {
    default: 1000,
    min: 0,
    max: 20_000,
    unit: 'count',
    help: 'maximum services with instance counts in /metrics, four series each; services without a healthy instance come first, and 0 disables the counts',
  },
  maxWatches: {
    default: 36_000,
    min: 1,
    max: 1_000_000,
    unit: 'count',
    help: 'maximum watches per node, shared fairly; more get RESOURCE_EXHAUSTED',
  },
  watchesPerConnection: {
    default: 64,
    min: 1,
    max: 1000,
    unit: 'count',
    help: 'maximum watches per connection; more get RESOURCE_EXHAUSTED, and existing watches continue',
  },
  watchOpenMs: {
    default: 10 * SECOND,
    min: 100,
    max: 60 * SECOND,
    unit: 'milliseconds',
    help: "time allowed for a client's first Watch message; the call then fails with DEADLINE_EXCEEDED",
  },
  healthWatches: {
    default: 1000,
    min: 1,
    max: 100_000,
    unit: 'count',
    help: 'maximum grpc.health.v1 watches per node, shared fairly; more get RESOURCE_EXHAUSTED',
  },
  connections: {
    // Above maxWatches: each blocked Consul query takes a connection, and writes must still get one.
    default: 12_000,
    min: 10,
    max: 1_000_000,
    unit: 'count',
    help: 'maximum client connections per node, gRPC and HTTP combined and shared fairly; more are closed',
  },
  streamsPerConnection: {
    default: 1000,
    min: 100,
    max: 10_000,
    unit: 'count',
    help: 'maximum concurrent calls per connection; HTTP/2 refuses further streams, which are safe to retry',
  },
  maxPendingWrites: {
    default: 10_000,
    min: 1,
    max: 1_000_000,
    unit: 'count',
    help: 'maximum pending writes per node, shared by team; more get RESOURCE_EXHAUSTED',
  },
  maxPendingWriteBytes: {
    default: 64 * MIB,
    min: MIB,
    max: 1024 * MIB,
    unit: 'bytes',
    help: "maximum total size of the instances in a node's pending writes, shared by team; more get RESOURCE_EXHAUSTED",
  },
  maxInstances: {
    default: 1_000_000,
    min: 1,
    max: 10_000_000,
    unit: 'count',
    help: "maximum instances in the cluster; more get RESOURCE_EXHAUSTED. The leader's value applies",
  },
  dedupEntries: {
    default: 250_000,
    min: 1000,
    max: 10_000_000,
    unit: 'count',
    help: "maximum responses in the request_id deduplication table; the oldest are evicted. The leader's value applies",
  },
  dedupWindowMs: {
    default: 600 * SECOND,
    min: 10 * SECOND,
    max: 24 * HOUR,
    unit: 'milliseconds',
    help: "how long a response stays in the request_id deduplication table. The leader's value applies",
  },
  ringChanges: {
    default: 100_000,
    min: 100,
    max: 10_000_000,
    unit: 'count',
    help: 'recent changes kept for resumed watches and paginated lists; a watch that resumes from an older revision gets the full state again',
  },
  logEntries: {
    default: 200_000,
    min: 100,
    max: 100_000_000,
    unit: 'count',
    help: 'log length at which a node compacts the entries already in its on-disk state; half are kept for lagging followers',
  },
  logBytes: {
    default: 256 * MIB,
    min: 64 * KIB,
    max: 64 * 1024 * MIB,
    unit: 'bytes',
    help: 'log size per node that triggers compaction, unless log_entries is reached first',
  },
  logBytesForTransfer: {
    default: 1024 * MIB,
    min: 128 * KIB,
    max: 256 * 1024 * MIB,
    unit: 'bytes',
    help: 'maximum log kept for a member that is catching up; beyond it, the member needs a new snapshot. Status warns at half this size',
  },
  snapshotChunkBytes: {
    default: 256 * KIB,
    min: 4 * KIB,
    max: 1 * MIB,
    unit: 'bytes',
    help: 'approximate chunk size of a snapshot transfer; larger chunks are faster, smaller ones delay other traffic less',
  },
  snapshotIdleMs: {
    default: 30 * SECOND,
    min: 1 * SECOND,
    max: HOUR,
    unit: 'milliseconds',
    help: 'idle timeout of a snapshot transfer; a node that still needs the snapshot starts again',
  },
  diskReserveBytes: {
    default: 128 * MIB,
    min: 0,
    max: 1024 * 1024 * MIB,
    unit: 'bytes',
    help:
      'free disk space to reserve; unless a majority of nodes has this much, registrations and ' +
      'status changes get RESOURCE_EXHAUSTED; 0 disables the reserve',
  },
} as const satisfies Record<string, LimitSpec>;

export type LimitName = keyof typeof limitSpecs;

/**
 * A value for every limit. Structurally compatible with NodeLimits in node/ and ApiLimits in api/.
 */
export type Limits = { readonly [Name in LimitName]: number };

export const limitNames = Object.keys(limitSpecs) as readonly LimitName[];

export const defaultLimits = Object.fromEntries(
  limitNames.map((name) => [name, limitSpecs[name].default]),
) as Limits;
