// Stops a program and its descendants from the top down: a process gets the stop signal from its
// parent, or from `rollcall run` once its parent has exited (docs/design/clients.md).
import { setTimeout as delay } from 'node:timers/promises';
import type { Descendants } from './descendants.ts';
import {
  hasSignal,
  isPackageManager,
  isShell,
  isSu,
  type ProcessEntry,
  sendSignal,
  sessionProcesses,
} from './process-table.ts';

const POLL_MS = 50;
/**
 * Delay before an orphan gets the stop signal. Its parent may already have forwarded the signal,
 * and many programs exit abruptly on a second signal.
 */
const ORPHAN_DELAY_MS = 5000;
/**
 * On these signals, a shell neither exits nor forwards the signal: it expects the terminal to
 * signal its children.
 */
const TERMINAL_SIGNALS: ReadonlySet<NodeJS.Signals> = new Set(['SIGINT', 'SIGQUIT', 'SIGWINCH']);

export class ProcessTree {
  /** The program's pid, which is also its session and process group id. */
  readonly #pid: number;
  readonly #descendants: Descendants | undefined;
  readonly #signalled = new Set<number>();
  /** By pid, the time at which to send the stop signal, if the process is an orphan by then. */
  readonly #dueAtMs = new Map<number, number>();
  #stopSignal: NodeJS.Signals | undefined;
  #hasExited = false;

  /** Without `descendants`, the tree is the program's session, and daemons are left alone. */
  constructor(pid: number, descendants?: Descendants) {
    this.#pid = pid;
    this.#descendants = descendants;
  }

  #list(): readonly ProcessEntry[] | undefined {
    return this.#descendants ? this.#descendants.list() : sessionProcesses(this.#pid);
  }

  #isRunning(): boolean {
    const processes = this.#list();
    return processes === undefined ? sendSignal(-this.#pid, 0) !== 'ESRCH' : processes.length > 0;
  }

  /** Signals the program, or its orphans if it has exited. Returns false if not permitted. */
  stop(signal: NodeJS.Signals): boolean {
    this.#stopSignal = signal;
    const processes = this.#list();
    if (processes === undefined) {
      const isForGroup = this.#hasExited || TERMINAL_SIGNALS.has(signal);
      return isForGroup ? this.stopAll(signal) : sendSignal(this.#pid, signal) !== 'EPERM';
    }
    const roots = this.#hasExited
      ? orphans(processes)
      : processes.filter(({ pid }) => pid === this.#pid);
    // /proc may hide the processes of other users, so try the program's pid even if it is unlisted.
    if (roots.length === 0 && !this.#hasExited) return sendSignal(this.#pid, signal) !== 'EPERM';
    return roots.map((root) => this.#signal(root, signal, processes)).every(Boolean);
  }

  /**
   * Signals the whole process group, or the whole tree for SIGKILL. Returns false if that is not
   * permitted.
   */
  stopAll(signal: NodeJS.Signals): boolean {
    this.#stopSignal = signal;
    this.#signalled.add(-this.#pid);
    if (signal === 'SIGKILL' && this.#descendants) {
      // A denied signal is reported by `Containment`, with the pid.
      void this.#descendants.kill();
      return true;
    }
    for (const { pid, group, ignoredSignals } of this.#list() ?? []) {
      if (signal === 'SIGKILL') sendSignal(pid, signal);
      else if (group === this.#pid && !hasSignal(ignoredSignals, signal)) this.#signalled.add(pid);
    }
    return sendSignal(-this.#pid, signal) !== 'EPERM';
  }

  /**
   * Call when the program has exited. Passes the stop signal on to orphans, and resolves when none
   * is left. If a signal killed the program (`wasKilled`), it cannot have forwarded that signal, so
   * its orphans are signalled without delay.
   */
  async reap(wasKilled: boolean, onOrphans: () => void): Promise<void> {
    this.#hasExited = true;
    // Each scan of /proc delays the successor of `run --single`.
    if (!this.#isRunning()) return;
    if (wasKilled) {
      for (const { pid } of orphans(this.#list() ?? [])) this.#dueAtMs.set(pid, 0);
    }
    onOrphans();
    for (; this.#isRunning(); await delay(POLL_MS)) {
      if (this.#stopSignal !== undefined) this.#signalOrphans(this.#stopSignal);
    }
  }

  #signalOrphans(signal: NodeJS.Signals): void {
    const processes = this.#list();
    if (processes === undefined) {
      if (!this.#signalled.has(-this.#pid)) this.stopAll(signal);
      return;
    }
    for (const orphan of orphans(processes)) {
      if (this.#signalled.has(orphan.pid)) continue;
      const dueAtMs = this.#dueAtMs.getOrInsertComputed(
        orphan.pid,
        () => performance.now() + ORPHAN_DELAY_MS,
      );
      if (dueAtMs <= performance.now()) this.#signal(orphan, signal, processes);
    }
  }

  #signal(target: ProcessEntry, signal: NodeJS.Signals, all: readonly ProcessEntry[]): boolean {
    this.#signalled.add(target.pid);
    // su exits with its command, which then has the whole stop timeout.
    const commands =
      this.#descendants && isSu(target) ? all.filter((one) => one.parentPid === target.pid) : [];
    if (commands.length > 0)
      return commands.map((command) => this.#signal(command, signal, all)).every(Boolean);
    this.#signalChildren(target, signal, all);
    // A shell starts its background jobs with SIGINT and SIGQUIT ignored, so a descendant that
    // ignores the signal gets SIGTERM instead.
    const isIgnored = target.pid !== this.#pid && hasSignal(target.ignoredSignals, signal);
    return sendSignal(target.pid, isIgnored ? 'SIGTERM' : signal) !== 'EPERM';
  }

  /**
   * If `parent` will not forward the signal, arranges for its descendants to get it: now, or as
   * soon as they are orphans.
   */
  #signalChildren(
    parent: ProcessEntry,
    signal: NodeJS.Signals,
    all: readonly ProcessEntry[],
  ): void {
    const children = all.filter(({ parentPid }) => parentPid === parent.pid);
    if (TERMINAL_SIGNALS.has(signal) && isShell(parent)) {
      for (const child of children) this.#signal(child, signal, all);
    } else if (!hasSignal(parent.caughtSignals, signal) || isPackageManager(parent)) {
      for (const child of children) {
        this.#dueAtMs.set(child.pid, 0);
        this.#signalChildren(child, signal, all);
      }
    }
  }
}

/** The processes whose parent is not among `processes`. */
function orphans(processes: readonly ProcessEntry[]): readonly ProcessEntry[] {
  const pids = new Set(processes.map(({ pid }) => pid));
  return processes.filter(({ parentPid }) => !pids.has(parentPid));
}
