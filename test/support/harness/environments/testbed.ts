// The environment that runs a chaos test's server processes, and the faults it can inject. It
// provides the mechanisms only; test/support/harness/faults decides what to inject and when.
import type { StatusResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/StatusResponse.ts';
import type { Certificates } from '../../certificates.ts';

/** Capabilities that depend on the host. */
export type Capability =
  /** Partitions and packet loss between nodes, using network namespaces and iptables. */
  | 'network'
  /** Latency between nodes, using a netfilter queue and a locally compiled program. */
  | 'distance'
  /** Power cuts and full disks, using a loop-mounted ext4 and its forced shutdown. */
  | 'power'
  /** Slow or failing synced writes, using a locally compiled preload library. */
  | 'slowDisk'
  /** Shifting a running node's wall clock, using the same library. */
  | 'wallClock'
  /** A killed node stays down until it is started, and its files are accessible meanwhile. */
  | 'absence'
  /** Membership changes: `addNode`, `replaceNode`, `removeNode`. */
  | 'members'
  /** Disconnecting a node from both peers and clients. */
  | 'cable'
  /** Switching a node to another release. */
  | 'release'
  /** Nodes can reach the ports that clients open, for active health checks. */
  | 'checks';

export interface Testbed {
  /** The unavailable capabilities, each with the reason. */
  readonly missing: ReadonlyMap<Capability, string>;
  /** The initial members and any added since. */
  readonly nodes: readonly TestbedNode[];
  /** The client endpoint of every node. */
  readonly endpoints: readonly string[];
  /** The HTTP address of every node. */
  readonly httpAddresses: readonly string[];
  /** Node -> DNS address, for the initial members. */
  readonly resolvers: Readonly<Record<string, string>>;
  /**
   * Prepares a host, directory and address for a new node, which joins the cluster when started.
   */
  addNode(id: string): Promise<TestbedNode>;
  /**
   * Replaces the node with a stopped one that has the same name and addresses and an empty disk. It
   * joins the cluster as a new member when started.
   */
  replaceNode(node: TestbedNode): Promise<TestbedNode>;
  /** Stops the node permanently and releases its resources. */
  removeNode(node: TestbedNode): Promise<void>;
  /** Stops, unmounts and deletes everything. Idempotent, and safe after any interruption. */
  close(): Promise<void>;
}

export interface TestbedNode {
  readonly id: string;
  readonly clientAddress: string;
  readonly peerAddress: string;
  readonly dataDir: string;
  /** The process's output as JSON lines, across all restarts. */
  readonly logFile: string;
  readonly running: boolean;
  /** The current pid. Throws if the node is not running. */
  readonly pid: number;
  /** undefined while the node runs or if a signal ended it. */
  readonly exitCode: number | undefined;
  start(): void;
  signal(signal: NodeJS.Signals): void;
  /** Sends the signal and waits until the process is gone. */
  kill(signal?: NodeJS.Signals): Promise<void>;
  status(timeoutMs?: number): Promise<StatusResponse__Output>;
  readonly network: NodeNetwork;
  readonly disk: NodeDisk;
  readonly clock: NodeClock;
  readonly cable: NodeCable;
  readonly release: NodeRelease;
}

/** Affects only traffic between nodes; clients can always reach every node. */
export interface NodeNetwork {
  /** Silently drops the packets from `from` to this node. */
  block(from: TestbedNode): Promise<void>;
  unblock(from: TestbedNode): Promise<void>;
  /** Drops this fraction (0 to 1) of the packets from all other nodes. */
  setLoss(rate: number): Promise<void>;
  /** Delays packets from other nodes, preserving their order. 0 removes the delay. */
  delay(byMs: number): Promise<void>;
  /** Measures the minimum round-trip time to each reachable node, in milliseconds. */
  roundTrips(to: readonly TestbedNode[]): Promise<ReadonlyMap<TestbedNode, number>>;
  /** Removes all network faults. */
  heal(): Promise<void>;
  /** The number of packets from other nodes dropped since the testbed was opened. */
  dropped(): Promise<number>;
}

export interface NodeDisk {
  /**
   * Kills the node with SIGKILL and discards all unsynced data. The node stays down. Resolves true
   * if a probe written without a sync just before was lost, which confirms the fault.
   */
  cutPower(): Promise<boolean>;
  /** Delays each synced write of the running process, until `restore` or until the process exits. */
  slow(delayMs: number): Promise<void>;
  /** Fails synced writes of the running process with EIO: all until `restore`, or only the next. */
  fail(which: 'all' | 'next'): Promise<void>;
  restore(): Promise<void>;
  /** The number of synced writes delayed since the testbed was opened. */
  delayed(): Promise<number>;
  /** The number of synced writes failed since the testbed was opened. */
  failed(): Promise<number>;
  /** Fills the disk except for `leaveBytes`, until `clear`. */
  fill(leaveBytes: number): Promise<void>;
  clear(): Promise<void>;
  /** Deletes everything in a stopped node's data directory. */
  wipe(): Promise<void>;
}

export interface NodeClock {
  /**
   * Shifts the wall clock by `byMs`, to a total offset of at most 200 years. Monotonic time is not
   * affected. Applies to the running process and persists across restarts.
   */
  shift(byMs: number): Promise<void>;
  /**
   * The offset of the process's wall clock from the host's, in milliseconds. Rejects if the process
   * does not read its clock within 5 s, for example because it is paused.
   */
  offsetMs(): Promise<number>;
}

/** While the cable is pulled, the node is cut off from both peers and clients. */
export interface NodeCable {
  unplug(): Promise<void>;
  plug(): Promise<void>;
}

export interface NodeRelease {
  /** The name of the running release, which differs between the testbed's two releases. */
  name(): Promise<string>;
  /**
   * Stops the process gracefully and starts the other release on the same data. Resolves with the
   * old process's exit code (undefined if a signal ended it), possibly before the new one responds.
   */
  upgrade(): Promise<number | undefined>;
}

export interface TestbedSettings {
  /** The initial cluster size. */
  readonly nodes: number;
  /** Holds all files of the run. */
  readonly directory: string;
  /** The program: dist/cli/main.js of this tree or of a mutant copy. */
  readonly main: string;
  /** Variables for every server: small limits, so that snapshots and resets are common. */
  readonly environment: Readonly<Record<string, string>>;
  /** Further variables for one node. Only for processes. */
  readonly ownEnvironment?: (nodeId: string) => Readonly<Record<string, string>>;
  /** Omits the tools for disks, clocks and latency, which take seconds to set up. */
  readonly partitionsOnly?: boolean;
  /** Enables mutual TLS on the servers, with certificates from this CA. */
  readonly certificates?: Certificates | undefined;
}
