// The processes of this host, read from /proc (proc(5)).
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { constants } from 'node:os';
import { isatty } from 'node:tty';

export interface ProcessEntry {
  readonly pid: number;
  readonly parentPid: number;
  /** The process group id. */
  readonly group: number;
  /** Bit masks of signals: bit 0 is signal 1. */
  readonly ignoredSignals: number;
  readonly caughtSignals: number;
}

/**
 * Omits zombies, which accumulate in a container without an init process. Returns undefined if
 * /proc is unavailable.
 */
export function sessionProcesses(session: number): readonly ProcessEntry[] | undefined {
  return allPids()?.flatMap((pid) => {
    const stat = readStat(pid);
    return stat?.session !== session || hasExited(stat) ? [] : [stat];
  });
}

/** Returns undefined if /proc is unavailable. */
export function allPids(): readonly number[] | undefined {
  try {
    // A /proc of another PID namespace describes other processes.
    if (readlinkSync('/proc/self') !== String(process.pid)) return undefined;
  } catch {
    return undefined;
  }
  return readdirSync('/proc').map(Number).filter(Boolean);
}

/** True if this process is in the foreground process group of a terminal. */
export function isInForeground(): boolean {
  const stat = readStat('self');
  return stat === undefined ? isatty(0) : stat.group === stat.foregroundGroup;
}

export interface Stat extends ProcessEntry {
  readonly state: string;
  readonly session: number;
  readonly foregroundGroup: number;
  readonly threads: number;
  /** In clock ticks since boot. Together with the pid, it identifies the process. */
  readonly startTime: number;
}

export function readStat(pid: number | 'self'): Stat | undefined {
  const text = readProcessFile(pid, 'stat');
  if (text === '') return undefined;
  // The command name in parentheses may contain anything. The first field after it is number 3 in
  // proc(5).
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  const field = (position: number): number => Number(fields[position - 3]);
  return {
    pid: Number.parseInt(text, 10),
    state: fields[0] ?? '',
    parentPid: field(4),
    group: field(5),
    session: field(6),
    foregroundGroup: field(8),
    threads: field(20),
    startTime: field(22),
    ignoredSignals: field(33),
    caughtSignals: field(34),
  };
}

/** A process whose main thread has exited is shown as a zombie while its other threads run. */
export const hasExited = (stat: Stat | undefined): boolean =>
  stat === undefined || ('ZX'.includes(stat.state) && stat.threads <= 1);

export const hasSignal = (mask: number, signal: NodeJS.Signals): boolean =>
  ((mask >> (constants.signals[signal] - 1)) & 1) === 1;

/** True for a shell, including one that is running a script. */
export const isShell = ({ pid }: ProcessEntry): boolean =>
  /^(?:[^\0]*\/)?(?:a|ba|da|k|mk|z)?sh\0/.test(readProcessFile(pid, 'cmdline'));

/** True for npm, npx, pnpm and Yarn, which run their command through a shell. */
export const isPackageManager = ({ pid }: ProcessEntry): boolean =>
  /^(?:[^\0]*node\0)?(?:[^\0 ]*\/)?(?:npm|npx|pnpm|yarn)(?:\.[cm]?js)?[\0 ]/.test(
    readProcessFile(pid, 'cmdline'),
  );

/** True for su and runuser, which kill their command 2 s after a stop signal. */
export const isSu = ({ pid }: ProcessEntry): boolean =>
  /^(?:su|runuser)\n/.test(readProcessFile(pid, 'comm'));

/** Returns the error code, if any. A negative pid is a process group. */
export function sendSignal(pid: number, signal: NodeJS.Signals | 0): string | undefined {
  try {
    process.kill(pid, signal);
    return undefined;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code;
  }
}

/** Returns '' if the process has just exited, or if the file is not readable. */
export function readProcessFile(pid: number | 'self', name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'latin1');
  } catch {
    return '';
  }
}
