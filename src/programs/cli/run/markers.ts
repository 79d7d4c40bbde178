// Values that a process inherits across fork, exec and setsid. They identify a daemon as a
// descendant after its parent has exited. Each one covers a case in which the others are lost.
import { spawnSync } from 'node:child_process';
import { randomBytes, randomInt } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { allPids, readProcessFile, readStat } from './process-table.ts';

export interface Markers {
  /**
   * The name of an environment variable, as in Jenkins. A nested `run` adds its own. Lost with
   * `env -i`, `sudo` or a new process title, and unreadable in a process of another user.
   */
  readonly variable: string;
  /** The soft RLIMIT_LOCKS, which Linux does not enforce. Always readable, but PAM may reset it. */
  readonly lockLimit: string | undefined;
  /** The timer slack in nanoseconds. It survives PAM, but reading it needs CAP_SYS_NICE. */
  readonly timerSlack: string | undefined;
}

const MAX_ADDED_SLACK_NS = 20_000;
const PRLIMIT_TIMEOUT_MS = 5000;

/** Sets the markers that this host supports on this process, except the variable. */
export function markThisProcess(): Markers {
  return {
    variable: `ROLLCALL_RUN_${randomBytes(12).toString('hex').toUpperCase()}`,
    lockLimit: setLockLimit(),
    timerSlack: setTimerSlack(),
  };
}

/**
 * `uncertain`: the process has only the timer slack, which has so few values that an unrelated
 * process may have set the same one. `since` is the program's start time, in clock ticks.
 */
export function markOf(
  pid: number,
  { variable, lockLimit, timerSlack }: Markers,
  since: number,
): 'marked' | 'uncertain' | 'none' {
  if (lockLimit !== undefined && lockLimitOf(pid) === lockLimit) return 'marked';
  if (readProcessFile(pid, 'environ').includes(`${variable}=`)) return 'marked';
  // The slack is unique only in this PID namespace.
  if (timerSlack !== undefined && timerSlackOf(pid) === timerSlack && isInThisNamespace(pid))
    return hasRelatedGroup(pid, since) ? 'marked' : 'uncertain';
  return 'none';
}

/** A descendant leaves this control group only for a login session that `su` or `sudo` opens. */
function hasRelatedGroup(pid: number, since: number): boolean {
  const group = groupOf(pid);
  if (group === groupOf('self')) return true;
  const isOlder = (other: number): boolean =>
    (readStat(other)?.startTime ?? since) < since && groupOf(other) === group;
  return /\/session-\w+\.scope$/m.test(group) && allPids()?.some(isOlder) === false;
}

const groupOf = (pid: number | 'self'): string => readProcessFile(pid, 'cgroup');

function setLockLimit(): string | undefined {
  const limit = String(randomInt(2 ** 40, 2 ** 48));
  const args = ['--pid', String(process.pid), `--locks=${limit}:`];
  spawnSync('prlimit', args, { stdio: 'ignore', timeout: PRLIMIT_TIMEOUT_MS });
  return lockLimitOf('self') === limit ? limit : undefined;
}

function setTimerSlack(): string | undefined {
  if (!hasSysNice()) return undefined;
  const baseNs = Number(timerSlackOf('self'));
  for (let attempt = 0; attempt < 5; attempt++) {
    // An odd number is unlikely to be configured for another program.
    const slack = String(baseNs + 2 * randomInt(1, MAX_ADDED_SLACK_NS / 2) + 1);
    try {
      writeFileSync('/proc/self/timerslack_ns', slack);
    } catch {
      return undefined;
    }
    // There are few values, so check for a collision. Writing first also covers simultaneous starts.
    const owners = allPids()?.filter((pid) => timerSlackOf(pid) === slack);
    if (owners?.join() === String(process.pid)) return slack;
  }
  return undefined;
}

const lockLimitOf = (pid: number | 'self'): string | undefined =>
  /^Max file locks +(\d+)/m.exec(readProcessFile(pid, 'limits'))?.[1];

const timerSlackOf = (pid: number | 'self'): string => readProcessFile(pid, 'timerslack_ns').trim();

/** A nested namespace adds a pid to this line. */
const isInThisNamespace = (pid: number): boolean =>
  /^NSpid:\t\d+$/m.test(readProcessFile(pid, 'status'));

/** CAP_SYS_NICE is capability 23. */
const hasSysNice = (): boolean =>
  /^CapEff:\t\w{10}[89a-f]/m.test(readProcessFile('self', 'status'));
