// The limits that the API layer enforces. Names, defaults and ranges are in
// shared/config/limits.ts, and in shared/model/instance/record-limits.ts for instance fields. node/
// enforces the node's own limits.
import type { LimitName, Limits } from '../../shared/config/limits.ts';

/**
 * The limits that only node/ enforces. `dedupEntries` and `dedupWindowMs` bound the
 * deduplication table, and `ringChanges` is the size of the ring buffer for watches.
 */
type NodeOnly =
  | 'maxInstances'
  | 'dedupEntries'
  | 'dedupWindowMs'
  | 'ringChanges'
  | 'maxWatches'
  | 'maxPendingWrites'
  | 'maxPendingWriteBytes'
  | 'logEntries'
  | 'logBytes'
  | 'logBytesForTransfer'
  | 'snapshotChunkBytes'
  | 'snapshotIdleMs'
  | 'diskReserveBytes';

export type ApiLimits = Pick<Limits, Exclude<LimitName, NodeOnly>>;
