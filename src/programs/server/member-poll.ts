// Finds out whether another member is current while this node is not. The peer port cannot show
// that, because a node that is cut off from its peers sees the same as the last node of a cluster.
import { isSameCluster } from '../../shared/model/access/cluster-digest.ts';
import type { RegistryClient } from '../../client/index.ts';
import type { NodeTls } from '../../shared/net/tls/acceptor.ts';
import type { NodeStatus, RegistryNode } from '../../core/ports/registry-node.ts';
import { systemRuntime } from './system-clock.ts';

const POLL_MS = 1000;

/** Calls Status on the members' client ports, until the node stops. */
export function pollMembersWhileStale(node: RegistryNode, tls: NodeTls | undefined): void {
  const stop = new AbortController();
  let isPolling = false;
  const update = (): void => {
    const status = node.status();
    if (status.stopping) stop.abort();
    if (isPolling || !isStale(status)) return;
    isPolling = true;
    void poll(node, tls, stop.signal).finally(() => {
      isPolling = false;
      update();
    });
  };
  node.onHealthChange(update);
  update();
}

/** Includes a restarted node without a leader, which is about to serve the state that it had. */
function isStale(status: NodeStatus): boolean {
  const { caughtUp, leaderId, clusterUuid, current, retirement, stopping } = status;
  const mayServe = caughtUp || (leaderId === '' && clusterUuid !== '');
  return mayServe && !current && retirement === undefined && !stopping;
}

async function poll(
  node: RegistryNode,
  tls: NodeTls | undefined,
  signal: AbortSignal,
): Promise<void> {
  // Most nodes that restart find their leader within this time.
  if (!node.status().caughtUp) await systemRuntime.sleep(POLL_MS, signal);
  if (!isStale(node.status())) return;
  // Imported lazily: a healthy node does not need the client library.
  const { RegistryClient: Client } = await import('../../client/core/registry-client.ts');
  const subject = { cluster: node.status().clusterId, kind: 'node' } as const;
  const client = new Client({ endpoints: [], runtime: systemRuntime, tls: tls?.files, subject });
  while (isStale(node.status())) {
    askMembers(node, client);
    await systemRuntime.sleep(POLL_MS, signal);
  }
  client.close();
}

function askMembers(node: RegistryNode, client: RegistryClient): void {
  const { members, nodeId, clusterUuid } = node.status();
  for (const member of members) {
    if (member.nodeId === nodeId || member.clientAddress === '') continue;
    client.status(member.clientAddress, POLL_MS).then(
      (status) => {
        // Just after a quorum is lost, the nodes stop being current up to a second apart.
        const hasLeader = status.current && status.leader_id !== '';
        if (hasLeader && isSameCluster(status.cluster_uuid, clusterUuid)) node.markOutdated();
      },
      // An unreachable member proves nothing.
      () => undefined,
    );
  }
}
