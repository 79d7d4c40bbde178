// A testbed node that runs as a local process, with its network namespace, disk and clock.
import { ProcessNode } from '../../process-cluster.ts';
import type { StatusResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/StatusResponse.ts';
import type { TestbedNode } from './testbed.ts';
import { BaseNode, type NodeControls, type NodeLocation } from './abstract-node.ts';
import { fixedCable, onlyInContainers, onlyRelease } from './unsupported.ts';

export interface NodeParts extends NodeLocation {
  /**
   * The server command with its wrappers. Each wrapper execs the next, so the pid stays the same.
   */
  readonly command: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  /** Takes the node, because the disk must kill it on a power cut. */
  readonly controls: (node: TestbedNode) => Omit<NodeControls, 'cable' | 'release'>;
  /** Clears the faults that end with a process, before the next one starts. */
  readonly beforeStart: () => void;
}

export class HostedNode extends BaseNode {
  readonly #process: ProcessNode;
  readonly #beforeStart: () => void;

  constructor(parts: NodeParts) {
    super(parts, (node) => ({
      ...parts.controls(node),
      cable: fixedCable(onlyInContainers),
      release: onlyRelease(onlyInContainers),
    }));
    this.#beforeStart = parts.beforeStart;
    const { command, environment } = parts;
    this.#process = new ProcessNode(parts, { command, environment });
  }

  get running(): boolean {
    return this.#process.running;
  }

  get pid(): number {
    if (!this.running) throw new Error(`${this.id} is not running`);
    return this.#process.pid;
  }

  get exitCode(): number | undefined {
    return this.#process.exitCode;
  }

  start(): void {
    if (this.running) return;
    this.#beforeStart();
    this.#process.start();
  }

  signal(signal: NodeJS.Signals): void {
    this.#process.signal(signal);
  }

  kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    return this.#process.kill(signal);
  }

  status(timeoutMs = 1000): Promise<StatusResponse__Output> {
    return this.#process.status(timeoutMs);
  }
}
