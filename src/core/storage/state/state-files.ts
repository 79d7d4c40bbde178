// The file operations that the state store performs outside LevelDB. They are an interface so that
// tests can simulate a crash at each step.
import { readdir, readFile, rm, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { errorCode } from '../../../shared/lib/errors.ts';
import { diskFiles } from '../wal/wal-files.ts';

export interface StateFiles {
  /**
   * Creates the directory and its missing parents; their directory entries are durable when it
   * resolves.
   */
  makeDirectory(directory: string): Promise<void>;
  /** Names in the directory. */
  list(directory: string): Promise<readonly string[]>;
  rename(from: string, to: string): Promise<void>;
  /** Removes a file or a directory tree. A missing path is not an error. */
  remove(path: string): Promise<void>;
  /**
   * Creates a file. Its contents are durable when this resolves, its name once the directory is
   * synced.
   */
  write(path: string, bytes: Uint8Array): Promise<void>;
  /** Syncs an existing file, even one written through another descriptor. */
  syncFile(path: string): Promise<void>;
  /** Makes creations, renames and removals in the directory durable. */
  syncDirectory(directory: string): Promise<void>;
}

export const stateFiles: StateFiles = {
  makeDirectory: (directory) => diskFiles.makeDirectory(directory),
  list: (directory) => readdir(directory),
  rename: (from, to) => diskFiles.rename(from, to),
  remove: (path) => rm(path, { recursive: true, force: true }),
  async write(path, bytes) {
    const file = await diskFiles.open(path, 'create');
    try {
      await file.write(bytes, 0);
      await file.sync();
    } finally {
      await file.close();
    }
  },
  async syncFile(path) {
    const file = await diskFiles.open(path, 'read');
    try {
      await file.sync();
    } finally {
      await file.close();
    }
  },
  syncDirectory: (directory) => diskFiles.syncDirectory(directory),
};

/** The state store's paths. They share a parent, so one rename replaces one with another. */
export interface StatePaths {
  readonly parent: string;
  /** The active database. */
  readonly current: string;
  /** A snapshot that is being or has been received. */
  readonly incoming: string;
  /** The file that marks `incoming` as complete. */
  readonly marker: string;
  /** The previous database, after a snapshot replaced it. */
  readonly old: string;
}

export function statePaths(directory: string): StatePaths {
  return {
    parent: dirname(directory),
    current: directory,
    incoming: `${directory}.incoming`,
    marker: `${directory}.sealed`,
    old: `${directory}.old`,
  };
}

/** The paths that exist in the parent directory. */
export async function presentPaths(
  files: StateFiles,
  paths: StatePaths,
): Promise<ReadonlySet<string>> {
  const names = await files.list(paths.parent);
  return new Set(names.map((name) => join(paths.parent, name)));
}

/** Reads a small file, or returns undefined if it is missing. */
export async function readIfExists(path: string): Promise<Uint8Array | undefined> {
  return readFile(path).catch((error: unknown) => {
    if (isNotFound(error)) return undefined;
    throw error;
  });
}

/** Matches LevelDB's table and log files, which it creates only after its CURRENT file. */
export const DATA_FILE_PATTERN = /^\d+\.(ldb|sst|log)$/;

/** True if the LevelDB directory is missing or was never written to. */
export async function isEmptyStore(directory: string): Promise<boolean> {
  const names = await readdir(directory).catch((error: unknown): string[] => {
    if (isNotFound(error)) return [];
    throw error;
  });
  const files = names.filter((name) => DATA_FILE_PATTERN.test(name));
  const sizes = await Promise.all(files.map((name) => bytesUnder(join(directory, name))));
  return sizes.every((size) => size === 0);
}

/** Total size of the files under `path`. Approximate, because files change concurrently. */
export async function bytesUnder(path: string): Promise<number> {
  try {
    const found = await stat(path);
    if (!found.isDirectory()) return found.size;
    const sizes = await Promise.all(
      (await readdir(path)).map((name) => bytesUnder(join(path, name))),
    );
    return sizes.reduce((sum, size) => sum + size, 0);
  } catch (error) {
    if (isNotFound(error)) return 0;
    throw error;
  }
}

export function isNotFound(error: unknown): boolean {
  return errorCode(error) === 'ENOENT';
}
