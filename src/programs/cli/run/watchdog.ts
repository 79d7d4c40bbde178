// Kills the program's process group if `rollcall run` dies first, for example from SIGKILL. Node
// has no parent-death signal, so a helper process in its own POSIX session waits for a pipe to
// close.
import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { Descendants } from './descendants.ts';
import { LeaseWatchdog } from './lease-watchdog.ts';

export interface Watchdog {
  /** Sets the process group to kill if this process dies. */
  readonly guard: (processGroup: number) => void;
  /** Stops the watchdog without killing the process group. */
  dismiss(): void;
}

const SHELL = '/bin/sh';
const SHELL_SCRIPT = `trap '' HUP INT QUIT TERM USR1 USR2; read -r group || exit; read -r _; kill -s KILL -- "-$group"`;

export function startWatchdog(
  warn: (line: string) => void,
  usesShell = existsSync(SHELL),
): Watchdog {
  if (!usesShell) return startWithoutShell(warn);
  const args = ['-c', SHELL_SCRIPT, 'rollcall-watchdog'];
  const child = spawn(SHELL, args, { stdio: ['pipe', 'ignore', 'ignore'], detached: true });
  child.on('error', ({ message }) =>
    warn(`the program will keep running if this command is killed: ${message}`),
  );
  child.unref();
  child.stdin?.on('error', () => undefined);
  return {
    guard: (processGroup) => void child.stdin?.write(`${processGroup}\n`),
    dismiss: () => void child.kill('SIGKILL'),
  };
}

/** Costs a second Node process, which also kills the descendants outside the process group. */
function startWithoutShell(warn: (line: string) => void): Watchdog {
  let descendants: Descendants | undefined;
  const watchdog = new LeaseWatchdog(
    () => ({ markers: undefined, lineage: descendants?.lineage, deadlineMs: undefined }),
    warn,
  );
  watchdog.start();
  return {
    guard(processGroup) {
      descendants = new Descendants(undefined, () => watchdog.pid);
      descendants.setProgram(processGroup);
      watchdog.update();
    },
    dismiss() {
      descendants = undefined;
      watchdog.close();
    },
  };
}
