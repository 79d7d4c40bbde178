// A read replica as a server process.
import { expect, test } from 'vitest';
import { clientFor } from '../support/client-for.ts';
import { until } from '../support/poll.ts';
import {
  allocateAddresses,
  ProcessCluster,
  ProcessNode,
  serverCommand,
} from '../support/process-cluster.ts';

test('a replica serves reads and forwards writes, and the quorum does not need it', async () => {
  await using cluster = await ProcessCluster.start({ nodes: 1 });
  const voter = await cluster.waitForLeader();
  const addresses = await allocateAddresses(cluster.directory, 'r1');
  const { clientAddress: client_address, peerAddress: peer_address } = addresses;
  using atVoter = clientFor([voter.clientAddress], { timeoutMs: 60_000 });
  using atReplica = clientFor([client_address], { timeoutMs: 60_000 });
  await atVoter.addMember({ node_id: 'r1', client_address, peer_address });
  const command = [...serverCommand(addresses), '--replica', '--join', voter.clientAddress];
  const replica = new ProcessNode(addresses, { command });
  cluster.adopt(replica);
  replica.start();
  await until('the replica to join', async () => (await replica.status()).leader_id === voter.id);

  const instance = { service_name: 'pay', host: '127.0.0.1', port: 1, ttl_ms: 300_000 };
  await atReplica.register({ instance: { ...instance, instance_id: 'a' }, request_id: 'a' });
  const { instances } = await atReplica.listInstances({ selector: { services: ['pay'] } });
  expect(instances).toMatchObject([{ instance_id: 'a' }]);
  await expect(atVoter.promoteMember('r1')).rejects.toThrow('replica');

  await replica.kill('SIGKILL');
  const removal = await atVoter.deregister({ instance_id: 'a', request_id: 'b' });
  expect(removal.existed).toBe(true);
});
