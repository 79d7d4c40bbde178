// Joins a node with an empty data directory to a cluster, by calling AddMember at the --join
// addresses as a regular client.
import { ClientError, RegistryClient } from '../../client/index.ts';
import type { NodeConfig } from '../../shared/config/load-config.ts';
import { nodeId } from '../../shared/lib/ids.ts';
import type { Member, MemberIdentity } from '../../core/ports/peer-protocol.ts';
import type { NodeOptions } from '../../core/ports/registry-node.ts';
import type { Logger } from '../../shared/telemetry/logger.ts';
import type { NodeTls } from '../../shared/net/tls/acceptor.ts';
import type { TlsFiles } from '../../shared/net/tls/tls-files.ts';
import { systemRuntime } from './system-clock.ts';

/** The timeout of one AddMember request. The node retries after a timeout. */
const REQUEST_MS = 5000;

/**
 * Builds NodeOptions.join. Returns undefined without --join, or if the data directory already
 * belongs to a cluster. If the join is rejected, the node lists the error under `problems` in its
 * status.
 */
export function joinRequest(
  config: NodeConfig,
  formed: boolean,
  log: Logger,
  tls: NodeTls | undefined,
): NodeOptions['join'] | undefined {
  const endpoints = config.join;
  if (endpoints === undefined) return undefined;
  if (formed) {
    log.info({ event: 'join_ignored' }, 'this data directory already belongs to a cluster');
    return undefined;
  }
  // Each attempt starts at the next address, because a node that is itself empty, such as this one,
  // holds the request while it waits for a leader.
  let first = -1;
  const request = async (
    self: MemberIdentity,
    files: TlsFiles | undefined,
  ): Promise<readonly Member[]> => {
    const client = new RegistryClient({
      endpoints: [...endpoints.slice(first), ...endpoints.slice(0, first)],
      timeoutMs: REQUEST_MS,
      runtime: systemRuntime,
      tls: files,
      // Require a node certificate of this cluster, because the returned member list is trusted.
      subject: { cluster: config.clusterId, kind: 'node' },
    });
    try {
      const { members } = await client.addMember({
        node_id: self.nodeId,
        peer_address: self.peerAddress,
        client_address: self.clientAddress,
        incarnation: self.incarnation,
      });
      return members.map(
        (member): Member => ({
          nodeId: nodeId(member.node_id),
          incarnation: member.incarnation,
          peerAddress: member.peer_address,
          clientAddress: member.client_address,
          learner: member.learner,
        }),
      );
    } finally {
      client.close();
    }
  };
  return async (self) => {
    first = (first + 1) % endpoints.length;
    try {
      return await request(self, tls?.files);
    } catch (error) {
      // With optional TLS the members may not have certificates yet, so retry in plaintext.
      const isUnreachable = error instanceof ClientError && error.unreachable;
      if (tls?.optional !== true || !isUnreachable) throw error;
      return await request(self, undefined);
    }
  };
}
