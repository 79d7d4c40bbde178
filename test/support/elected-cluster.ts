// The most common starting point of the node tests.
import { MemoryCluster, type MemoryClusterOptions } from './memory-cluster.ts';

/** Starts an in-memory cluster and returns it with the ids of its leader and first followers. */
export async function electedCluster(options?: MemoryClusterOptions) {
  const cluster = await MemoryCluster.elected(options);
  const [follower = '', other = ''] = cluster.followers();
  return { cluster, leader: cluster.leader() ?? '', follower, other };
}

/** Runs `protect --all --off`, so that every expiry is a removal. */
export async function unprotect(cluster: MemoryCluster): Promise<void> {
  const off = { kind: 'setProtection', isOn: false, lastResortMs: 0 } as const;
  await cluster.finish(cluster.write(cluster.leader() ?? '', off));
}
