// `rollcall check-data`: verifies the whole data directory of a stopped node and reports findings
// with advice. It changes nothing except for taking the lock.
import { randomBytes } from 'node:crypto';
import { readdir, stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { plural } from '../../../shared/text/plural.ts';
import { messageOf } from '../../../shared/lib/errors.ts';
import { logIndex } from '../../../shared/lib/ids.ts';
import { UnknownFormatError } from '../../../shared/lib/unknown-format.ts';
import { ApplyError } from '../../ports/entry-content.ts';
import { scrubFully } from './trial-load.ts';
import { checkIdentity, checkNames, checkQuarantine } from './data-check-directory.ts';
import { checkLog } from './data-check-log.ts';
import { checkState } from './data-check-state.ts';
import { lockToRead } from '../data-dir/lock.ts';
import { isNewDataDir } from '../data-dir/data-dir.ts';
import { findingAdder, advice, type Finding } from './data-finding.ts';
import {
  type RebuiltState,
  rebuildState,
  type InspectedState,
  inspectState,
} from './inspect-state.ts';
import { lostLogReason } from '../data-dir/disk-failure-marker.ts';
import { DiskError } from '../errors.ts';
import { type Identity, IDENTITY_FILE } from '../data-dir/identity.ts';
import { type InspectedLog, ownerOfLog } from '../wal/inspect.ts';

export interface DataCheck {
  readonly directory: string;
  /** Undefined if missing or corrupt. */
  readonly identity: Identity | undefined;
  readonly findings: readonly Finding[];
  readonly log: InspectedLog | undefined;
  readonly state: InspectedState;
  /** The state after the last entry known to be committed. */
  readonly rebuilt: RebuiltState | undefined;
}

/** True if node data exists and none of it is corrupt or from a later version. */
export const isIntact = ({ findings }: Pick<DataCheck, 'findings'>): boolean =>
  findings.every(({ verdict }) => verdict === 'sound' || verdict === 'note');

const READ_ONLY: Finding = {
  part: 'directory',
  verdict: 'note',
  text: 'The file system is read-only, possibly after a disk error. The data was read without the lock; no process was found using it.',
  advice:
    'A node cannot start here until the file system is writable. Check the disk first; a copy ' +
    'on another disk (`cp -a`) also works.',
};

/**
 * Holds the lock while reading. On a read-only file system it reads without the lock and reports
 * that.
 * @throws DataDirError (exit code 14) if in use; DiskError (exit code 10) on a read error; Error if
 * the directory does not exist.
 */
export async function checkData(path: string): Promise<DataCheck> {
  const directory = resolve(path);
  const found = await stat(directory).catch(() => undefined);
  if (found?.isDirectory() !== true) throw new Error(`${directory} is not a directory`);
  // This may be an unrelated directory, so do not create a lock in it, even briefly.
  if (await isNewDataDir(directory)) return noDataResult(directory);
  const lock = await lockToRead(directory, randomBytes(8).toString('hex'));
  try {
    const check = await checkLocked(directory);
    return lock === undefined ? { ...check, findings: [READ_ONLY, ...check.findings] } : check;
  } finally {
    await lock?.release();
  }
}

const EMPTY_CHECK = {
  identity: undefined,
  log: undefined,
  state: { kind: 'absent' },
  rebuilt: undefined,
} as const;

/** Maximum number of subdirectories listed in the hint. */
const MAX_LISTED = 5;

/**
 * The result for a directory without node data. It lists subdirectories that have some, because
 * passing their parent is a common mistake.
 */
async function noDataResult(directory: string): Promise<DataCheck> {
  const entries = await readdir(directory, { withFileTypes: true });
  const nodeDirs: string[] = [];
  for (const entry of entries.filter((one) => one.isDirectory())) {
    const inside = await readdir(join(directory, entry.name)).catch((): string[] => []);
    if (inside.includes(IDENTITY_FILE)) nodeDirs.push(entry.name);
  }
  const text =
    entries.length === 0
      ? 'The directory is empty: a node started here is a new node.'
      : 'There is no identity.json here, and neither log nor state.';
  const listed = nodeDirs.toSorted().slice(0, MAX_LISTED).join(', ');
  const more = nodeDirs.length > MAX_LISTED ? ` and ${nodeDirs.length - MAX_LISTED} more` : '';
  const hint =
    nodeDirs.length === 0 ? '' : `Subdirectories contain node data: check ${listed}${more}.`;
  const finding: Finding = { part: 'directory', verdict: 'absent', text, advice: hint };
  return { directory, ...EMPTY_CHECK, findings: [finding] };
}

/** Like checkData, for a caller that holds the lock. */
export async function checkLocked(directory: string): Promise<DataCheck> {
  const names = (await readdir(directory)).filter(
    (name) => !/^lock-[0-9a-f]{16}\.sock$/.test(name),
  );
  const found: Finding[] = [];
  checkNames(names, found);
  const identity = await checkIdentity(directory, names, found);
  const wasQuarantineEdited = await checkQuarantine(directory, names, identity, found);
  // A quarantine was interrupted, so the log and state still belong to the former incarnation.
  if (identity?.replaces?.setAside === false)
    return { directory, ...EMPTY_CHECK, identity, findings: found };
  const walPath = join(directory, 'wal');
  const log = names.includes('wal') ? await checkLog(walPath, identity, found) : undefined;
  const lossReason = identity === undefined ? undefined : await lostLogReason(directory, identity);
  if (lossReason !== undefined) {
    const text = `The log appears intact, but other members reported missing entries: ${lossReason}.`;
    findingAdder(found, 'log')('damaged', text, advice.autoRejoin);
  }
  if (!names.includes('wal') && identity !== undefined && identity.clusterUuid !== '') {
    const text = `The log is missing, but this node has joined cluster ${identity.clusterId}.`;
    findingAdder(found, 'log')('damaged', text, advice.autoRejoin);
  }
  const owner = identity?.incarnation ?? (await ownerOfLog(walPath)) ?? '';
  const state = await checkState(directory, owner, log, found);
  const rebuilt =
    log === undefined ? undefined : await checkContent({ directory, owner }, log, state, found);
  const findings = wasQuarantineEdited ? found.map(withManualAdvice) : found;
  return { directory, identity, findings, log, state, rebuilt };
}

/**
 * Replaces the advice to rejoin automatically: a lost log cannot be quarantined after an operator
 * has moved files of damaged-log by hand.
 */
const withManualAdvice = (finding: Finding): Finding =>
  finding.advice === advice.autoRejoin ? { ...finding, advice: advice.manualRestore } : finding;

/** Checks that this version can apply all entries. */
async function checkContent(
  { directory, owner }: { readonly directory: string; readonly owner: string },
  log: InspectedLog,
  state: InspectedState,
  found: Finding[],
): Promise<RebuiltState | undefined> {
  const add = findingAdder(found, 'content');
  let atOpen = state.kind === 'verified' ? state.atOpen : undefined;
  const { compacted, lastIndex, hardState } = log.atOpen;
  const from = atOpen?.appliedIndex ?? logIndex(0);
  if (from < compacted.index || from > lastIndex || lastIndex === 0) return undefined;
  try {
    const committed = logIndex(Math.max(from, hardState.commitIndex));
    if (committed < lastIndex) {
      // A node that an entry stops has often not recorded that the entry is committed.
      await rebuildState(log, atOpen, lastIndex);
      // That replay has consumed the loaded state.
      const again = await inspectState(join(directory, 'state'), owner, compacted.index);
      atOpen = again.state.kind === 'verified' ? again.state.atOpen : undefined;
    }
    const rebuilt = await rebuildState(log, atOpen, committed);
    const { registry, applied } = rebuilt;
    await scrubFully(registry);
    const pendingText =
      applied === 0
        ? 'No committed entry is'
        : applied === 1
          ? 'One committed entry is'
          : `${applied} committed entries are`;
    const outcome = `revision ${registry.revision} with ${plural(registry.instanceCount, 'instance')}`;
    add('sound', `${pendingText} still to be applied to the state; the result is ${outcome}.`);
    return rebuilt;
  } catch (error) {
    if (error instanceof DiskError) throw error;
    if (error instanceof UnknownFormatError) {
      add('later', `${error.message}.`, advice.useNewerVersion);
      return undefined;
    }
    add(
      'damaged',
      `The log cannot be applied to the state: ${messageOf(error)}.`,
      error instanceof ApplyError ? advice.stopBefore(error.index) : advice.replaceNode,
    );
    return undefined;
  }
}
