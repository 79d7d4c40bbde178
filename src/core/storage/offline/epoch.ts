// Writes a new cluster epoch to disk (docs/design/storage.md). An epoch is a new cluster identity,
// started by a restore or a recovery. It has a single voter, a log compacted at entry 1 with a new
// cluster record (the Raft configuration), and the restored or recovered state at entry 1. To
// higher layers it is an ordinary single-node cluster with a compacted log.
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { FIRST_LEVEL } from '../../../shared/model/levels/command-levels.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { logIndex, nodeId, type Revision, term } from '../../../shared/lib/ids.ts';
import { SnapshotMismatch } from '../../../shared/lib/errors.ts';
import {
  bootstrapRecord,
  encodeClusterRecord,
  encodeMembership,
  withLevel,
} from '../../ports/cluster-record.ts';
import type { SnapshotHeader } from '../../ports/ports.ts';
import { stateHasher, type RegistryMeta, type StoredRecord } from '../../registry/index.ts';
import { checkLocked, isIntact } from './data-check.ts';
import { NEW_EPOCH_DIR as STAGING } from '../data-dir/epoch-directory.ts';
import { DataDirError, DiskError } from '../errors.ts';
import { epochRevision } from './epoch-revision.ts';
import { readIdentity, writeIdentity } from '../data-dir/identity.ts';
import { QUARANTINE_DIR } from '../data-dir/lost-log.ts';
import { swapStates, openStage } from '../state/snapshot-stage.ts';
import { isQuarantineName } from '../state/quarantine.ts';
import { type StateFiles, stateFiles, statePaths } from '../state/state-files.ts';
import { openWal } from '../wal/open-wal.ts';

/** The initial state of the epoch. */
export interface EpochSource {
  /** The records' metadata, with their original revision. */
  readonly meta: RegistryMeta;
  /** Yields all records, the same on each call. */
  readonly records: () => AsyncIterable<readonly StoredRecord[]>;
}

export interface EpochPlan {
  readonly nodeId: string;
  readonly clusterId: string;
  readonly peerAddress: string;
  readonly clientAddress: string;
  readonly source: EpochSource;
  /** A revision that all revisions of the new epoch must exceed; 0 if none is known. */
  readonly aboveRevision: number;
  readonly unixNowMs: number;
}

export interface Epoch {
  readonly clusterUuid: string;
  readonly incarnation: string;
  /** The revision of the initial state. */
  readonly revision: Revision;
}

const RETRY_ADVICE = 'Nothing was changed: run the command again';
const FIRST_INDEX = logIndex(1);
const FIRST_SEGMENT_BYTES = 1 << 20;

export const changedData = (detail: string): DataDirError =>
  new DataDirError(
    EXIT.damagedData,
    `The data changed after it was verified: ${detail}. ${RETRY_ADVICE}`,
  );

/**
 * Builds the epoch next to the existing data; `installEpoch` installs it. It is durable and
 * verified when this resolves. Removes the leftovers of an interrupted call first, and its own
 * output on failure. The caller must hold the directory lock.
 * @throws DataDirError (exit code 11) if the source does not match its metadata or the output fails
 * verification; DiskError (exit code 10).
 */
export async function buildEpoch(directory: string, plan: EpochPlan): Promise<Epoch> {
  try {
    return await build(directory, plan);
  } catch (error) {
    // Free the space now: the disk may be full, and the node may be restarted on its old data. If
    // the removal fails, startup removes the leftovers.
    await discardStaging(directory).catch(() => undefined);
    throw error;
  }
}

async function build(directory: string, plan: EpochPlan): Promise<Epoch> {
  const staging = join(directory, STAGING);
  const { source } = plan;
  const initialRevision = epochRevision(
    { from: source.meta.revision, above: plan.aboveRevision },
    plan.unixNowMs,
  );
  const meta = await metaAt(source, initialRevision);
  // Random, so that two epochs always differ, even from the same source (guarantee G14).
  const incarnation = randomBytes(16).toString('hex');
  const { clusterId, peerAddress, clientAddress } = plan;
  const self = { nodeId: nodeId(plan.nodeId), incarnation, peerAddress, clientAddress };
  const baseRecord = bootstrapRecord(clusterId, [self]);
  const record = withLevel(baseRecord, meta.level ?? FIRST_LEVEL);
  const payload =
    record.level === undefined ? encodeClusterRecord(baseRecord) : encodeMembership(record);
  const configuration = { index: FIRST_INDEX, payload };
  const header: SnapshotHeader = { index: FIRST_INDEX, term: term(1), configuration, meta };
  await discardStaging(directory);
  await stateFiles.makeDirectory(staging);
  await writeState(join(staging, 'state'), header, incarnation, source);
  await writeLog(join(staging, 'wal'), header, incarnation);
  const { clusterUuid } = record;
  await writeIdentity(staging, {
    formatVersion: 1,
    nodeId: plan.nodeId,
    clusterId,
    incarnation,
    clusterUuid,
  });
  await stateFiles.syncDirectory(directory);
  await verifyIntact(staging);
  return { clusterUuid, incarnation, revision: initialRevision };
}

/**
 * Verifies the records against their metadata, and returns the metadata and hash for the new
 * revision.
 */
async function metaAt({ meta, records }: EpochSource, revision: Revision): Promise<RegistryMeta> {
  const hasher = stateHasher();
  for await (const batch of records()) for (const record of batch) hasher.add(record);
  const { hash: expected, ...fields } = meta;
  const hash = hasher.hash(fields);
  if (hash !== expected)
    throw changedData(`the records have the hash ${hash} instead of ${expected}`);
  const next = { ...fields, revision };
  return { ...next, hash: hasher.hash(next) };
}

/** Verifies the written data. The caller must hold the lock. */
export async function verifyIntact(directory: string): Promise<void> {
  const check = await checkLocked(directory);
  if (isIntact(check)) return;
  const corrupt = check.findings.filter(({ verdict }) => verdict === 'damaged');
  const details = corrupt.map(({ text }) => text).join(' ');
  throw new DataDirError(
    EXIT.damagedData,
    `The data written to ${directory} failed verification: ${details}`,
  );
}

async function writeState(
  directory: string,
  header: SnapshotHeader,
  incarnation: string,
  { records }: EpochSource,
): Promise<void> {
  const paths = statePaths(directory);
  const stageContext = {
    paths,
    files: stateFiles,
    owner: incarnation,
    stateHasher,
    onDisk: async <T>(action: string, run: () => Promise<T>): Promise<T> => {
      try {
        return await run();
      } catch (error) {
        throw new DiskError(action, error);
      }
    },
    reopen: (swap: () => Promise<void>) => swap(),
  };
  await stateFiles.makeDirectory(paths.current);
  const stage = await openStage(stageContext, header);
  try {
    for await (const batch of records()) await stage.add(batch);
    await stage.seal().catch((error: unknown) => {
      if (!(error instanceof SnapshotMismatch)) throw error;
      const detail = `The written data differs from the verified data: ${error.message}. ${RETRY_ADVICE}`;
      throw new DataDirError(EXIT.damagedData, detail, error);
    });
  } finally {
    await stage.close();
  }
  await swapStates(stateFiles, paths);
}

/** Writes a log compacted at entry 1, as if a snapshot had been installed there. */
async function writeLog(
  directory: string,
  { index, term: entryTerm, configuration }: SnapshotHeader,
  owner: string,
): Promise<void> {
  // Later segments use the node's configured size.
  const wal = await openWal(directory, { owner, segmentBytes: FIRST_SEGMENT_BYTES });
  try {
    await wal.append({
      sequence: 0,
      term: entryTerm,
      hardState: { term: entryTerm, votedFor: undefined, commitIndex: index },
      truncateAfter: undefined,
      compacted: { index, term: entryTerm, configuration },
      entries: [],
    });
  } finally {
    await wal.close();
  }
}

/** The former epoch's files that the new `wal` and `state` directories replace. */
const REPLACED_FILES: Readonly<Record<'wal' | 'state', readonly string[]>> = {
  wal: ['wal'],
  state: ['state.sealed', 'state.sealed.tmp', 'state.incoming', 'state.old', 'state'],
};

/**
 * Installs the built epoch and moves the existing data into a subdirectory. Returns that
 * subdirectory's name, or '' if there was no data. The old identity is moved out first and the new
 * one is moved in last, so a node cannot start in between. Resumes if called again after a crash.
 */
export async function installEpoch(
  directory: string,
  files: StateFiles = stateFiles,
): Promise<string> {
  const staging = join(directory, STAGING);
  const identity = await readIdentity(staging);
  if (identity === undefined) throw new Error(`${staging} is incomplete`);
  const name = `former-${identity.clusterUuid.slice(0, 8)}`;
  const former = join(directory, name);
  const moveAway = async (entry: string): Promise<void> => {
    await files.makeDirectory(former);
    await files.rename(join(directory, entry), join(former, entry));
    await files.syncDirectory(former);
    await files.syncDirectory(directory);
  };
  // A quarantined log also belongs to the former epoch, and may hold the only copy of some data.
  for (const entry of ['identity.json', QUARANTINE_DIR]) {
    if ((await namesIn(directory)).has(entry)) await moveAway(entry);
  }
  for (const [part, replaced] of Object.entries(REPLACED_FILES)) {
    // Skip a part that was already installed before a crash.
    if (!(await namesIn(staging)).has(part)) continue;
    const existing = await namesIn(directory);
    const quarantined = part === 'state' ? [...existing].filter(isQuarantineName) : [];
    for (const entry of [...quarantined, ...replaced])
      if (existing.has(entry)) await moveAway(entry);
    await files.rename(join(staging, part), join(directory, part));
    await files.syncDirectory(directory);
  }
  await files.rename(join(staging, 'identity.json'), join(directory, 'identity.json'));
  await files.syncDirectory(directory);
  await files.remove(staging);
  return (await namesIn(directory)).has(name) ? name : '';
}

async function namesIn(directory: string): Promise<ReadonlySet<string>> {
  return new Set(await stateFiles.list(directory));
}

/**
 * Detects an interrupted install. `none`: no epoch, or one that never took effect. `installing`:
 * the former data is being moved out. The built epoch's identity is written last, so its presence
 * means that the epoch is complete.
 */
export async function unfinishedEpoch(directory: string): Promise<'none' | 'installing'> {
  const names = await namesIn(directory);
  if (!names.has(STAGING) || names.has('identity.json')) return 'none';
  return (await namesIn(join(directory, STAGING))).has('identity.json') ? 'installing' : 'none';
}

async function discardStaging(directory: string): Promise<void> {
  await stateFiles.remove(join(directory, STAGING));
}
