// Decides which file a writer may create or replace for a path. A rename onto the path itself would
// replace a link or a device, and opening a named pipe would block.
import { lstatSync, readlinkSync, realpathSync, type Stats, statSync } from 'node:fs';
import { basename, dirname, isAbsolute, join } from 'node:path';
import { errorCode } from './errors.ts';

/** The limit of Linux. */
const MAX_LINKS = 40;
/** Replacing the file behind a descriptor would leave the descriptor on the old content. */
const DESCRIPTORS = /^\/(?:dev|proc\/\d+(?:\/task\/\d+)?)\/fd$/;

/**
 * Follows symbolic links, and returns the path of the regular file, which need not exist. For
 * anything else, throws an Error that ends with `remedy`.
 */
export function regularFilePath(path: string, remedy = 'use a regular file'): string {
  // The kernel follows the links first, because it may forbid that (fs.protected_symlinks).
  const stats = unlessMissing(() => statSync(path));
  let target = path;
  for (let links = 0; links <= MAX_LINKS; links++) {
    const directory = unlessMissing(() => realpathSync.native(dirname(target)));
    if (directory === undefined) return target;
    if (DESCRIPTORS.test(directory)) throw new Error(`${path} is a file descriptor: ${remedy}`);
    const entry = join(directory, basename(target));
    if (unlessMissing(() => lstatSync(entry))?.isSymbolicLink() !== true) {
      if (stats?.isFile() === false) throw new Error(`${path} is ${typeOf(stats)}: ${remedy}`);
      return target;
    }
    const next = readlinkSync(entry);
    // Not `join`, which would remove a `..` that follows another link.
    target = isAbsolute(next) ? next : `${directory}/${next}`;
  }
  throw new Error(`${path} leads through more than ${MAX_LINKS} symbolic links: ${remedy}`);
}

function unlessMissing<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes(errorCode(error))) return undefined;
    throw error;
  }
}

function typeOf(stats: Stats): string {
  if (stats.isDirectory()) return 'a directory';
  if (stats.isFIFO()) return 'a named pipe';
  return stats.isSocket() ? 'a socket' : 'a device';
}
