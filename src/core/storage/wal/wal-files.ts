// The WAL's file system interface and its node:fs implementation. The simulator substitutes its own
// disk, and tests inject faults.
import { close, constants, fdatasync, fstat, fsync, open, read, write } from 'node:fs';
import { mkdir, readdir, rename, rm } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { promisify } from 'node:util';
import { resourceErrorOf } from '../errors.ts';

/**
 * `read`: read-only. `create` (a new file) and `overwrite` (an existing file): writes are durable
 * after sync(). `durable`: an existing file, read-write; each write is on stable storage when it
 * resolves.
 */
export type WalFileMode = 'read' | 'create' | 'overwrite' | 'durable';

export interface WalFile {
  /** Size in bytes when the file was opened. */
  readonly size: number;
  /** Fills `target` from `position`; resolves with fewer bytes only at the end of the file. */
  read(target: Uint8Array, position: number): Promise<number>;
  /** Writes all of `bytes` or rejects. */
  write(bytes: Uint8Array, position: number): Promise<void>;
  sync(): Promise<void>;
  close(): Promise<void>;
}

export interface WalFiles {
  /**
   * Creates the directory and its missing parents; their directory entries are durable when it
   * resolves.
   */
  makeDirectory(directory: string): Promise<void>;
  /** Names of the files in the directory. */
  list(directory: string): Promise<readonly string[]>;
  open(path: string, mode: WalFileMode): Promise<WalFile>;
  rename(from: string, to: string): Promise<void>;
  remove(path: string): Promise<void>;
  /** Makes creations, renames and removals in the directory durable. */
  syncDirectory(directory: string): Promise<void>;
}

/**
 * How long to wait for closing connections to free file descriptors. The wait does not hold up the
 * cluster, because a leader whose log stalls transfers leadership.
 */
const FD_WAIT_MS = 10_000;
const FD_POLL_MS = 50;

/**
 * Retries `tryOpen` while the process or system is out of file descriptors or memory. Retrying is
 * safe because a failed open has changed nothing.
 */
export async function retryOnFileLimit<T>(tryOpen: () => Promise<T>): Promise<T> {
  const deadline = performance.now() + FD_WAIT_MS;
  for (;;) {
    try {
      return await tryOpen();
    } catch (error) {
      if (resourceErrorOf(error)?.kind !== 'limit' || performance.now() > deadline) throw error;
      await delay(FD_POLL_MS);
    }
  }
}

const openOnce = promisify(open);
const openFd = (path: string, flag: number, mode: number): Promise<number> =>
  retryOnFileLimit(() => openOnce(path, flag, mode));
const closeFd = promisify(close);
const syncFd = promisify(fsync);
const syncDataFd = promisify(fdatasync);
const statFd = promisify(fstat);

// On Linux, O_DSYNC writes and syncs in one call: one thread pool round trip instead of two. Other
// platforms use fdatasync: they lack O_DSYNC or, on macOS, it does not reach stable storage,
// whereas fdatasync flushes the drive cache.
const dsync = process.platform === 'linux' ? constants.O_DSYNC : 0;

const flags: Record<WalFileMode, number> = {
  read: constants.O_RDONLY,
  create: constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL,
  overwrite: constants.O_WRONLY,
  durable: constants.O_RDWR | dsync,
};

function writeOnce(fd: number, bytes: Uint8Array, from: number, position: number): Promise<number> {
  return new Promise((resolved, rejected) => {
    write(fd, bytes, from, bytes.length - from, position, (error, written) => {
      if (error) rejected(error);
      else resolved(written);
    });
  });
}

function readOnce(fd: number, target: Uint8Array, from: number, position: number): Promise<number> {
  return new Promise((resolved, rejected) => {
    read(fd, target, from, target.length - from, position, (error, got) => {
      if (error) rejected(error);
      else resolved(got);
    });
  });
}

async function openFile(path: string, mode: WalFileMode): Promise<WalFile> {
  const fd = await openFd(path, flags[mode], 0o640);
  const { size } = await statFd(fd);
  const syncAfterWrite = mode === 'durable' && dsync === 0;
  return {
    size,
    read: async (target, position) => {
      let done = 0;
      while (done < target.length) {
        const got = await readOnce(fd, target, done, position + done);
        if (got === 0) break;
        done += got;
      }
      return done;
    },
    write: async (bytes, position) => {
      let done = 0;
      while (done < bytes.length) {
        const written = await writeOnce(fd, bytes, done, position + done);
        if (written === 0) throw new Error('the write made no progress');
        done += written;
      }
      if (syncAfterWrite) await syncDataFd(fd);
    },
    sync: () => syncFd(fd),
    close: () => closeFd(fd),
  };
}

async function syncDirectory(directory: string): Promise<void> {
  const fd = await openFd(directory, constants.O_RDONLY, 0);
  try {
    await syncFd(fd);
  } finally {
    await closeFd(fd);
  }
}

/**
 * Creates `directory` and its missing parents, and makes each new directory entry durable. Resolves
 * with the topmost directory created.
 */
export async function makeDurableDirectory(directory: string): Promise<string | undefined> {
  const path = resolve(directory);
  const first = await mkdir(path, { recursive: true, mode: 0o750 });
  // `first` is the topmost directory created, so the entries from its parent down to `path` are
  // new. The last entry is synced even if nothing was created, because an earlier start may have
  // crashed between mkdir and sync.
  const top = dirname(first ?? path);
  for (let child = path; ; child = dirname(child)) {
    const parent = dirname(child);
    await syncDirectory(parent).catch((error: unknown) => {
      // A parent with mode 0711 can be traversed but not opened for syncing. Sync the child
      // instead: journaling file systems commit a directory's creation together with that
      // directory.
      if (resourceErrorOf(error)?.kind !== 'permission') throw error;
      return syncDirectory(child);
    });
    if (parent === top || parent === dirname(parent)) return first;
  }
}

/** The real disk. */
export const diskFiles: WalFiles = {
  makeDirectory: async (directory) => {
    await makeDurableDirectory(directory);
  },
  list: (directory) => readdir(directory),
  open: openFile,
  rename,
  remove: (path) => rm(path, { force: true }),
  syncDirectory,
};
