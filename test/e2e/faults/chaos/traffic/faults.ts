// The faults of a traffic run. Unlike those of the chaos catalog, each names its target first, so
// that callers can connect to it, and lasts until it is healed.
import { run } from '../../../../support/harness/environments/command.ts';
import type { TestbedNode } from '../../../../support/harness/environments/testbed.ts';
import { NoEffect } from '../../../../support/harness/faults/fault.ts';
import type { TrafficCluster } from './cluster.ts';

/** Undoes a fault. Restarts and replacements are left to `TrafficCluster.repair`. */
type Heal = () => Promise<void>;

export interface TrafficFault {
  readonly target: 'leader' | 'follower' | 'voter' | 'replica';
  readonly needsNetwork?: true;
  /** No quorum remains, so instances cannot be replaced and keep running. */
  readonly isOutage?: true;
  readonly inject: (node: TestbedNode, cluster: TrafficCluster) => Promise<Heal | void>;
}

/** Drops the peer traffic to the node, from it, or both. Its client port stays open. */
const cut = (
  target: TrafficFault['target'],
  ...ways: readonly ('to' | 'from')[]
): TrafficFault => ({
  target,
  needsNetwork: true,
  async inject(node, cluster) {
    const { nodes } = cluster;
    const dropped = async (): Promise<string> =>
      (await Promise.all(nodes.map(({ network }) => network.dropped()))).join();
    const before = await dropped();
    const block = (peer: TestbedNode): readonly Promise<void>[] =>
      ways.map((way) => (way === 'to' ? node.network.block(peer) : peer.network.block(node)));
    await Promise.all(nodes.filter((peer) => peer !== node).flatMap(block));
    return async () => {
      await Promise.all(nodes.map(({ network }) => network.heal()));
      if ((await dropped()) === before) throw new NoEffect('no packet was dropped');
    };
  },
});

const pause = (target: TrafficFault['target']): TrafficFault => ({
  target,
  inject(node) {
    node.signal('SIGSTOP');
    return Promise.resolve(() => Promise.resolve(node.signal('SIGCONT')));
  },
});

const stop = (target: TrafficFault['target'], signal: NodeJS.Signals): TrafficFault => ({
  target,
  inject: (node) => node.kill(signal),
});

/** A firewall rejects the connections that the node opens to instances. */
async function rejectProbes(node: TestbedNode, { hostAddress }: TrafficCluster): Promise<Heal> {
  const rule = `OUTPUT -d ${hostAddress} -p tcp --syn -j REJECT`.split(' ');
  const iptables = async (action: string): Promise<void> => {
    await run('nsenter', [`--net=/proc/${node.pid}/ns/net`, 'iptables', '-w', action, ...rule]);
  };
  await iptables('-A');
  return () => iptables('-D');
}

async function killAll(nodes: readonly TestbedNode[]): Promise<void> {
  await Promise.all(nodes.map((node) => node.kill()));
}

export const FAULTS = {
  isolateFollower: cut('follower', 'to', 'from'),
  isolateLeader: cut('leader', 'to', 'from'),
  isolateReplica: cut('replica', 'to', 'from'),
  dropInbound: cut('voter', 'to'),
  dropOutbound: cut('voter', 'from'),
  rejectProbes: { target: 'voter', needsNetwork: true, inject: rejectProbes },
  pauseFollower: pause('follower'),
  pauseLeader: pause('leader'),
  killVoter: stop('voter', 'SIGKILL'),
  stopVoter: stop('voter', 'SIGTERM'),
  stopReplica: stop('replica', 'SIGTERM'),
  /** The removed node keeps running. */
  removeMember: {
    target: 'voter',
    inject: ({ id }, cluster) => cluster.command(`member remove ${id}`),
  },
  /** Autopilot has to remove the old voter and promote the new one. */
  replaceMember: {
    target: 'voter',
    async inject(node, cluster) {
      await cluster.join('voter');
      await node.kill('SIGTERM');
      await cluster.testbed.removeNode(node);
    },
  },
  loseQuorum: {
    target: 'voter',
    isOutage: true,
    inject: (survivor, { voters }) => killAll(voters.filter((node) => node !== survivor)),
  },
  outage: { target: 'voter', isOutage: true, inject: (_, { nodes }) => killAll(nodes) },
} as const satisfies Record<string, TrafficFault>;

export type FaultName = keyof typeof FAULTS;
export const FAULT_NAMES = Object.keys(FAULTS) as readonly FaultName[];
