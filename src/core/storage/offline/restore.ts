// `rollcall snapshot restore`: restores a backup into an empty directory, as the only voter of a
// new cluster epoch.
import { randomBytes } from 'node:crypto';
import { resolve } from 'node:path';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import type { StoredRecord } from '../../registry/index.ts';
import { type AccessSummary, summarizeAccess } from './access-summary.ts';
import { type BackupSummary, VerifiedBackup, verifyStream } from './backup-file.ts';
import { lockDataDir } from '../data-dir/lock.ts';
import { buildEpoch, type Epoch, type EpochPlan, installEpoch } from './epoch.ts';
import { NEW_EPOCH_DIR } from '../data-dir/epoch-directory.ts';
import { DataDirError } from '../errors.ts';
import { prepareRestore, type RestoredState } from './restored-state.ts';
import { stateFiles } from '../state/state-files.ts';

export type RestorePlan = Omit<EpochPlan, 'source'>;

export interface RestoreResult extends Epoch, Pick<RestoredState, 'definitions' | 'unconfirmed'> {
  readonly backup: BackupSummary;
  readonly access: AccessSummary;
}

/**
 * Verifies the backup before writing, and the output before installing it.
 * @throws CorruptBackupError (exit code 11); DataDirError (exit code 11) if the output failed
 * verification and was removed; DataDirError (exit code 14) if the directory is in use or not
 * empty; DiskError (exit code 10).
 */
export async function restoreBackup(
  file: string,
  path: string,
  plan: RestorePlan,
): Promise<RestoreResult> {
  const backup = await VerifiedBackup.open(file);
  try {
    return await restoreFrom(backup, resolve(path), plan);
  } finally {
    await backup.close();
  }
}

/** Like restoreBackup, for a pipe. The records stay in memory, so no copy of the backup is stored. */
export async function restoreStream(
  name: string,
  stream: AsyncIterable<Uint8Array>,
  path: string,
  plan: RestorePlan,
): Promise<RestoreResult> {
  const blocks: (readonly StoredRecord[])[] = [];
  const summary = await verifyStream(name, stream, (block) => blocks.push(block));
  async function* records(): ReturnType<VerifiedBackup['records']> {
    yield* blocks;
  }
  return restoreFrom({ summary, records }, resolve(path), plan);
}

async function restoreFrom(
  backup: Pick<VerifiedBackup, 'summary' | 'records'>,
  directory: string,
  plan: RestorePlan,
): Promise<RestoreResult> {
  const { summary } = backup;
  checkClock(plan.unixNowMs, summary);
  await stateFiles.makeDirectory(directory);
  const lock = await lockDataDir(directory, randomBytes(8).toString('hex'));
  try {
    await clearLeftovers(directory);
    const { meta } = summary.header;
    const source = await prepareRestore({ meta, records: () => backup.records() }, plan.unixNowMs);
    const epoch = await buildEpoch(directory, { ...plan, source });
    const access = await summarizeAccess(backup.records());
    await installEpoch(directory);
    const { definitions, unconfirmed } = source;
    return { ...epoch, backup: summary, access, definitions, unconfirmed };
  } finally {
    await lock.release();
  }
}

/** The first revision is derived from the clock, so a slow clock could reuse revisions. */
function checkClock(unixNowMs: number, { fileInfo }: BackupSummary): void {
  if (unixNowMs >= fileInfo.savedAtMs) return;
  const [now, saved] = [unixNowMs, fileInfo.savedAtMs].map((ms) => new Date(ms).toISOString());
  throw new Error(
    `The system clock reads ${now}, but the backup was saved at ${saved}: correct the clock first`,
  );
}

/** The lock socket, and lost+found if the data directory is a file system root. */
const IGNORED_NAMES = /^(lock-.*\.sock|lost\+found)$/;

/** Removes the leftovers of an interrupted restore. Rejects a directory with any other contents. */
async function clearLeftovers(directory: string): Promise<void> {
  const names = (await stateFiles.list(directory)).filter((name) => !IGNORED_NAMES.test(name));
  const restoreFiles = new Set([NEW_EPOCH_DIR, 'wal', 'state']);
  const interrupted =
    names.includes(NEW_EPOCH_DIR) && names.every((name) => restoreFiles.has(name));
  if (!interrupted && names.length > 0) {
    const what = names.toSorted().join(', ');
    throw new DataDirError(
      EXIT.dataDirRefused,
      `The data-dir ${directory} is not empty: it holds ${what}. Stop its node and move these away, or use another directory`,
    );
  }
  // Remove epoch.new last: without it, `state` and `wal` would look like a node's data.
  for (const name of ['state', 'wal', NEW_EPOCH_DIR])
    await stateFiles.remove(`${directory}/${name}`);
}
