// One run of the command of `watch --exec`.
import { type ChildProcess, spawn } from 'node:child_process';
import { spawnError } from '../run/process-host.ts';

/** The time from SIGTERM to SIGKILL. */
const KILL_AFTER_MS = 5000;

/**
 * Resolves with '' if the command exits with 0, and otherwise with how it ended. Rejects with
 * CommandFailed if it cannot be started. `stop` terminates the command and its children.
 */
export async function runHandler(
  [file = '', ...args]: readonly string[],
  input: string,
  stop: AbortSignal,
): Promise<string> {
  let child: ChildProcess;
  try {
    // In its own process group, so that a signal reaches the children of a script too.
    child = spawn(file, args, { stdio: ['pipe', 'inherit', 'inherit'], detached: true });
    if (child.pid === undefined) throw await new Promise((resolve) => child.once('error', resolve));
  } catch (error) {
    throw spawnError(file, error as NodeJS.ErrnoException);
  }
  // A command need not read its input.
  child.stdin?.on('error', () => undefined).end(input);
  let timer: NodeJS.Timeout | undefined;
  const kill = (): void => signalGroup(child, 'SIGKILL');
  const terminate = (): void => {
    signalGroup(child, 'SIGTERM');
    timer = setTimeout(kill, KILL_AFTER_MS);
  };
  if (stop.aborted) terminate();
  else stop.addEventListener('abort', terminate);
  // A second signal ends this process at once.
  process.once('exit', kill);
  try {
    await new Promise((resolve) => child.once('exit', resolve));
    const { exitCode: code, signalCode: signal } = child;
    if (code === 0) return '';
    return code === null ? `was ended by ${signal}` : `exited with code ${code}`;
  } finally {
    // Children of a stopped run must not overlap with the next run.
    if (stop.aborted) kill();
    clearTimeout(timer);
    stop.removeEventListener('abort', terminate);
    process.off('exit', kill);
    child.stdin?.destroy();
  }
}

export function signalGroup(child: ChildProcess, signal: NodeJS.Signals): void {
  if (child.pid === undefined) return;
  try {
    process.kill(-child.pid, signal);
  } catch {
    // The group is gone, or the system has no process groups.
    child.kill(signal);
  }
}
