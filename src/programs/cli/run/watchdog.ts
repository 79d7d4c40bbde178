// Kills the program's process group if `rollcall run` dies first, for example from SIGKILL. Node
// has no parent-death signal, so a helper process in its own POSIX session waits for a pipe to
// close.
import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';

export interface Watchdog {
  /** Sets the process group to kill if this process dies. */
  guard(processGroup: number): void;
  /** Stops the watchdog without killing the process group. */
  dismiss(): void;
}

const SHELL = '/bin/sh';
const SHELL_SCRIPT = `trap '' HUP INT QUIT TERM USR1 USR2; read -r group || exit; read -r _; kill -s KILL -- "-$group"`;
/** For container images without a shell, at the cost of a second Node process. */
const NODE_SCRIPT = `for (const name of ['HUP', 'INT', 'QUIT', 'TERM', 'USR1', 'USR2']) process.on('SIG' + name, () => {});
const group = Number(require('node:fs').readFileSync(0, 'utf8'));
if (group > 1) process.kill(-group, 'SIGKILL');`;

export function startWatchdog(
  onError: (error: Error) => void,
  hasShell = existsSync(SHELL),
): Watchdog {
  const [file, args] = hasShell
    ? [SHELL, ['-c', SHELL_SCRIPT, 'rollcall-watchdog']]
    : [process.execPath, ['-e', NODE_SCRIPT, 'rollcall-watchdog']];
  const env = { ...process.env, NODE_OPTIONS: '' };
  const child = spawn(file, args, { stdio: ['pipe', 'ignore', 'ignore'], detached: true, env });
  child.on('error', onError).unref();
  child.stdin?.on('error', () => undefined);
  return {
    guard: (processGroup) => void child.stdin?.write(`${processGroup}\n`),
    dismiss: () => void child.kill('SIGKILL'),
  };
}
