// The registry of a traffic run: three voters and a read replica, with autopilot.
import { defined } from '../../../../../src/shared/lib/assert.ts';
import { findLeader, untilHealthy } from '../../../../support/harness/cluster-view.ts';
import { run } from '../../../../support/harness/environments/command.ts';
import { openTestbed } from '../../../../support/harness/environments/open-testbed.ts';
import { ipOf } from '../../../../support/harness/environments/peer-network.ts';
import type { Testbed, TestbedNode } from '../../../../support/harness/environments/testbed.ts';
import { ViolationError } from '../../../../support/harness/faults/fault.ts';
import { pollUntil } from '../../../../support/poll.ts';

const VOTERS = 3;
/** Members count as dead before a fault ends, so autopilot acts during faults. */
const AUTOPILOT = {
  ROLLCALL_AUTOPILOT: 'true',
  ROLLCALL_AUTOPILOT_STABLE_MS: '2000',
  ROLLCALL_AUTOPILOT_DEAD_MS: '15000',
};
/** Allows for a very busy host. */
const REPAIR_MS = 120_000;

type Role = 'voter' | 'replica';
const roleOf = (id: string): Role => (id.startsWith('r') ? 'replica' : 'voter');

export class TrafficCluster {
  readonly testbed: Testbed;
  readonly #main: string;
  #lastNumber = VOTERS;

  private constructor(testbed: Testbed, main: string) {
    this.testbed = testbed;
    this.#main = main;
  }

  static async start(main: string, directory: string): Promise<TrafficCluster> {
    const testbed = await openTestbed({
      nodes: VOTERS,
      directory,
      main,
      partitionsOnly: true,
      environment: AUTOPILOT,
      ownEnvironment: (id) => (roleOf(id) === 'replica' ? { ROLLCALL_REPLICA: 'true' } : {}),
    });
    const cluster = new TrafficCluster(testbed, main);
    await cluster.repair();
    return cluster;
  }

  get nodes(): readonly TestbedNode[] {
    return this.testbed.nodes;
  }

  get voters(): readonly TestbedNode[] {
    return this.nodes.filter(({ id }) => roleOf(id) === 'voter');
  }

  get replicas(): readonly TestbedNode[] {
    return this.nodes.filter(({ id }) => roleOf(id) === 'replica');
  }

  /** The address of this host, as the nodes reach it. */
  get hostAddress(): string {
    return ipOf(defined(this.nodes[0], 'there is a node')).replace(/\d+$/, '1');
  }

  /** All client addresses, beginning with that of `first`. */
  endpointsFrom(first: TestbedNode): readonly string[] {
    const { endpoints } = this.testbed;
    const position = this.nodes.indexOf(first);
    return [...endpoints.slice(position), ...endpoints.slice(0, position)];
  }

  async leader(): Promise<TestbedNode> {
    let leader: TestbedNode | undefined;
    const isFound = async (): Promise<boolean> => {
      leader = await findLeader(this.testbed);
      return true;
    };
    await pollUntil(isFound, { what: 'a leader', timeoutMs: REPAIR_MS });
    return defined(leader, 'it was found');
  }

  /** Runs the CLI. `args` are separated by spaces. */
  async command(args: string): Promise<void> {
    const endpoints = ['--endpoints', this.testbed.endpoints.join(','), '--timeout-ms', '60000'];
    await run(process.execPath, [this.#main, ...args.split(' '), ...endpoints], '', REPAIR_MS);
  }

  /** Starts a node at a new address, and resolves once it is a member and knows the leader. */
  async join(role: Role): Promise<void> {
    const id = `${role === 'replica' ? 'r' : 'n'}${++this.#lastNumber}`;
    const node = await this.testbed.addNode(id);
    node.start();
    const hasJoined = async (): Promise<boolean> => {
      const { members, leader_id: leader } = await node.status();
      return leader !== '' && members.some(({ node_id: member }) => member === id);
    };
    await pollUntil(hasJoined, { what: `${id} to join`, timeoutMs: REPAIR_MS, everyMs: 200 });
  }

  /**
   * Restarts the stopped nodes, replaces the removed ones, and waits until autopilot has left
   * exactly these nodes as members. Throws a ViolationError if it does not.
   */
  async repair(): Promise<void> {
    for (const node of this.nodes) node.start();
    let members: readonly string[] = [];
    const isRepaired = async (): Promise<boolean> => {
      const status = await (await findLeader(this.testbed)).status();
      const ids = status.members.map(({ node_id: id }) => id);
      members = status.members.map(({ node_id: id, learner }) => `${id}${learner ? '?' : ''}`);
      for (const node of this.nodes.filter(({ id }) => !ids.includes(id)))
        await this.testbed.removeNode(node);
      if (this.voters.length < VOTERS) await this.join('voter');
      if (this.replicas.length === 0) await this.join('replica');
      const wanted = this.nodes.map(({ id }) => `${id}${roleOf(id) === 'replica' ? '?' : ''}`);
      return members.toSorted().join() === wanted.toSorted().join();
    };
    await pollUntil(isRepaired, {
      what: 'three voters and a replica',
      timeoutMs: REPAIR_MS,
      everyMs: 200,
      explain: () => `members, with ? for learners: ${members.join(' ')}`,
    }).catch((error: Error) => {
      throw new ViolationError('G26', error.message);
    });
    await untilHealthy(this.testbed, new AbortController().signal);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.testbed.close();
  }
}
