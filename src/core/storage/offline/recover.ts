// `rollcall recover`: turns a stopped surviving node into the only voter of a new cluster epoch,
// keeping everything in its log and state, or everything before a given entry.
import { randomBytes } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { type LogIndex, logIndex } from '../../../shared/lib/ids.ts';
import { decodeClusterRecord } from '../../ports/cluster-record.ts';
import { ApplyError, describeEntry } from '../../ports/entry-content.ts';
import type { Member } from '../../ports/peer-protocol.ts';
import { decodeCommand, type StoredRecord } from '../../registry/index.ts';
import type { AccessSummary } from './access-summary.ts';
import { advice } from './data-finding.ts';
import { lockDataDir } from '../data-dir/lock.ts';
import {
  entriesBetween,
  type RebuiltState,
  rebuildState,
  type InspectedState,
  inspectState,
} from './inspect-state.ts';
import {
  buildEpoch,
  verifyIntact,
  type Epoch,
  type EpochSource,
  installEpoch,
  unfinishedEpoch,
} from './epoch.ts';
import { DamagedLogError, DataDirError } from '../errors.ts';
import { withReadOnlyView } from '../state/read-only-view.ts';
import { type Identity, readIdentity } from '../data-dir/identity.ts';
import { registryKey } from '../state/keys.ts';
import { databaseAt, type Database } from '../state/state-database.ts';
import { type InspectedLog, inspectLog } from '../wal/inspect.ts';

/** A summary of the survivor's data, shown before the recovery is confirmed. */
export interface Survivor {
  readonly directory: string;
  readonly identity: Identity;
  /** Membership at the end of the log. `self` is undefined if this node is not a member. */
  readonly members: readonly Member[];
  readonly self: Member | undefined;
  /** The last entry that is kept. */
  readonly lastIndex: number;
  readonly lastTerm: number;
  /**
   * The last entry known to be committed. Later entries are kept too, because they may have been
   * acknowledged.
   */
  readonly commitIndex: number;
  readonly revision: number;
  readonly instances: number;
  readonly access: AccessSummary;
  /**
   * Instances registered after `commitIndex`, as `namespace/id`; at most MAX_LISTED of them. If a
   * later leader overwrote such an entry, another process may hold the same generation
   * (docs/design/storage.md).
   */
  readonly uncommitted: readonly string[];
  readonly uncommittedCount: number;
  /**
   * The leader's timestamp on the last command, in Unix milliseconds; undefined if the log has
   * none.
   */
  readonly lastWriteMs: number | undefined;
  /** Describes the first MAX_LISTED entries that `RecoverPlan.stopBefore` drops. */
  readonly dropped: readonly string[];
  readonly droppedCount: number;
}

export interface RecoverPlan {
  /** The addresses to advertise. Undefined keeps this node's address from the log. */
  readonly peerAddress: string | undefined;
  readonly clientAddress: string | undefined;
  /** A revision that all revisions of the new epoch must exceed; 0 if none is known. */
  readonly aboveRevision: number;
  readonly unixNowMs: number;
  /** Drops the entry with this index and all later ones. Default: keeps all. */
  readonly stopBefore?: number | undefined;
  /** Called once before any change. Returning false cancels the recovery. */
  readonly confirm: (survivor: Survivor) => Promise<boolean>;
}

export type RecoverResult =
  | { readonly kind: 'cancelled' }
  /** Completed an earlier recovery that was interrupted after confirmation. */
  | { readonly kind: 'completed'; readonly archiveDir: string; readonly identity: Identity }
  | {
      readonly kind: 'recovered';
      readonly archiveDir: string;
      readonly survivor: Survivor;
      readonly epoch: Epoch;
    };

/**
 * Holds the data directory lock throughout.
 * @throws DataDirError with exit code 11 if the data is corrupt or incomplete, and 14 if it is in
 * use; DiskError (exit code 10).
 */
export async function recoverSurvivor(path: string, plan: RecoverPlan): Promise<RecoverResult> {
  const directory = resolve(path);
  const found = await stat(directory).catch(() => undefined);
  if (found?.isDirectory() !== true) throw new Error(`${directory} is not a directory`);
  const lock = await lockDataDir(directory, randomBytes(8).toString('hex'));
  try {
    if ((await unfinishedEpoch(directory)) === 'installing') return await resumeRecovery(directory);
    return await recoverLocked(directory, plan);
  } finally {
    await lock.release();
  }
}

async function resumeRecovery(directory: string): Promise<RecoverResult> {
  const archiveDir = await installEpoch(directory);
  await verifyIntact(directory);
  return { kind: 'completed', archiveDir, identity: await requireIdentity(directory) };
}

async function recoverLocked(directory: string, plan: RecoverPlan): Promise<RecoverResult> {
  const identity = await requireIdentity(directory);
  const log = await requireIntactLog(directory, identity);
  const { state, atOpen } = await requireState(directory, identity, log);
  const lastIndex = lastKeptIndex(log, atOpen?.appliedIndex ?? 1, plan);
  const rebuilt = await rebuildState(log, atOpen, lastIndex).catch((error: unknown) => {
    if (!(error instanceof ApplyError)) throw error;
    const message = `Nothing was changed: ${error.message}. ${advice.stopBefore(error.index)}`;
    throw new Error(message, { cause: error });
  });
  const committed = Math.max(log.atOpen.hardState.commitIndex, atOpen?.appliedIndex ?? 0);
  const survivor = await describeSurvivor(directory, identity, log, {
    ...rebuilt,
    committed,
    lastIndex,
  });
  if (!(await plan.confirm(survivor))) return { kind: 'cancelled' };
  const { self } = survivor;
  const peerAddress = plan.peerAddress ?? self?.peerAddress;
  const clientAddress = plan.clientAddress ?? self?.clientAddress;
  if (peerAddress === undefined || clientAddress === undefined) {
    throw new Error(
      'The log has no addresses for this node: pass --advertise-peer and --advertise-client',
    );
  }
  const epoch = await withSource(state, rebuilt, (source) =>
    buildEpoch(directory, {
      nodeId: identity.nodeId,
      clusterId: identity.clusterId,
      peerAddress,
      clientAddress,
      source,
      aboveRevision: plan.aboveRevision,
      unixNowMs: plan.unixNowMs,
    }),
  );
  const archiveDir = await installEpoch(directory);
  return { kind: 'recovered', archiveDir, survivor, epoch };
}

function lastKeptIndex(
  { atOpen: { lastIndex } }: InspectedLog,
  appliedIndex: number,
  { stopBefore }: RecoverPlan,
): LogIndex {
  if (stopBefore === undefined) return lastIndex;
  if (stopBefore > appliedIndex && stopBefore <= lastIndex) return logIndex(stopBefore - 1);
  const problem =
    stopBefore > lastIndex
      ? `this log ends at entry ${lastIndex}: use a node that has entry ${stopBefore}, or omit the flag`
      : `the state already includes the entries up to ${appliedIndex}: use another node or a backup`;
  throw new Error(`--stop-before: ${problem}`);
}

/** Replaces the usual advice for a corrupt log, because no cluster is left to readmit the node. */
async function requireIntactLog(
  directory: string,
  { incarnation }: Identity,
): Promise<InspectedLog> {
  try {
    return await inspectLog(join(directory, 'wal'), incarnation);
  } catch (error) {
    if (!(error instanceof DamagedLogError)) throw error;
    const remedy =
      'This node cannot be recovered, and nothing was changed. Use another survivor or a backup.';
    throw new DataDirError(EXIT.damagedData, `${error.damage}. ${remedy}`, error);
  }
}

async function requireIdentity(directory: string): Promise<Identity> {
  const identity = await readIdentity(directory);
  if (identity === undefined) {
    throw new DataDirError(
      EXIT.damagedData,
      `${directory} has no identity.json: it is not the data-dir of a node`,
    );
  }
  if (identity.clusterUuid === '') {
    const { nodeId, clusterId, replaces } = identity;
    const what =
      replaces === undefined
        ? `${nodeId} has not joined cluster ${clusterId} yet`
        : `${nodeId} has quarantined its log and not rejoined cluster ${clusterId} yet`;
    throw new DataDirError(EXIT.damagedData, `${what}: there is nothing to recover`);
  }
  return identity;
}

async function requireState(directory: string, identity: Identity, { atOpen: log }: InspectedLog) {
  const { state } = await inspectState(
    join(directory, 'state'),
    identity.incarnation,
    log.compacted.index,
  );
  const atOpen = state.kind === 'verified' ? state.atOpen : undefined;
  const from = atOpen?.appliedIndex ?? 0;
  if (from > log.lastIndex) {
    throw new DataDirError(
      EXIT.damagedData,
      `The state goes up to entry ${from} and the log ends at ${log.lastIndex}: this log has lost entries`,
    );
  }
  if (from < log.compacted.index || log.lastIndex === 0) {
    const reason = state.kind === 'unusable' ? ` (${state.reason})` : '';
    throw new DataDirError(
      EXIT.damagedData,
      `The log begins after entry ${log.compacted.index} and there is no usable state up to that entry${reason}: this ` +
        'node cannot be recovered. Use another survivor or a backup.',
    );
  }
  return { state, atOpen };
}

async function describeSurvivor(
  directory: string,
  identity: Identity,
  log: InspectedLog,
  {
    registry,
    committedRevision,
    configuration,
    committed,
    lastIndex,
  }: RebuiltState & { readonly committed: number; readonly lastIndex: LogIndex },
): Promise<Survivor> {
  const uncommitted: string[] = [];
  let uncommittedCount = 0;
  for (const { namespace, instanceId, generation } of registry.records()) {
    if (generation <= committedRevision) continue;
    uncommittedCount++;
    if (uncommitted.length < MAX_LISTED) uncommitted.push(`${namespace}/${instanceId}`);
  }
  const { members } = decodeClusterRecord(configuration.payload);
  const { nodeId, incarnation } = identity;
  const { runs, compacted } = log.atOpen;
  const dropped: string[] = [];
  for await (const entry of entriesBetween(log, lastIndex, log.atOpen.lastIndex)) {
    if (dropped.push(describeEntry(entry)) === MAX_LISTED) break;
  }
  return {
    directory,
    identity,
    members,
    self: members.find((one) => one.nodeId === nodeId && one.incarnation === incarnation),
    lastIndex,
    lastTerm: runs.findLast(({ firstIndex }) => firstIndex <= lastIndex)?.term ?? compacted.term,
    commitIndex: Math.min(Math.max(committed, compacted.index), lastIndex),
    revision: registry.revision,
    instances: registry.instanceCount,
    access: { enabled: registry.grants.enabled, grants: registry.grants.all() },
    uncommitted,
    uncommittedCount,
    lastWriteMs: await lastWriteTime(log, lastIndex),
    dropped,
    droppedCount: log.atOpen.lastIndex - lastIndex,
  };
}

/** Maximum number of items in `uncommitted` and `dropped`. */
const MAX_LISTED = 50;

/**
 * How many trailing entries to search for a command. No-ops and membership changes have no
 * timestamp.
 */
const LOOKBACK_ENTRIES = 64;

async function lastWriteTime(log: InspectedLog, lastIndex: LogIndex): Promise<number | undefined> {
  const { compacted } = log.atOpen;
  const from = Math.max(compacted.index + 1, lastIndex - LOOKBACK_ENTRIES);
  if (from > lastIndex) return undefined;
  const entries = await log.read(logIndex(from), lastIndex, Number.MAX_SAFE_INTEGER);
  const command = entries.findLast(({ kind }) => kind === 'command');
  return command === undefined ? undefined : decodeCommand(command.payload).header.unixTimeMs;
}

/** Runs `work` on the stored records merged with the log's changes. */
async function withSource<T>(
  state: InspectedState,
  { registry }: RebuiltState,
  work: (source: EpochSource) => Promise<T>,
): Promise<T> {
  const meta = registry.meta();
  const changes = new Map(registry.takeDirty().map(({ key, value }) => [key, value]));
  const added = [...changes].flatMap(([key, value]) =>
    value === undefined ? [] : [{ key, value }],
  );
  if (state.kind !== 'verified') {
    return work({
      meta,
      async *records() {
        yield added;
      },
    });
  }
  return withReadOnlyView(state.path, async (view) => {
    const database = databaseAt(view);
    await database.open();
    try {
      return await work({
        meta,
        async *records() {
          for await (const batch of readRecords(database))
            yield batch.filter(({ key }) => !changes.has(key));
          yield added;
        },
      });
    } finally {
      await database.close();
    }
  });
}

const BATCH_ROWS = 1024;

async function* readRecords(database: Database): AsyncGenerator<StoredRecord[], void, undefined> {
  const iterator = database.iterator();
  try {
    for (
      let rows = await iterator.nextv(BATCH_ROWS);
      rows.length > 0;
      rows = await iterator.nextv(BATCH_ROWS)
    ) {
      yield rows.flatMap(([row, value]) => {
        const key = registryKey(row);
        return key === undefined ? [] : [{ key, value }];
      });
    }
  } finally {
    await iterator.close();
  }
}
