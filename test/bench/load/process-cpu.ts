// CPU time of running processes, from /proc. It is the most comparable figure across machines.
import { readFileSync } from 'node:fs';

/** Linux reports clock ticks; USER_HZ is 100 on every platform we run on. */
const ticksPerSecond = 100;

/** Total user and system seconds of these processes. An exited process counts as 0. */
export const cpuSeconds = (pids: readonly number[]): number =>
  pids.reduce((sum, pid) => sum + secondsOf(String(pid)), 0);

/** The positions of user time in /proc/PID/stat, after the command name. System time follows. */
const OWN_TIME = 11;
const CHILDREN_TIME = 13;

/** Total user and system seconds of this process's children that have exited. */
export const exitedChildrenSeconds = (): number => secondsOf('self', CHILDREN_TIME);

/** `path` is a path relative to /proc. */
function secondsOf(path: string, at = OWN_TIME): number {
  try {
    const stat = readFileSync(`/proc/${path}/stat`, 'utf8');
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    return (Number(fields[at]) + Number(fields[at + 1])) / ticksPerSecond;
  } catch {
    // The process has exited, so its time is unavailable.
    return 0;
  }
}
