// The live processes of a POSIX session, read from /proc (proc(5)).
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
  try {
    // A /proc of another PID namespace describes other processes.
    if (readlinkSync('/proc/self') !== String(process.pid)) return undefined;
  } catch {
    return undefined;
  }
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .flatMap((name) => {
      const stat = readStat(name);
      if (stat?.session !== session || 'ZX'.includes(stat.state)) return [];
      return [{ pid: Number(name), ...stat }];
    });
}

/** True if this process is in the foreground process group of a terminal. */
export function isInForeground(): boolean {
  const stat = readStat('self');
  return stat === undefined ? isatty(0) : stat.group === stat.foregroundGroup;
}

interface Stat extends Omit<ProcessEntry, 'pid'> {
  readonly state: string;
  readonly session: number;
  readonly foregroundGroup: number;
}

function readStat(pid: string): Stat | undefined {
  const text = readProcessFile(pid, 'stat');
  if (text === '') return undefined;
  // The command name in parentheses may contain anything. The first field after it is number 3 in
  // proc(5).
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  const field = (position: number): number => Number(fields[position - 3]);
  return {
    state: fields[0] ?? '',
    parentPid: field(4),
    group: field(5),
    session: field(6),
    foregroundGroup: field(8),
    ignoredSignals: field(33),
    caughtSignals: field(34),
  };
}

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

/** Returns '' if the process has just exited. */
function readProcessFile(pid: number | string, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'latin1');
  } catch {
    return '';
  }
}
