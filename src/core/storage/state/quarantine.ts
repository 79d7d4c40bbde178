// Quarantine of a state that failed verification and cannot be rebuilt from the compacted log. It
// is renamed next to the store instead of being deleted. Each start verifies it again, and it is
// removed only once the node has a usable state.
import { basename, join } from 'node:path';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { DataDirError } from '../errors.ts';
import { isEmptyStore, type StateFiles, type StatePaths } from './state-files.ts';

/**
 * `doubted`: this node's own state, which failed verification. `foreign`: another node's state,
 * left for an operator.
 */
export type QuarantineKind = 'doubted' | 'foreign';

/**
 * Limit on quarantined states per kind. Corruption leaves only one; more appear only after an
 * operator has moved files by hand.
 */
const MAX_QUARANTINED = 3;
/** Appended to the store's directory name. */
const SUFFIX = /^\.(doubted|foreign)(-[2-9])?$/;

/** True if a name in the data directory is that of a quarantined state. */
export const isQuarantineName = (name: string): boolean =>
  name.startsWith('state') && SUFFIX.test(name.slice('state'.length));

/**
 * Paths of the quarantined states, highest suffix first. That is not always the newest, because a
 * suffix is reused once an operator has moved its directory away.
 */
export async function listQuarantined(
  files: Pick<StateFiles, 'list'>,
  { parent, current }: Pick<StatePaths, 'parent' | 'current'>,
  kind: QuarantineKind,
): Promise<readonly string[]> {
  const store = basename(current);
  const names = (await files.list(parent)).filter(
    (name) => name.startsWith(`${store}.${kind}`) && SUFFIX.test(name.slice(store.length)),
  );
  return names
    .toSorted()
    .toReversed()
    .map((name) => join(parent, name));
}

/**
 * Durably renames `path` to a quarantine name, or removes it if it has no records.
 * @throws DataDirError (exit code 11) if the limit is reached and an operator must intervene.
 */
export async function quarantineState(
  files: StateFiles,
  paths: StatePaths,
  path: string,
  kind: QuarantineKind,
): Promise<string | undefined> {
  if (await isEmptyStore(path)) {
    await files.remove(path);
    return undefined;
  }
  const taken = new Set(await listQuarantined(files, paths, kind));
  const names = Array.from({ length: MAX_QUARANTINED }, (_, at) => (at === 0 ? '' : `-${at + 1}`));
  const candidates = names.map((name) => `${paths.current}.${kind}${name}`);
  const name = candidates.find((one) => !taken.has(one));
  if (name === undefined) throw tooManyError(paths, candidates);
  await files.rename(path, name);
  await files.syncDirectory(paths.parent);
  return name;
}

/** Call once the node's state and log cover everything that the quarantined states could hold. */
export async function dropQuarantined(files: StateFiles, paths: StatePaths): Promise<void> {
  for (const path of await listQuarantined(files, paths, 'doubted')) await files.remove(path);
}

function tooManyError({ parent }: StatePaths, names: readonly string[]): DataDirError {
  const listed = names.map((name) => basename(name)).join(', ');
  return new DataDirError(
    EXIT.damagedData,
    `${parent} holds ${listed}, all unusable, and the current state is unusable too. Nothing was removed. ` +
      'Move them out of the data directory, keep them, and restart the node: see ' +
      '"Quarantined state" in docs/operations/recovery.md',
  );
}
