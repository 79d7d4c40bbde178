// Opens a node's storage: the data directory (lock and identity), write-ahead log and state store.
// A corrupt or missing log is quarantined, and the node rejoins as a new incarnation.
import { type NodeConfig, requireInitialMembers } from '../../shared/config/load-config.ts';
import { nodeId as toNodeId } from '../../shared/lib/ids.ts';
import type { LogStore, StateStore } from '../../core/ports/ports.ts';
import { createRegistryLoader, stateHasher } from '../../core/registry/index.ts';
import {
  type DataDir,
  isEmptyOrAbsent,
  isNewDataDir,
  openDataDir,
} from '../../core/storage/data-dir/data-dir.ts';
import {
  lostLogReason,
  readFailureMarker,
  removeFailureMarker,
} from '../../core/storage/data-dir/disk-failure-marker.ts';
import { DamagedLogError } from '../../core/storage/errors.ts';
import { knownMembers } from '../../core/storage/data-dir/known-members.ts';
import { openStateStore } from '../../core/storage/state/state-store.ts';
import { openWal, walIsEmpty } from '../../core/storage/wal/open-wal.ts';
import { componentLogger, type Logger } from '../../shared/telemetry/logger.ts';

export interface Storage {
  readonly dataDir: DataDir;
  readonly logStore: LogStore;
  readonly stateStore: StateStore;
  /** Unlocks the data directory. The node closes the stores itself when it stops. */
  release(): Promise<void>;
}

/** Throws ConfigError (exit 2), or a storage error with exit code 10, 11 or 14. */
export async function openStorage(config: NodeConfig, log: Logger): Promise<Storage> {
  const { nodeId, clusterId } = config;
  // Validate first, so that a rejected configuration creates no files. An unreadable directory is
  // reported below.
  if (await isNewDataDir(config.dataDir).catch(() => false)) requireInitialMembers(config);
  const dataDir = await openDataDir(config.dataDir, { nodeId, clusterId });
  const storageLog = componentLogger(log, 'storage');
  const { createdFor } = dataDir;
  if (createdFor !== undefined) {
    storageLog.info(
      {
        event: 'data_dir_begun_anew',
        former_node: createdFor.nodeId,
        former_cluster: createdFor.clusterId,
      },
      `this data directory was created for ${createdFor.nodeId} of ${createdFor.clusterId}, which never joined: reinitializing it`,
    );
  }
  try {
    const marker = await readFailureMarker(config.dataDir);
    if (marker !== undefined) {
      storageLog.warn(
        { event: 'disk_suspect', detail: marker },
        'the last run ended with a disk error: verifying all data before serving',
      );
    }
    const stores = await openStores(dataDir, config, storageLog).catch(async (error: unknown) => {
      if (!(error instanceof DamagedLogError) || config.repair === 'never') throw error;
      await quarantineCorruptLog(dataDir, config, error, storageLog);
      return openStores(dataDir, config, storageLog);
    });
    // Opening the stores reads them in full and verifies their checksums or hashes, so the disk
    // failure marker can be removed.
    if (marker !== undefined) await clearMarker(config.dataDir, stores, storageLog);
    return { dataDir, ...stores, release: () => dataDir.release() };
  } catch (error) {
    await dataDir.release();
    throw error;
  }
}

async function openStores(
  { identity, walPath, statePath }: DataDir,
  config: NodeConfig,
  log: Logger,
): Promise<Pick<Storage, 'logStore' | 'stateStore'>> {
  const { incarnation: owner, clusterUuid, replaces } = identity;
  const formed = clusterUuid !== '';
  if (!formed && replaces === undefined) requireInitialMembers(config);
  if (formed && (await walIsEmpty(walPath))) {
    const reason = `the log is missing or empty, but this node has joined cluster ${config.clusterId}`;
    throw new DamagedLogError(walPath, 0, reason);
  }
  const lostReason = await lostLogReason(config.dataDir, identity);
  if (lostReason !== undefined) throw new DamagedLogError(walPath, 0, lostReason);
  const logStore = await openWal(walPath, { owner, formed, log });
  const stateIsMissing = await isEmptyOrAbsent(statePath);
  const stateStore = await openStateStore(statePath, {
    stateHasher,
    createLoader: createRegistryLoader,
    owner,
    compactedIndex: logStore.atOpen.compacted.index,
    log,
  });
  const { appliedIndex } = stateStore.atOpen;
  const { lastIndex, compacted } = logStore.atOpen;
  // The state directory is created before the first log entry is written. State moved aside by an
  // interrupted snapshot install has been restored by now.
  if (stateIsMissing && lastIndex > 0 && appliedIndex === 0) {
    const from = compacted.index === 0 ? 'the log' : 'a snapshot from the leader';
    log.warn(
      {
        event: 'state_missing',
        directory: statePath,
        first_index: compacted.index + 1,
        last_index: lastIndex,
      },
      `the state directory is missing or empty, but the log has entries: rebuilding the state from ${from}`,
    );
  }
  if (appliedIndex <= lastIndex) return { logStore, stateStore };
  await Promise.all([logStore.close(), stateStore.close()]);
  // A state batch is written only after all its entries are in the log.
  const reason = `the log ends at entry ${lastIndex}, but the state is applied up to entry ${appliedIndex}`;
  throw new DamagedLogError(walPath, 0, `${reason}: it has lost acknowledged entries`);
}

async function quarantineCorruptLog(
  dataDir: DataDir,
  config: NodeConfig,
  { damage, file, offset }: DamagedLogError,
  log: Logger,
): Promise<void> {
  const { incarnation } = dataDir.identity;
  const listed = (config.initialMembers ?? []).map((member) => ({
    nodeId: toNodeId(member.nodeId),
    peerAddress: member.peerAddress,
  }));
  const others = listed.filter(({ nodeId }) => nodeId !== config.nodeId);
  const members = [...others, ...(await knownMembers(dataDir))];
  await dataDir.quarantineLog({ found: damage, members });
  log.warn({
    event: 'log_quarantined',
    file,
    offset,
    detail: damage,
    former: incarnation,
    incarnation: dataDir.identity.incarnation,
    members: [...new Set(members.map(({ nodeId }) => nodeId))],
  });
}

async function clearMarker(
  directory: string,
  { logStore, stateStore }: Pick<Storage, 'logStore' | 'stateStore'>,
  log: Logger,
): Promise<void> {
  await removeFailureMarker(directory);
  log.info(
    {
      event: 'disk_verified',
      last_index: logStore.atOpen.lastIndex,
      applied_index: stateStore.atOpen.appliedIndex,
      state_discarded: stateStore.discarded,
    },
    stateStore.discarded === undefined
      ? 'the log and state are intact: removing the disk failure marker'
      : 'the log is intact and the state is being rebuilt: removing the disk failure marker',
  );
}
