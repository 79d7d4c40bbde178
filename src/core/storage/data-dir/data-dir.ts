// A node's data directory: lock, identity, and the paths of the log and state store. An
// inconsistent directory is rejected with the reason, never repaired by guessing.
import { randomBytes } from 'node:crypto';
import { readdir, rmdir } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { errorCode } from '../../../shared/lib/errors.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { UnknownFormatError } from '../../../shared/lib/unknown-format.ts';
import type { LostLog } from '../../ports/peer-protocol.ts';
import { lockDataDir, type DataDirLock } from './lock.ts';
import { NEW_EPOCH_DIR } from './epoch-directory.ts';
import { DataDirError, DiskError, fileSystemError, replaceAdvice } from '../errors.ts';
import { IDENTITY_FILE, type Identity, readIdentity, writeIdentity } from './identity.ts';
import {
  QUARANTINE_DIR,
  deleteQuarantinedLog,
  quarantineLog,
  finishQuarantine,
} from './lost-log.ts';
import { isQuarantineName } from '../state/quarantine.ts';
import { isEmptyStore, isNotFound, stateFiles, statePaths } from '../state/state-files.ts';
import { walIsEmpty } from '../wal/open-wal.ts';
import { makeDurableDirectory } from '../wal/wal-files.ts';

export interface DataDirOptions {
  readonly nodeId: string;
  readonly clusterId: string;
  /** Random source for the incarnation and the lock name. Defaults to the operating system's. */
  readonly entropy?: (bytes: number) => Uint8Array;
}

/** An open data directory, locked until release() or until the process exits for any reason. */
export interface DataDir {
  readonly identity: Identity;
  readonly walPath: string;
  readonly statePath: string;
  /**
   * The previous identity, if the directory was created for another node or cluster, never used,
   * and has been reinitialized.
   */
  readonly createdFor: Pick<Identity, 'nodeId' | 'clusterId'> | undefined;
  /**
   * Records the cluster UUID once the node's own log lists the node as a member. Durable when it
   * resolves, and idempotent for the same UUID.
   */
  markFormed(clusterUuid: string): Promise<void>;
  /**
   * Handles a lost log: takes a new identity and quarantines the log and state (lost-log.ts). The
   * stores must be closed.
   * @throws DataDirError (exit code 11), without changing anything, if no known member could
   * readmit the node or if the node has no cluster to rejoin.
   */
  quarantineLog(loss: Pick<LostLog, 'found' | 'members'>): Promise<void>;
  /** Removes the quarantined data after the node has been readmitted. */
  deleteQuarantinedLog(): Promise<void>;
  release(): Promise<void>;
}

/**
 * Creates or opens the directory, locks it, and reads or creates its identity.
 * @throws DataDirError with exit code 14 if the directory is in use or belongs to another node or
 * cluster, and with exit code 11 if its identity file is corrupt or missing.
 * @throws UnknownFormatError (exit code 14) if a later version wrote it.
 * @throws DiskError (exit code 10) if the directory cannot be created, read or written.
 */
export async function openDataDir(path: string, options: DataDirOptions): Promise<DataDir> {
  const directory = resolve(path);
  const entropy = options.entropy ?? randomBytes;
  let created: string | undefined;
  try {
    created = await makeDurableDirectory(directory);
    const lock = await lockDataDir(directory, hex(entropy(8)));
    try {
      return await openLocked(directory, options, entropy, lock);
    } catch (error) {
      await lock.release();
      throw error;
    }
  } catch (error) {
    if (created !== undefined) await removeEmpty(directory, created);
    const isKnown = error instanceof DataDirError || error instanceof DiskError;
    if (isKnown || error instanceof UnknownFormatError) throw error;
    if (errorCode(error) === 'EPERM' && (error as NodeJS.ErrnoException).syscall === 'fsync')
      throw fileSystemError(directory, 'sync a directory', error);
    throw new DiskError(`Opening the data-dir ${directory}`, error);
  }
}

/** Removes the empty directories that a failed open created, from `directory` up to `top`. */
async function removeEmpty(directory: string, top: string): Promise<void> {
  try {
    for (let path = directory; path.startsWith(top); path = dirname(path)) await rmdir(path);
  } catch {
    // A directory that is not empty stays.
  }
}

async function openLocked(
  directory: string,
  options: DataDirOptions,
  entropy: (bytes: number) => Uint8Array,
  lock: DataDirLock,
): Promise<DataDir> {
  const walPath = join(directory, 'wal');
  const statePath = join(directory, 'state');
  const { nodeId, clusterId } = options;
  const found = await readIdentity(directory);
  if (found === undefined) {
    if ((await readdir(directory)).includes(NEW_EPOCH_DIR)) throw interruptedError(directory);
    if (await holdsData(directory)) throw noIdentityError(directory);
  }
  const isForeign = found !== undefined && !belongsTo(found, options);
  if (isForeign && !(await isUnused(directory, found)))
    throw wrongOwnerError(directory, found, options);
  let identity = found;
  if (identity === undefined || isForeign) {
    const incarnation = hex(entropy(16));
    identity = { formatVersion: 1, nodeId, clusterId, incarnation, clusterUuid: '' };
    await writeIdentity(directory, identity);
  }
  // Remove the staged epoch of a `rollcall recover` that never took effect. It uses disk space and
  // must not replace data written from now on.
  await stateFiles.remove(join(directory, NEW_EPOCH_DIR));
  let current = await finishQuarantine(directory, identity);
  const withDiskErrors = async <T>(run: () => Promise<T>): Promise<T> => {
    try {
      return await run();
    } catch (error) {
      if (error instanceof DataDirError) throw error;
      throw new DiskError(`Writing the data-dir ${directory}`, error);
    }
  };
  return {
    get identity() {
      return current;
    },
    walPath,
    statePath,
    createdFor: isForeign ? found : undefined,
    markFormed: async (clusterUuid) => {
      if (current.clusterUuid === clusterUuid) return;
      if (current.clusterUuid !== '') {
        throw new DataDirError(
          EXIT.dataDirRefused,
          `The data-dir ${directory} already belongs to another cluster`,
        );
      }
      if (current.replaces !== undefined && current.replaces.clusterUuid !== clusterUuid) {
        throw new DataDirError(
          EXIT.dataDirRefused,
          `The data-dir ${directory} previously belonged to another cluster`,
        );
      }
      const { incarnation } = current;
      const formed = { formatVersion: 1, nodeId, clusterId, incarnation, clusterUuid } as const;
      await withDiskErrors(() => writeIdentity(directory, formed));
      current = formed;
    },
    quarantineLog: async (loss) => {
      current = await withDiskErrors(() =>
        quarantineLog(directory, current, loss, hex(entropy(16))),
      );
    },
    deleteQuarantinedLog: () => withDiskErrors(() => deleteQuarantinedLog(directory)),
    release: () => lock.release(),
  };
}

/** True if the directory does not exist or contains no node data. */
export async function isNewDataDir(path: string): Promise<boolean> {
  const names = await readdir(path).catch((error: unknown): string[] => {
    if (isNotFound(error)) return [];
    throw error;
  });
  if (names.includes(IDENTITY_FILE) || names.includes(NEW_EPOCH_DIR)) return false;
  return !(await holdsData(path));
}

/** True if there is a log or state, whether active or quarantined. */
async function holdsData(directory: string): Promise<boolean> {
  const { current, incoming, old } = statePaths(join(directory, 'state'));
  const parts = [join(directory, 'wal'), current, incoming, old, join(directory, QUARANTINE_DIR)];
  for (const path of parts) if (!(await isEmptyOrAbsent(path))) return true;
  return hasQuarantinedState(directory);
}

async function hasQuarantinedState(directory: string): Promise<boolean> {
  const names = await readdir(directory).catch((error: unknown): string[] => {
    if (isNotFound(error)) return [];
    throw error;
  });
  return names.some(isQuarantineName);
}

const belongsTo = (identity: Identity, { nodeId, clusterId }: DataDirOptions): boolean =>
  identity.nodeId === nodeId && identity.clusterId === clusterId;

/**
 * True if the directory's owner never joined a cluster and stored nothing, as when a mistyped name
 * is corrected. Peers may have seen that incarnation, which is harmless because it is never used
 * again.
 */
async function isUnused(directory: string, { clusterUuid, replaces }: Identity): Promise<boolean> {
  if (clusterUuid !== '' || replaces !== undefined) return false;
  const { current, incoming, old } = statePaths(join(directory, 'state'));
  for (const path of [incoming, old, join(directory, QUARANTINE_DIR)]) {
    if (!(await isEmptyOrAbsent(path))) return false;
  }
  if (await hasQuarantinedState(directory)) return false;
  return (await walIsEmpty(join(directory, 'wal'))) && (await isEmptyStore(current));
}

const wrongOwnerAdvice =
  'Start the node with its own data-dir, or restore identity.json if that file was replaced.';

function wrongOwnerError(
  directory: string,
  found: Identity,
  options: DataDirOptions,
): DataDirError {
  const [what, actual, expected] =
    found.nodeId === options.nodeId
      ? ['cluster', found.clusterId, options.clusterId]
      : ['node', found.nodeId, options.nodeId];
  const text = `The data-dir ${directory} belongs to ${what} ${actual}, not to ${expected}. ${wrongOwnerAdvice}`;
  return new DataDirError(EXIT.dataDirRefused, text);
}

function interruptedError(directory: string): DataDirError {
  return new DataDirError(
    EXIT.damagedData,
    `A \`rollcall recover\` or \`rollcall snapshot restore\` was interrupted in the data-dir ${directory}: ` +
      'run the same command again to resume it.',
  );
}

function noIdentityError(directory: string): DataDirError {
  return new DataDirError(
    EXIT.damagedData,
    `The data-dir ${directory} holds data but no identity file, so the node's identity is unknown: ` +
      `restore identity.json. ${replaceAdvice}`,
  );
}

/** @throws DiskError */
export async function isEmptyOrAbsent(path: string): Promise<boolean> {
  try {
    return (await readdir(path)).length === 0;
  } catch (error) {
    if (isNotFound(error)) return true;
    throw new DiskError(`Reading ${path}`, error);
  }
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex');
}
