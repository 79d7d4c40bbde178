// Kills the program's process group if `rollcall run` dies first, for example from SIGKILL. Node
// has no parent-death signal, so a helper process in its own POSIX session waits for a pipe to
// close.
import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import type { Descendants } from './descendants.ts';

export interface Watchdog {
  /** Sets the process group to kill if this process dies. */
  readonly guard: (processGroup: number) => void;
  /** Stops the watchdog without killing the process group. */
  dismiss(): void;
  /** With `run --single`: the further processes that it kills, and the variable that marks them. */
  readonly descendants?: Descendants;
  readonly environment?: Readonly<Record<string, string>>;
}

const SHELL = '/bin/sh';
const SHELL_SCRIPT = `trap '' HUP INT QUIT TERM USR1 USR2; read -r group || exit; read -r _; kill -s KILL -- "-$group"`;
/**
 * For container images without a shell, at the cost of a second Node process. It also
 * kills the other process groups of the program's session.
 */
const NODE_SCRIPT = `for (const name of ['HUP', 'INT', 'QUIT', 'TERM', 'USR1', 'USR2']) process.on('SIG' + name, () => {});
const fs = require('node:fs');
const attempt = (action) => { try { return action(); } catch {} };
let group = 0;
function kill() {
  if (group <= 1) return;
  attempt(() => process.kill(-group, 'SIGKILL'));
  for (const pid of attempt(() => fs.readdirSync('/proc')) ?? []) attempt(() => {
    const [, , own, session] = fs.readFileSync('/proc/' + pid + '/stat', 'latin1').split(') ').pop().split(' ');
    if (Number(session) === group) process.kill(-own, 'SIGKILL');
  });
}
require('node:readline').createInterface(process.stdin).on('close', kill).on('line', (line) => { group = Number(line); });`;

export function startWatchdog(
  onError: (error: Error) => void,
  usesShell = existsSync(SHELL),
): Watchdog {
  const [file, args] = usesShell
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
