// The data directory lock: a listening Unix socket in the directory. The kernel closes it no matter
// how the process dies, containers that share the volume see it, and it does not rely on pids.
import { access, constants, readdir, rm } from 'node:fs/promises';
import { connect, createServer, type Server } from 'node:net';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { errorCode, messageOf } from '../../../shared/lib/errors.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import {
  DataDirError,
  DiskError,
  fileSystemError,
  resourceErrorOf,
  isReadOnly,
  isDiskFault,
} from '../errors.ts';
import { openSocketDirectory, type SocketDirectory } from './socket-directory.ts';

export interface DataDirLock {
  release(): Promise<void>;
}

/**
 * The state that a process reports on its lock socket. It goes from `claiming` to `holding` once no
 * other socket in the directory is live. A process that closes the connection without responding is
 * taken to be `leaving` (exiting or releasing the lock).
 */
type State = 'claiming' | 'holding' | 'leaving';

interface Owner {
  readonly state: State;
  /** For messages, such as `process 4711 on host-a`; '' if unknown. */
  readonly label: string;
}

const namePattern = /^lock-[0-9a-f]{16}\.sock$/;
const probeTimeoutMs = 500;
const claimTimeoutMs = 5_000;
const pollMs = 20;

/**
 * Acquires the lock.
 *
 * Each process listens on a uniquely named socket before it looks for others, so of two processes
 * at least the later one sees the other. A claimant yields immediately to a holder or to a claimant
 * with a lower name; otherwise it waits until the other exits or holds the lock. So there are never
 * two holders, and exactly one of several simultaneous claimants wins. A socket that is bound but
 * not yet listening looks dead and may be removed. That is safe because only the holder removes
 * dead sockets, so the owner of the removed socket finds the lock taken.
 *
 * @throws DataDirError (exit code 14) if another process holds the lock, or the file system has no
 * Unix sockets.
 * @throws DiskError (exit code 10) if the socket file cannot be created, for example on a file
 * system remounted read-only after an error.
 */
export async function lockDataDir(directory: string, uniqueName: string): Promise<DataDirLock> {
  const name = `lock-${uniqueName}.sock`;
  const sockets = openSocketDirectory(directory);
  let state: State = 'claiming';
  const server = createServer((socket) => {
    socket.on('error', () => socket.destroy());
    socket.unref();
    socket.end(`${state} process ${process.pid} on ${hostname()}\n`);
  });
  const release = async (): Promise<void> => {
    await new Promise<void>((closed) => void server.close(() => closed()));
    await rm(join(directory, name), { force: true });
  };
  try {
    await listen(server, sockets.pathOf(name)).catch(async (error: unknown) => {
      if (await lacksSockets(directory, error))
        throw fileSystemError(directory, 'hold the Unix socket that locks it', error);
      if (isDiskFault(error) || resourceErrorOf(error) !== undefined)
        throw new DiskError(`Locking the data-dir ${directory}`, error);
      const reason = messageOf(error);
      throw new DataDirError(
        EXIT.dataDirRefused,
        `The data-dir ${directory} cannot be locked: ${reason}`,
        error,
      );
    });
    const dead = await resolveContention(directory, name, sockets);
    state = 'holding';
    for (const entry of dead) await rm(join(directory, entry), { force: true });
    return { release };
  } catch (error) {
    await release();
    throw error;
  } finally {
    sockets.close();
  }
}

/**
 * Acquires the lock for a read-only tool. On a read-only file system no lock can be taken, so this
 * checks that no live process uses the directory and returns undefined. A node cannot start on a
 * read-only mount, but nothing stops one from starting through another, writable mount of the
 * directory.
 *
 * @throws the same errors as lockDataDir.
 */
export async function lockToRead(
  directory: string,
  uniqueName: string,
): Promise<DataDirLock | undefined> {
  try {
    return await lockDataDir(directory, uniqueName);
  } catch (error) {
    if (!(error instanceof DiskError && isReadOnly(error.cause))) throw error;
    await rejectIfInUse(directory);
    return undefined;
  }
}

/** Some file systems reject a socket with a permission error, even in a writable directory. */
async function lacksSockets(directory: string, error: unknown): Promise<boolean> {
  if (!['ENOTSUP', 'EACCES', 'EPERM'].includes(errorCode(error))) return false;
  return access(directory, constants.W_OK | constants.X_OK).then(
    () => true,
    () => false,
  );
}

async function rejectIfInUse(directory: string): Promise<void> {
  const sockets = openSocketDirectory(directory);
  try {
    for (const entry of await readdir(directory)) {
      if (!namePattern.test(entry)) continue;
      const owner = await probeOwner(sockets.pathOf(entry));
      if (owner !== undefined) throw inUseError(directory, owner.label);
    }
  } finally {
    sockets.close();
  }
}

/** Resolves with the names of dead sockets once this claimant may hold the lock. */
async function resolveContention(
  directory: string,
  name: string,
  sockets: SocketDirectory,
): Promise<readonly string[]> {
  const deadline = performance.now() + claimTimeoutMs;
  for (;;) {
    const entries = (await readdir(directory)).filter((entry) => namePattern.test(entry));
    if (!entries.includes(name)) throw inUseError(directory, '');
    const dead: string[] = [];
    let contender: Owner | undefined;
    for (const entry of entries) {
      if (entry === name) continue;
      const owner = await probeOwner(sockets.pathOf(entry));
      if (owner === undefined) dead.push(entry);
      else if (owner.state === 'holding' || (owner.state === 'claiming' && entry < name)) {
        throw inUseError(directory, owner.label);
      } else contender = owner;
    }
    if (contender === undefined) return dead;
    if (performance.now() > deadline) throw inUseError(directory, contender.label);
    await delay(pollMs);
  }
}

function inUseError(directory: string, label: string): DataDirError {
  const by = label === '' ? 'another process' : label;
  return new DataDirError(EXIT.dataDirRefused, `The data-dir ${directory} is in use by ${by}`);
}

function listen(server: Server, path: string): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen({ path, exclusive: true }, () => {
      server.off('error', reject);
      server.unref();
      resolve();
    });
  });
}

/**
 * Probes a lock socket. Returns undefined if nothing listens. A listener that does not respond
 * counts as a holder, because it may be paused.
 * @throws DiskError on a resource or permission error.
 */
function probeOwner(path: string): Promise<Owner | undefined> {
  return new Promise((resolve, reject) => {
    let response = '';
    const socket = connect({ path });
    const finish = (owner: Owner | undefined): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(owner);
    };
    const timer = setTimeout(() => finish({ state: 'holding', label: '' }), probeTimeoutMs);
    socket.setEncoding('utf8');
    socket.on('data', (text: string) => (response += text.slice(0, 1024)));
    socket.on('end', () => {
      finish(parseOwner(response));
    });
    socket.on('error', (error: NodeJS.ErrnoException) => {
      if (resourceErrorOf(error) !== undefined) {
        clearTimeout(timer);
        return reject(new DiskError('Checking the lock of the data-dir', error));
      }
      if (error.code === 'ECONNREFUSED' || error.code === 'ENOENT') finish(undefined);
      else finish({ state: error.code === 'ECONNRESET' ? 'leaving' : 'holding', label: '' });
    });
  });
}

function parseOwner(response: string): Owner {
  if (response === '') return { state: 'leaving', label: '' };
  const [, state, label] = /^(claiming|holding) (.*)\n$/.exec(response) ?? [];
  return { state: state === 'claiming' ? 'claiming' : 'holding', label: label ?? '' };
}
