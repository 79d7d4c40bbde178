// One node of a container testbed, which tracks its current process through engine events. The
// restart policy restarts a dead process, so `start` only waits for that.
import { setTimeout as delay } from 'node:timers/promises';
import { join } from 'node:path';
import type { StatusResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/StatusResponse.ts';
import { defined } from '../../../../src/shared/lib/assert.ts';
import type { ComposeNode } from '../../../e2e/operations/compose/compose-cluster.ts';
import { pollUntil } from '../../poll.ts';
import { isGone } from '../../process-state.ts';
import type { ContainerEvent } from './container-events.ts';
import { type ContainerProcess, ContainerLog } from './container-log.ts';
import type { NodeRelease } from './testbed.ts';
import { BaseNode } from './abstract-node.ts';
import { fixedClock } from './node-clock.ts';
import { fixedDisk } from './unsupported.ts';
import { faultlessNetwork } from './peer-network.ts';

export interface ContainerNodeParts {
  readonly node: ComposeNode;
  readonly peerAddress: string;
  readonly directory: string;
  readonly unsupported: string;
  /** `docker inspect` of any container. */
  readonly inspect: (container: string, template: string) => Promise<string>;
  readonly release: (node: ContainerNode) => NodeRelease;
}

/** Long enough that a 50 ms poll sees a process's exit before the next one runs. */
const visibleMs = 120;
const exitTimeoutMs = 30_000;
/** The path inside the container. */
const dataDir = '/var/lib/rollcall';
/** The restart policy waits for a minute at most. */
const startTimeoutMs = 120_000;

export class ContainerNode extends BaseNode {
  readonly #node: ComposeNode;
  readonly #inspect: ContainerNodeParts['inspect'];
  readonly #log: ContainerLog;
  /** The current or most recent process. */
  #proc: ContainerProcess | undefined;
  #ended = true;
  #lastExitCode: number | undefined;
  /** A start was requested, but the engine has not reported it yet. */
  #starting = false;
  /** Serializes the handling of engine events. */
  #eventQueue: Promise<void> = Promise.resolve();

  constructor({ node, peerAddress, directory, unsupported, inspect, release }: ContainerNodeParts) {
    const { id, clientAddress } = node;
    const logFile = join(directory, `${id}.log`);
    super({ id, clientAddress, peerAddress, dataDir, logFile }, () => ({
      network: faultlessNetwork(unsupported),
      disk: fixedDisk(unsupported),
      clock: fixedClock(unsupported),
      cable: { unplug: () => node.disconnect(), plug: () => node.connect() },
      release: { name: () => release(this).name(), upgrade: () => release(this).upgrade() },
    }));
    this.#node = node;
    this.#inspect = inspect;
    this.#log = new ContainerLog(logFile);
  }

  get running(): boolean {
    return this.#starting || this.#alive;
  }

  /** While waiting for the next process, returns the previous pid. */
  get pid(): number {
    if (!this.running) throw new Error(`${this.id} is not running`);
    return defined(this.#proc, `${this.id} has had a process`).pid;
  }

  get exitCode(): number | undefined {
    return this.running ? undefined : this.#lastExitCode;
  }

  /** The previous process's exit code; undefined if a signal ended it. */
  get endedWith(): number | undefined {
    return this.#lastExitCode;
  }

  get container(): string | undefined {
    return this.#proc?.container;
  }

  get #alive(): boolean {
    return !this.#ended && this.#proc !== undefined && !isGone(this.#proc.pid);
  }

  start(): void {
    this.#starting = !this.#alive;
  }

  signal(signal: NodeJS.Signals): void {
    if (this.#alive) process.kill(this.pid, signal);
  }

  async kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    const proc = this.#proc;
    if (proc === undefined || this.#ended) return;
    this.signal(signal);
    await pollUntil(() => this.#ended || this.#proc !== proc, {
      what: `${this.id} to end after ${signal}`,
      timeoutMs: exitTimeoutMs,
      everyMs: 2,
    });
  }

  /** Rejects at once while the process is unknown, because faults could not target it yet. */
  status(timeoutMs = 1000): Promise<StatusResponse__Output> {
    if (this.#alive) return this.#node.status(timeoutMs);
    return Promise.reject(new Error(`${this.id} is not running`));
  }

  /** Waits until a process runs in a container other than `before`. */
  async waitForStart(before?: string): Promise<void> {
    await pollUntil(() => this.#alive && this.container !== before, {
      what: `a process in a new container of ${this.id}`,
      timeoutMs: startTimeoutMs,
    });
  }

  onEvent(event: ContainerEvent): void {
    this.#eventQueue = this.#eventQueue.then(() => this.#handle(event));
  }

  close(): void {
    this.#log.close();
  }

  async #handle({ kind, container, exitCode }: ContainerEvent): Promise<void> {
    switch (kind) {
      case 'ended': {
        this.#ended = true;
        this.#starting = false;
        this.#lastExitCode = exitCode !== undefined && exitCode < 128 ? exitCode : undefined;
        return;
      }
      case 'started': {
        if (this.#ended) await delay(visibleMs);
        const proc = await this.#inspectProcess(container);
        if (proc === undefined) return;
        this.#proc = proc;
        this.#ended = false;
        this.#starting = false;
        this.#log.follow(proc);
      }
    }
  }

  /** Returns undefined if the process has already exited; the engine reports that next. */
  async #inspectProcess(container: string): Promise<ContainerProcess | undefined> {
    try {
      const output = await this.#inspect(container, '{{.State.Pid}} {{.State.StartedAt}}');
      const [pid, startedAt = ''] = output.trim().split(' ');
      return Number(pid) > 0 ? { container, pid: Number(pid), startedAt } : undefined;
    } catch {
      return undefined;
    }
  }
}
