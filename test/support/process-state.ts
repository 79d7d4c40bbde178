// Reads process state from /proc (proc(5)).
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { constants } from 'node:os';

/** False on macOS, and under .ci/macos-limits. */
export const hasProc = existsSync('/proc/self/stat');

/** One letter: T is stopped, Z a zombie. undefined: there is no such process. */
export function processState(pid: number): string | undefined {
  if (!hasProc)
    return spawnSync('ps', ['-o', 'stat=', '-p', String(pid)], {
      encoding: 'utf8',
    }).stdout.trim()[0];
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    // The name in parentheses may contain any character, including parentheses.
    return stat.slice(stat.lastIndexOf(')') + 2, stat.lastIndexOf(')') + 3);
  } catch {
    return undefined;
  }
}

/** A zombie counts as gone, unless the host has no /proc. */
export function isGone(pid: number): boolean {
  if (!hasProc) return !acceptsSignals(pid);
  const state = processState(pid);
  return state === undefined || state === 'Z' || state === 'X';
}

function acceptsSignals(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}

/** The child pids of a process; none if it is gone or there is no /proc. */
export function childrenOf(pid: number): readonly number[] {
  // A Go program starts children from any of its threads.
  return orNone(() => readdirSync(`/proc/${pid}/task`))
    .flatMap((thread) =>
      orNone(() => readFileSync(`/proc/${pid}/task/${thread}/children`, 'utf8').split(' ')),
    )
    .map(Number)
    .filter(Boolean);
}

/** The process or thread may have ended. */
function orNone(read: () => readonly string[]): readonly string[] {
  try {
    return read();
  } catch {
    return [];
  }
}

/** The total time that a process's main thread has waited for a CPU (proc(5), schedstat). */
export function runDelayMs(pid: number): number | undefined {
  try {
    const nanoseconds = Number(readFileSync(`/proc/${pid}/schedstat`, 'utf8').split(' ')[1]);
    return Number.isFinite(nanoseconds) ? nanoseconds / 1e6 : undefined;
  } catch {
    return undefined;
  }
}

/** The ids of the threads that do not block the signal. The main thread's id is the pid. */
export function threadsAccepting(pid: number, signal: NodeJS.Signals): readonly number[] {
  const bit = 1n << BigInt(constants.signals[signal] - 1);
  const accepts = (id: string): boolean => {
    const status = readFileSync(`/proc/${pid}/task/${id}/status`, 'utf8');
    return (BigInt(`0x${/SigBlk:\s(\w+)/.exec(status)?.[1]}`) & bit) === 0n;
  };
  return readdirSync(`/proc/${pid}/task`).filter(accepts).map(Number);
}
