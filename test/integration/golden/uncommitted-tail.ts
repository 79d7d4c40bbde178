// Produces the data directory of a leader whose last log entries reached no follower.
import { rejects } from 'node:assert/strict';
import { registryClient, rpc } from '../../support/grpc-client.ts';
import type { ProcessCluster } from '../../support/process-cluster.ts';

export const TAIL_INSTANCES = ['tail-1', 'tail-2', 'tail-3'];
const TIMEOUT_MS = 3000;

/** Stops the cluster, and resolves with the leader's data directory. */
export async function stopWithUncommittedTail(cluster: ProcessCluster): Promise<string> {
  const leader = await cluster.waitForLeader();
  const followers = cluster.nodes.filter((node) => node !== leader);
  using client = registryClient(leader.clientAddress);
  const register = (id: string): Promise<unknown> => {
    const address = { host: '127.0.0.1', port: 1, ttl_ms: 3_600_000 };
    const instance = { namespace: 'default', service_name: 'tail', instance_id: id, ...address };
    return rpc(client, 'register', { instance, request_id: id }, TIMEOUT_MS);
  };
  await register('committed');
  // Frozen followers keep their connections, so the leader still appends.
  for (const follower of followers) follower.signal('SIGSTOP');
  try {
    await Promise.all(TAIL_INSTANCES.map((id) => rejects(register(id))));
  } finally {
    await Promise.all(followers.map((follower) => follower.kill('SIGKILL')));
  }
  await leader.kill('SIGTERM');
  return leader.dataDir;
}
