// Quarantine of a lost (corrupt, missing or incomplete) log (docs/design/storage.md). The node
// takes a new incarnation and moves all files of the former one into a nested data directory. Each
// step is durable before the next begins, and startup resumes after a crash:
// 1. Write the former identity to damaged-log/identity.json. Nothing else has changed yet, so a
//    restart detects the corruption again.
// 2. Write identity.json with the new incarnation, what it replaces, and `setAside: false`. The
//    former incarnation is never used again.
// 3. Move the log and state into damaged-log/, one at a time. Nothing else starts in the directory
//    until they are moved.
// 4. Write identity.json with `setAside: true`. This is now an empty data directory that records
//    which member it replaces.
//
// Once the node's own log makes it a member, identity.json becomes an ordinary identity.
// damaged-log/ is removed when the node is a voter again.
import { join } from 'node:path';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { planLogLoss } from '../../ports/lost-log.ts';
import type { LostLog } from '../../ports/peer-protocol.ts';
import { DataDirError } from '../errors.ts';
import { type Identity, IDENTITY_FILE, readIdentity, writeIdentity } from './identity.ts';
import { isQuarantineName } from '../state/quarantine.ts';
import { type StateFiles, stateFiles } from '../state/state-files.ts';

/** Name of the quarantine directory inside the data directory. */
export const QUARANTINE_DIR = 'damaged-log';

/**
 * The files of one incarnation, besides its identity. The state is useless without the log, which
 * holds the vote and the entries.
 */
const DATA_FILES = [
  'wal',
  'state.sealed',
  'state.sealed.tmp',
  'state.incoming',
  'state.old',
  'state',
];

/**
 * The log and state files among `names`, including this node's quarantined states. Another node's
 * state stays in place, because this node must not remove it.
 */
const dataFilesIn = (names: readonly string[]): readonly string[] => [
  ...names.filter((name) => name.startsWith('state.doubted') && isQuarantineName(name)),
  ...DATA_FILES.filter((part) => names.includes(part)),
];

/**
 * The identity file in damaged-log is renamed to this when removal starts. That distinguishes a
 * partial removal from a log that an operator is moving by hand.
 */
const DROPPED_FILE = 'dropped.json';

/**
 * Returns true if an operator has moved or copied the identity file out of damaged-log/. Call it
 * with the names in a damaged-log/ whose identity file is missing or equals the data directory's.
 * The remaining files may be the only copy of a log, so they are never overwritten or removed.
 */
export function isMovedByHand(names: readonly string[]): boolean {
  return !names.includes(DROPPED_FILE) && dataFilesIn(names).length > 0;
}

/**
 * Runs steps 1 to 4 and resolves with the new identity.
 * @throws DataDirError (exit code 11), without changing anything, if the node cannot rejoin.
 */
export async function quarantineLog(
  directory: string,
  former: Identity,
  cause: Pick<LostLog, 'found' | 'members'>,
  incarnation: string,
  files: StateFiles = stateFiles,
): Promise<Identity> {
  const loss = planLogLoss(former, cause, incarnation);
  if (loss.kind === 'cannotRejoin') throw cannotRejoinError(cause.found, loss.reason);
  const { nodeId, clusterId } = former;
  await saveFormerIdentity(directory, former, cause.found, files);
  const replaces = { ...loss.lost, setAside: false };
  const next = {
    formatVersion: 2,
    nodeId,
    clusterId,
    incarnation: loss.incarnation,
    clusterUuid: '',
    replaces,
  } as const;
  await writeIdentity(directory, next, files);
  return finishQuarantine(directory, next, files);
}

/** Runs steps 3 and 4, or resumes them after a crash. Does nothing if no quarantine is pending. */
export async function finishQuarantine(
  directory: string,
  identity: Identity,
  files: StateFiles = stateFiles,
): Promise<Identity> {
  const { replaces } = identity;
  if (replaces === undefined || replaces.setAside) return identity;
  const quarantine = join(directory, QUARANTINE_DIR);
  const owner = await formerIdentity(quarantine);
  // If damaged-log/ belongs to an earlier incarnation, it may hold the only copy of some data. The
  // current files are then deleted instead, because everything in them came from the leader.
  const shouldMove =
    owner === undefined || owner === 'unreadable' || owner.incarnation === replaces.incarnations[0];
  if (owner === undefined) await files.makeDirectory(quarantine);
  const parts = dataFilesIn(await files.list(directory));
  if (owner === 'unreadable') {
    const existing = await files.list(quarantine);
    // The owner is unknown, so nothing may be overwritten or removed.
    if (parts.some((part) => existing.includes(part)))
      throw unreadableQuarantine(replaces.found, quarantine);
  }
  for (const part of parts) {
    if (shouldMove) await files.rename(join(directory, part), join(quarantine, part));
    else await files.remove(join(directory, part));
    if (shouldMove) await files.syncDirectory(quarantine);
    await files.syncDirectory(directory);
  }
  const done = { ...identity, replaces: { ...replaces, setAside: true } };
  await writeIdentity(directory, done, files);
  return done;
}

/**
 * Removes the quarantine after readmission. The identity file is renamed first, so any later start
 * treats the rest as garbage.
 */
export async function deleteQuarantinedLog(
  directory: string,
  files: StateFiles = stateFiles,
): Promise<void> {
  if (!(await files.list(directory)).includes(QUARANTINE_DIR)) return;
  const quarantine = join(directory, QUARANTINE_DIR);
  if ((await files.list(quarantine)).includes(IDENTITY_FILE)) {
    await files.rename(join(quarantine, IDENTITY_FILE), join(quarantine, DROPPED_FILE));
    await files.syncDirectory(quarantine);
  }
  for (const part of dataFilesIn(await files.list(quarantine)))
    await files.remove(join(quarantine, part));
  await files.syncDirectory(quarantine);
  await files.remove(quarantine);
  await files.syncDirectory(directory);
}

async function saveFormerIdentity(
  directory: string,
  former: Identity,
  problem: string,
  files: StateFiles,
): Promise<void> {
  const quarantine = join(directory, QUARANTINE_DIR);
  if ((await files.list(directory)).includes(QUARANTINE_DIR)) {
    const before = await formerIdentity(quarantine);
    // Only one log can be quarantined, and it is unknown which of the two may hold unique data.
    if (before === 'unreadable') throw unreadableQuarantine(problem, quarantine);
    // damaged-log/ holds an earlier incarnation's log, which stays (see finishQuarantine).
    if (before !== undefined && before.incarnation !== former.incarnation) return;
    if (isMovedByHand(await files.list(quarantine))) throw movedByHandError(problem, quarantine);
    // damaged-log/ was only partially created or removed, so start over.
    await files.remove(quarantine);
  }
  await files.makeDirectory(quarantine);
  await writeIdentity(quarantine, former, files);
}

async function formerIdentity(quarantine: string): Promise<Identity | 'unreadable' | undefined> {
  try {
    return await readIdentity(quarantine);
  } catch {
    return 'unreadable';
  }
}

function cannotRejoinError(problem: string, reason: string): DataDirError {
  const advice = 'See "The log is damaged" in docs/operations/recovery.md';
  return new DataDirError(
    EXIT.damagedData,
    `${problem}. This node cannot rejoin automatically: ${reason}. Nothing was changed. ${advice}`,
  );
}

function movedByHandError(problem: string, quarantine: string): DataDirError {
  return new DataDirError(
    EXIT.damagedData,
    `${problem}. ${quarantine} holds a log that may be the intact one: its identity.json was moved or copied ` +
      'out of it. Nothing was changed. See ' +
      '"Temporary loss of all logs" in docs/operations/recovery.md; if that log is not needed, ' +
      'move it out of the data directory',
  );
}

function unreadableQuarantine(problem: string, quarantine: string): DataDirError {
  return new DataDirError(
    EXIT.damagedData,
    `${problem}. ${quarantine} holds a previously quarantined log whose identity.json cannot be read, so its ` +
      'owner is unknown. Nothing was removed. Move that directory out of the data directory, ' +
      'keep it, and restart the node',
  );
}
