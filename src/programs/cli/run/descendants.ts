// Finds and kills the descendants of a program, including daemons, for `run --single` and its
// watchdog. A subreaper needs native code and a cgroup needs root, so this reads /proc instead.
import { setTimeout as delay } from 'node:timers/promises';
import { markOf, type Markers } from './markers.ts';
import { allPids, hasExited, readStat, sendSignal, type Stat } from './process-table.ts';

/** How often to call `list`, so that a process is known before its parent exits. */
export const SCAN_EVERY_MS = 1000;
/** After a longer pause between scans, a remembered session id may have been reused. */
const STALE_AFTER_MS = 5 * SCAN_EVERY_MS;
const MAX_PASSES = 10;
const KILL_EVERY_MS = 10;
const RETRY_DENIED_MS = 1000;

/** What one process has learned about the descendants, as JSON for another. */
export interface Lineage {
  /** The program's pid, which is also its process group id. Absent until it has started. */
  readonly program: number | undefined;
  /** No process with an earlier start time is a descendant. */
  readonly since: number;
  readonly members: readonly (readonly [pid: number, startTime: number])[];
}

interface Outsider extends Stat {
  /** Its markers were read twice. Once is not enough: the environment is empty during an exec. */
  readonly isSettled: boolean;
}

export class Descendants {
  readonly #markers: Markers | undefined;
  /** The watchdog has inherited the markers too. */
  readonly #watchdogPid: () => number | undefined;
  /** Start times by pid. */
  readonly #members = new Map<number, number>();
  readonly #outsiders = new Map<number, Outsider>();
  readonly #uncertain = new Set<number>();
  #sessions = new Set<number>();
  #program: number | undefined;
  #since = (readStat('self')?.startTime ?? 0) + 1;
  #scannedAtMs = performance.now();
  #isKilling = false;
  #isClosed = false;

  constructor(markers: Markers | undefined, watchdogPid: () => number | undefined) {
    this.#markers = markers;
    this.#watchdogPid = watchdogPid;
  }

  get lineage(): Lineage {
    return { program: this.#program, since: this.#since, members: [...this.#members] };
  }

  /** Processes that may be descendants, but get no signal. */
  get uncertain(): ReadonlySet<number> {
    return this.#uncertain;
  }

  /** Call before the program is reaped. */
  setProgram(pid: number): void {
    const since = readStat(pid)?.startTime ?? this.#since;
    this.merge({ program: pid, since, members: [[pid, since]] });
  }

  merge({ program, since, members }: Lineage): void {
    this.#program = program;
    this.#since = since;
    for (const [pid, startTime] of members) {
      if (this.#members.get(pid) === startTime || readStat(pid)?.startTime !== startTime) continue;
      this.#members.set(pid, startTime);
      this.#outsiders.delete(pid);
      if (pid === program) this.#sessions.add(pid);
    }
  }

  /** The live descendants, including the program. Returns undefined if /proc is unavailable. */
  list(): readonly Stat[] | undefined {
    if (performance.now() - this.#scannedAtMs > STALE_AFTER_MS) this.#sessions.clear();
    let found = this.#scan(false);
    // An empty result releases the lease, so it must not rest on the cache: pids are reused.
    if (found?.live.length === 0) found = this.#scan(true);
    // A process that has exited during a scan may have forked after /proc was listed.
    for (let pass = 0; pass < MAX_PASSES && found?.live.length === 0 && found.hasExits; pass++)
      found = this.#scan(false);
    this.#sessions = new Set(found?.live.map(({ session }) => session));
    this.#scannedAtMs = performance.now();
    return found?.live;
  }

  /** Sends SIGKILL until no descendant is left, because one can fork before its signal arrives. */
  async kill(): Promise<void> {
    if (this.#isKilling) return;
    this.#isKilling = true;
    // Scan first: the children of a killed process no longer name it as their parent.
    let live = this.list() ?? [];
    // The group covers processes that /proc hides or lacks.
    const program = this.#program;
    if (program !== undefined && (this.#members.has(program) || readStat(program) === undefined))
      sendSignal(-program, 'SIGKILL');
    while (live.length > 0) {
      const isDenied = live.map(({ pid }) => sendSignal(pid, 'SIGKILL')).every(Boolean);
      await delay(isDenied ? RETRY_DENIED_MS : KILL_EVERY_MS);
      live = this.#isClosed ? [] : (this.list() ?? []);
    }
    this.#isKilling = false;
  }

  /** Call once all have ended. The next program has the same markers, and must not be killed. */
  close(): void {
    this.#isClosed = true;
  }

  /** Unless `isFull`, skips settled outsiders, so that other processes cost almost nothing. */
  #scan(isFull: boolean): { live: readonly Stat[]; hasExits: boolean } | undefined {
    const pids = allPids();
    if (pids === undefined) return undefined;
    const listed = new Set(pids);
    for (const known of [this.#members, this.#outsiders])
      for (const pid of known.keys()) if (!listed.has(pid)) known.delete(pid);
    const live: Stat[] = [];
    const others: Stat[] = [];
    let hasExits = false;
    for (const pid of pids) {
      const known = this.#outsiders.get(pid);
      if (!isFull && known?.isSettled) continue;
      const stat = readStat(pid);
      const isKnown = known !== undefined && known.startTime === stat?.startTime;
      const isMember = stat !== undefined && this.#members.get(pid) === stat.startTime;
      this.#members.delete(pid);
      if (stat === undefined || hasExited(stat)) {
        hasExits ||= !isKnown;
        if (stat !== undefined) this.#outsiders.set(pid, { ...stat, isSettled: true });
        continue;
      }
      const isEligible =
        stat.startTime >= this.#since && pid !== process.pid && pid !== this.#watchdogPid();
      this.#outsiders.set(pid, { ...stat, isSettled: isKnown || !isEligible });
      if (!isEligible) continue;
      if (isMember || (!(isKnown && known.isSettled) && this.#isMarked(pid))) live.push(stat);
      else {
        others.push(stat);
        // The markers of a process are unreadable once it has exited.
        hasExits ||= !isKnown && hasExited(readStat(pid));
      }
    }
    return { live: this.#withRelatives(live, others), hasExits };
  }

  #isMarked(pid: number): boolean {
    if (this.#markers === undefined) return false;
    const mark = markOf(pid, this.#markers, this.#since);
    if (mark === 'uncertain') this.#uncertain.add(pid);
    return mark === 'marked';
  }

  /** Records the members, and adds those of `others` that share a session or a parent chain. */
  #withRelatives(members: readonly Stat[], others: readonly Stat[]): readonly Stat[] {
    // Another daemon can start a marked process, with an environment that it got from a client.
    const foreign = new Set<number>();
    for (const { startTime, session } of this.#outsiders.values())
      if (startTime < this.#since) foreign.add(session);
    const isRelative = ({ parentPid, session }: Stat): boolean =>
      this.#members.has(parentPid) ||
      (this.#sessions.has(session) && !foreign.has(session) && !this.#hasOtherLeader(session));
    const all: Stat[] = [];
    let added = members;
    do {
      for (const member of added) {
        all.push(member);
        this.#members.set(member.pid, member.startTime);
        this.#outsiders.delete(member.pid);
        this.#uncertain.delete(member.pid);
        this.#sessions.add(member.session);
      }
      added = others.filter((one) => !this.#members.has(one.pid) && isRelative(one));
    } while (added.length > 0);
    return all;
  }

  #hasOtherLeader(session: number): boolean {
    return !hasExited(this.#outsiders.get(session));
  }
}
