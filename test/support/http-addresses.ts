// Finds the HTTP addresses of a cluster's nodes, once every node knows all of them.
import { defined } from '../../src/shared/lib/assert.ts';
import { pollUntil } from './poll.ts';
import type { ProcessCluster } from './process-cluster.ts';

/** Returns host:port in node order. The nodes must run with --listen-http 127.0.0.1:0. */
export async function httpAddressesOf(cluster: ProcessCluster): Promise<readonly string[]> {
  await cluster.waitForLeader();
  let addresses: readonly string[] = [];
  await pollUntil(
    async () => {
      const { members } = await defined(cluster.nodes[0], 'a node runs').status();
      addresses = members.map(({ http_address: address }) => address);
      return addresses.length === cluster.nodes.length && addresses.every(Boolean);
    },
    { what: 'the HTTP addresses', timeoutMs: 30_000 },
  );
  return addresses;
}
