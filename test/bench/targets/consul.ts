// Consul as a peer: three servers with data directories on loopback. Only its HTTP API is used.
import { defined } from '../../../src/shared/lib/assert.ts';
import { CONSUL_VERSION, installConsul, startConsul } from '../../support/consul-agent.ts';
import type { Target } from './target.ts';

const unsupported = (): never => {
  throw new Error('Consul only runs the workloads of its HTTP API');
};

export async function startConsulTarget(): Promise<Target> {
  const cluster = await startConsul({ binary: installConsul(), servers: 3 });
  const { agents } = cluster;
  return {
    name: 'consul',
    version: CONSUL_VERSION,
    addresses: agents.map(({ address }) => address),
    async leader() {
      const response = await fetch(`${cluster.url}/v1/operator/raft/configuration`);
      const { Servers } = (await response.json()) as {
        Servers: { Node: string; Leader: boolean }[];
      };
      const name = Servers.find(({ Leader }) => Leader)?.Node;
      return name === undefined ? undefined : agents.findIndex(({ node }) => node === name);
    },
    pids: () => agents.map(({ pid }) => pid),
    consulAddress: async (position) => defined(agents[position], 'an agent').address,
    positionsPerRegistration: 0,
    position: unsupported,
    register: unsupported,
    list: unsupported,
    watch: unsupported,
    kill: unsupported,
    restart: unsupported,
    stop: async () => cluster[Symbol.asyncDispose](),
  };
}
