// State store recovery at startup. Cleans up after a crash and installs a sealed snapshot that the
// log already depends on. A state that fails verification is discarded if the log can rebuild it,
// and quarantined otherwise.
import { basename } from 'node:path';
import type { Logger } from 'pino';
import type { LogIndex } from '../../../shared/lib/ids.ts';
import type { StoredState } from '../../ports/ports.ts';
import { markerMismatch, readMarker, type SealedMarker } from './sealed-marker.ts';
import { discardStaged, swapStates } from './snapshot-stage.ts';
import { listQuarantined, dropQuarantined, quarantineState } from './quarantine.ts';
import {
  type OpenResult,
  type Database,
  openVerified,
  type VerifyOptions,
} from './state-database.ts';
import { presentPaths, type StatePaths } from './state-files.ts';

export interface RecoveryOptions extends VerifyOptions {
  /** The compaction point of the log on disk. */
  readonly compactedIndex: LogIndex;
  readonly log: Logger | undefined;
}

export interface RecoveredState {
  readonly database: Database;
  readonly atOpen: StoredState;
  /** Why the existing state was not used. */
  readonly discarded: string | undefined;
  /** A sentence that says which state is quarantined, and why. */
  readonly quarantineReason: string | undefined;
}

/** Problems found while opening the store. */
interface Problems {
  /** Why each quarantined state is unusable, by path. */
  readonly quarantined: Map<string, string>;
  /** Why the most recently rejected state was unusable. */
  lastReason: string | undefined;
}

type Unusable = Extract<OpenResult, { kind: 'unusable' }>;

/** Opens the state to use, or an empty one if none is usable. */
export async function openRecovered(
  paths: StatePaths,
  options: RecoveryOptions,
): Promise<RecoveredState> {
  const { files } = options;
  const problems: Problems = { quarantined: new Map(), lastReason: undefined };
  let attempt = await openExisting(paths, options, problems);
  if (!reachesCompactionPoint(attempt, options))
    attempt = await openQuarantined(paths, options, attempt, problems);
  if (reachesCompactionPoint(attempt, options)) await dropQuarantined(files, paths);
  if (attempt.kind === 'verified') return { ...attempt, ...recoveryReport(problems) };
  await discardOrQuarantine(paths, paths.current, options, attempt, problems);
  await files.makeDirectory(paths.current);
  const fresh = await openVerified(paths.current, options);
  if (fresh.kind === 'unusable') throw new Error(fresh.reason);
  return { ...fresh, ...recoveryReport(problems) };
}

/** True if the state reaches the compaction point, so that state and log together are complete. */
function reachesCompactionPoint(
  attempt: OpenResult,
  { compactedIndex }: Pick<RecoveryOptions, 'compactedIndex'>,
): boolean {
  return attempt.kind === 'verified' && attempt.atOpen.appliedIndex >= compactedIndex;
}

async function openExisting(
  paths: StatePaths,
  options: RecoveryOptions,
  problems: Problems,
): Promise<OpenResult> {
  const { files } = options;
  const sealed = await usableSealedMarker(paths, options);
  const found = await presentPaths(files, paths);
  if (!found.has(paths.current) && found.has(paths.old)) {
    // A crash came between the two renames of a swap. Roll back, then redo the swap if the snapshot
    // is usable.
    await files.rename(paths.old, paths.current);
    await files.syncDirectory(paths.parent);
  }
  await files.makeDirectory(paths.current);
  let attempt = await openVerified(paths.current, options);
  if (sealed !== undefined && found.has(paths.incoming) && appliedIndexOf(attempt) < sealed.index) {
    if (attempt.kind === 'verified') await attempt.database.close();
    await installSnapshot(paths, options, sealed, problems);
    attempt = await openVerified(paths.current, options);
  }
  await files.remove(`${paths.marker}.tmp`);
  await discardStaged(files, paths);
  if (attempt.kind === 'verified') await files.remove(paths.old);
  else if (found.has(paths.old))
    await discardOrQuarantine(paths, paths.old, options, attempt, problems);
  return attempt;
}

/** Verifies the snapshot in place, so that nothing is removed until it is known to be usable. */
async function installSnapshot(
  paths: StatePaths,
  options: RecoveryOptions,
  sealed: SealedMarker,
  problems: Problems,
): Promise<void> {
  const received = await checkAgainstMarker(sealed, await openVerified(paths.incoming, options));
  if (received.kind === 'unusable')
    return discardOrQuarantine(paths, paths.incoming, options, received, problems);
  options.log?.info({ index: sealed.index }, 'a received snapshot replaces the state');
  await received.database.close();
  return swapStates(options.files, paths);
}

/**
 * Verifies quarantined states again, because the earlier failure may have been a transient fault of
 * the machine. Returns the first usable one, or else `attempt`.
 */
async function openQuarantined(
  paths: StatePaths,
  options: RecoveryOptions,
  attempt: OpenResult,
  problems: Problems,
): Promise<OpenResult> {
  const { files, log } = options;
  for (const path of await listQuarantined(files, paths, 'doubted')) {
    if (problems.quarantined.has(path)) continue;
    const reverified = await openVerified(path, options);
    if (reverified.kind === 'verified') await reverified.database.close();
    if (!reachesCompactionPoint(reverified, options)) {
      const reason =
        reverified.kind === 'unusable' ? reverified.reason : 'it ends before the log begins';
      problems.quarantined.set(path, reason);
      continue;
    }
    if (attempt.kind === 'verified') await attempt.database.close();
    // The quarantined state and the log cover everything in the state being replaced.
    await files.remove(paths.old);
    await files.rename(paths.current, paths.old);
    await files.syncDirectory(paths.parent);
    await files.rename(path, paths.current);
    await files.syncDirectory(paths.parent);
    await files.remove(paths.old);
    problems.quarantined.clear();
    const event = 'state_put_back';
    log?.warn({ event, from: path }, 'the quarantined state is intact and is used again');
    return openVerified(paths.current, options);
  }
  return attempt;
}

/**
 * Deletes an unusable state if the log can rebuild it and it is not foreign; otherwise quarantines
 * it.
 */
async function discardOrQuarantine(
  paths: StatePaths,
  path: string,
  { files, compactedIndex, log }: RecoveryOptions,
  { reason, foreign = false }: Unusable,
  problems: Problems,
): Promise<void> {
  problems.lastReason = reason;
  if (compactedIndex === 0 && !foreign) {
    log?.warn({ directory: path, reason }, 'the stored state is discarded');
    await files.remove(path);
    return;
  }
  const name = await quarantineState(files, paths, path, foreign ? 'foreign' : 'doubted');
  if (name === undefined) return;
  if (!foreign) problems.quarantined.set(name, reason);
  const event = 'state_set_aside';
  log?.warn({ event, directory: name, reason }, 'the stored state is quarantined');
}

function recoveryReport({
  quarantined,
  lastReason,
}: Problems): Pick<RecoveredState, 'discarded' | 'quarantineReason'> {
  const [first] = quarantined;
  if (first === undefined) return { discarded: lastReason, quarantineReason: undefined };
  const [path, reason] = first;
  const what = `the state on disk could not be verified and is kept in ${basename(path)} (${reason})`;
  return {
    discarded: lastReason,
    quarantineReason: `${what}: see "Quarantined state" in docs/operations/recovery.md`,
  };
}

/** A snapshot is usable only if it is exactly at the log's compaction point. */
async function usableSealedMarker(
  paths: StatePaths,
  { owner, compactedIndex, log }: RecoveryOptions,
): Promise<SealedMarker | undefined> {
  const marker = await readMarker(paths);
  if (marker === undefined) return undefined;
  if (marker.owner === owner && marker.index === compactedIndex) return marker;
  log?.info(
    { ...marker, floorIndex: compactedIndex },
    'ignoring a received snapshot that does not match the log',
  );
  return undefined;
}

async function checkAgainstMarker(sealed: SealedMarker, attempt: OpenResult): Promise<OpenResult> {
  const reason = attempt.kind === 'verified' ? markerMismatch(sealed, attempt.atOpen) : undefined;
  if (attempt.kind === 'unusable' || reason === undefined) return attempt;
  await attempt.database.close();
  // This is not the snapshot that this node received. It is marked foreign because it is intact,
  // and the next start would otherwise accept it.
  return { kind: 'unusable', reason, foreign: true };
}

function appliedIndexOf(attempt: OpenResult): number {
  return attempt.kind === 'verified' ? attempt.atOpen.appliedIndex : 0;
}
