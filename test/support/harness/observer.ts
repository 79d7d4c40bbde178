// Polls every node's status many times per second and detects unexpected process exits.
import type { Violation } from '../checkers/history.ts';
import { clusterClient, rpc } from '../grpc-client.ts';
import { monotonicMs } from '../monotonic-clock.ts';
import { runDelayMs } from '../process-state.ts';
import type { ClusterClient } from '../../../src/shared/schema/gen/rollcall/v1/Cluster.ts';
import type { StatusResponse__Output } from '../../../src/shared/schema/gen/rollcall/v1/StatusResponse.ts';
import type { Testbed, TestbedNode } from './environments/testbed.ts';
import type { NodeObservation } from './verdict/evidence.ts';

const everyMs = 50;
/** A healthy node responds within a few milliseconds. */
const statusTimeoutMs = 250;

export class Observer {
  readonly samples: NodeObservation[] = [];
  readonly violations: Violation[] = [];
  readonly #testbed: Testbed;
  readonly #clients = new Map<TestbedNode, ClusterClient>();
  /** Nodes with a status call in flight. */
  readonly #inFlight = new Set<TestbedNode>();
  /** Nodes whose current process was found to have exited by itself. */
  readonly #exited = new Set<TestbedNode>();
  /** Nodes that are expected to exit, with the exit code. */
  readonly #expectedExits = new Map<TestbedNode, number>();
  /** Each node's pid and total CPU wait time at the last poll. */
  readonly #waited = new Map<string, { readonly pid: number; readonly ms: number }>();
  readonly #timer: NodeJS.Timeout;

  constructor(testbed: Testbed) {
    this.#testbed = testbed;
    this.#timer = setInterval(() => this.#poll(), everyMs);
  }

  /** Declares that a fault will make the node exit once with this code. */
  expectExit(node: TestbedNode, exitCode: number): void {
    this.#expectedExits.set(node, exitCode);
  }

  stop(): void {
    clearInterval(this.#timer);
    for (const client of this.#clients.values()) client.close();
    this.#clients.clear();
  }

  #poll(): void {
    const nodes = new Set(this.#testbed.nodes);
    for (const [node, client] of this.#clients) {
      if (nodes.has(node)) continue;
      client.close();
      this.#clients.delete(node);
    }
    for (const node of nodes) {
      this.#checkExit(node);
      if (!this.#inFlight.has(node)) this.#query(node);
    }
  }

  /** A nonzero exit is a violation unless a fault has announced it. */
  #checkExit(node: TestbedNode): void {
    if (node.running) {
      this.#exited.delete(node);
      return;
    }
    const { exitCode } = node;
    if (exitCode === undefined || exitCode === 0 || this.#exited.has(node)) return;
    this.#exited.add(node);
    const expected = this.#expectedExits.get(node);
    this.#expectedExits.delete(node);
    if (exitCode === expected) return;
    const evidence = `${node.id} ended by itself, with exit code ${exitCode}, by ${monotonicMs().toFixed(0)} ms`;
    this.violations.push({ guarantee: 'G13', evidence });
  }

  #query(node: TestbedNode): void {
    if (!node.running) {
      this.#record({ atMs: monotonicMs(), node: node.id });
      return;
    }
    this.#inFlight.add(node);
    const client = this.#clients.get(node) ?? clusterClient(node.clientAddress);
    this.#clients.set(node, client);
    rpc(client, 'status', {}, statusTimeoutMs)
      .then(
        (status) => this.#record(sampleOf(node, status), node),
        () => this.#record({ atMs: monotonicMs(), node: node.id }, node),
      )
      .finally(() => this.#inFlight.delete(node));
  }

  #record(sample: NodeObservation, node?: TestbedNode): void {
    const waitedMs = node === undefined ? undefined : this.#waitedSince(node);
    this.samples.push(waitedMs === undefined ? sample : { ...sample, waitedMs });
  }

  #waitedSince(node: TestbedNode): number | undefined {
    const pid = node.running ? node.pid : undefined;
    const ms = pid === undefined ? undefined : runDelayMs(pid);
    if (pid === undefined || ms === undefined) return undefined;
    const before = this.#waited.get(node.id);
    this.#waited.set(node.id, { pid, ms });
    return before?.pid === pid ? ms - before.ms : undefined;
  }
}

function sampleOf({ id }: TestbedNode, status: StatusResponse__Output): NodeObservation {
  return {
    atMs: monotonicMs(),
    node: id,
    term: Number(status.term),
    role: status.role,
    leader: status.leader_id,
    appliedIndex: Number(status.applied_index),
    revision: Number(status.revision),
    ...(status.problems.length > 0 && { problems: status.problems }),
  };
}
