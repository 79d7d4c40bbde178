// The ProgramHost implementation that `rollcall run` uses on the real operating system.
import { type ChildProcess, spawn } from 'node:child_process';
import {
  accessSync,
  closeSync,
  constants as fileModes,
  existsSync,
  openSync,
  readSync,
} from 'node:fs';
import { connect } from 'node:net';
import { constants } from 'node:os';
import { delimiter, join } from 'node:path';
import { isSelfConnection } from '../../../shared/net/sockets/self-connection.ts';
import { CommandFailed } from '../context.ts';
import { isInForeground } from './process-table.ts';
import { ProcessTree } from './process-tree.ts';
import {
  type PortState,
  STOP_SIGNALS,
  isStopSignal,
  FORWARDED_SIGNALS,
  type StartOptions,
  type ProgramHost,
  type RunningProgram,
} from './program-host.ts';
import { startWatchdog } from './watchdog.ts';
import { isClosedLocally } from './closed-port.ts';

/** Shell exit codes for a program that is missing or not executable. */
const NOT_FOUND = 127;
const NOT_EXECUTABLE = 126;
const CONNECT_TIMEOUT_MS = 1000;

export const processHost: ProgramHost = {
  start,
  onSignal(listener) {
    for (const signal of [...STOP_SIGNALS, ...FORWARDED_SIGNALS])
      process.on(signal, () => listener(signal));
  },
  probePort,
  isInForeground,
};

/** The program runs in its own POSIX session, so that Ctrl-C reaches it only after the drain. */
async function start(
  [file = '', ...args]: readonly string[],
  { onOrphans, warn, environment, containment }: StartOptions = {},
  clientName?: string,
): Promise<RunningProgram> {
  const contained = containment?.prepare();
  const watchdog = contained?.watchdog ?? startWatchdog((line) => warn?.(line));
  let child: ChildProcess;
  try {
    const env = {
      ROLLCALL_CLIENT_NAME: clientName,
      ...process.env,
      ...environment,
      ...contained?.environment,
    };
    child = spawn(file, args, { stdio: 'inherit', detached: true, env });
    if (child.pid === undefined) throw await new Promise((resolve) => child.once('error', resolve));
  } catch (error) {
    watchdog.dismiss();
    throw spawnError(file, error as NodeJS.ErrnoException);
  }
  watchdog.guard(child.pid);
  // Ignore the 'error' event of a failed `kill`: its return value reports the failure too.
  child.on('error', () => undefined);
  const tree = new ProcessTree(child.pid, contained?.descendants);
  let hasEnded = false;
  const waitForAll = async (code: number | null, signal: NodeJS.Signals | null) => {
    const exitCode = code ?? 128 + (signal === null ? 0 : constants.signals[signal]);
    await tree.reap(signal !== null, () => onOrphans?.(exitCode));
    hasEnded = true;
    watchdog.dismiss();
    return exitCode;
  };
  return {
    ended: new Promise((resolve) => {
      child.once('exit', (code, signal) => resolve(waitForAll(code, signal)));
    }),
    kill(signal, scope = isStopSignal(signal) ? 'tree' : 'program') {
      if (hasEnded) return true;
      if (scope !== 'program') return scope === 'all' ? tree.stopAll(signal) : tree.stop(signal);
      return child.kill(signal) || (child.exitCode ?? child.signalCode) !== null;
    },
  };
}

/** Throws like `start` if the program is missing or not executable. */
export function requireProgram(file: string): void {
  try {
    // A search in PATH skips files that are not executable.
    accessSync(findProgram(file) ?? '', file.includes('/') ? fileModes.X_OK : fileModes.F_OK);
  } catch (error) {
    throw spawnError(file, error as NodeJS.ErrnoException);
  }
}

export function spawnError(file: string, { code, message }: NodeJS.ErrnoException): CommandFailed {
  // An unreadable directory in PATH gives EACCES for a program that does not exist.
  const isMissing =
    code === 'ENOENT' ||
    (code === 'EACCES' && !file.includes('/') && findProgram(file) === undefined);
  if (code === 'EACCES' && !isMissing) {
    return new CommandFailed(`${file}: is not executable`, NOT_EXECUTABLE);
  }
  if (!isMissing) {
    return new CommandFailed(`${file}: cannot be started: ${message}`, NOT_EXECUTABLE);
  }
  const path = findProgram(file);
  const problem =
    path === undefined
      ? `there is no such program${missingAdvice(file)}`
      : interpreterProblem(path);
  return new CommandFailed(`${file}: ${problem}`, NOT_FOUND);
}

function missingAdvice(file: string): string {
  if (file.startsWith('~')) return ': no shell runs it, so ~ is not expanded: use the full path';
  if (existsSync(file)) return ` in PATH: use ./${file}`;
  return /\s/.test(file)
    ? ': pass its arguments separately, or put sh -c before the quoted command'
    : '';
}

/** A program that exists fails with ENOENT if its interpreter or dynamic loader does not. */
function interpreterProblem(path: string): string {
  const head = Buffer.alloc(256);
  try {
    const descriptor = openSync(path, 'r');
    readSync(descriptor, head);
    closeSync(descriptor);
  } catch {
    // A program may be executable without being readable.
  }
  const [, interpreter, cr] = /^#![ \t]*([^\s\0]+)(\r)?/.exec(head.toString()) ?? [];
  if (cr !== undefined) return 'its #! line ends in CRLF: convert the file to LF line endings';
  return `its interpreter ${interpreter ?? 'or dynamic loader'} does not exist`;
}

const findProgram = (file: string): string | undefined =>
  (file.includes('/') ? [''] : (process.env['PATH'] ?? '').split(delimiter))
    .map((directory) => join(directory, file))
    .find((path) => existsSync(path));

/**
 * Probes a TCP port. Closes with a FIN and reads whatever the server sends, because a TCP reset
 * would crash some servers.
 */
function probePort(host: string, port: number): Promise<PortState> {
  const socket = connect({ host, port });
  const timeout = setTimeout(() => socket.destroy(), CONNECT_TIMEOUT_MS).unref();
  return new Promise((resolve) => {
    socket.once('connect', () => {
      const isAccepted = !isSelfConnection(socket);
      timeout.refresh();
      if (isAccepted) socket.resume().unref().end();
      else socket.destroy();
      resolve(isAccepted ? 'open' : 'closed');
    });
    socket.on('error', (error) => resolve(isClosedLocally(error, port) ? 'closed' : 'unknown'));
    socket.once('close', () => {
      clearTimeout(timeout);
      resolve('unknown');
    });
  });
}
