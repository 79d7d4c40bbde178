// Access tokens and mTLS on the connection to the registry.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from '../eventually.ts';
import { Backend } from './backend.ts';
import { Clients, sample } from './clients.ts';
import { Cluster } from './cluster.ts';
import type { Scenario } from './scenario.ts';

export const tokens: Scenario = async ({ grpcServer, installation }) => {
  await using cluster = await Cluster.start(grpcServer);
  using a = await Backend.start('a');
  using b = await Backend.start('b');
  await cluster.register('payment', 'a', a.address);
  await cluster.register('ledger', 'b', b.address);
  await cluster.rollcall('token create checkout --allow read:default/payment --out checkout.token');
  await cluster.rollcall('token bootstrap --out admin.token');
  cluster.environment['ROLLCALL_TOKEN_FILE'] = 'admin.token';
  const flags = ['--token-file', 'checkout.token'];
  using clients = new Clients(cluster, {
    targets: ['payment', 'ledger'],
    hasHiddenTarget: true,
    flags,
  });
  await clients.start(installation);
  await clients.reach('payment', 'a');
  // Without the resource, a call ends at its deadline or at the client's resource timeout.
  await clients.each(async (client) => assert.match(await client.call('ledger'), /^error /));

  await cluster.rollcall('token revoke checkout');
  await eventually('a rejection', () => cluster.logged('xds_rejected').length > 0, true);
  // The drain ends once every client has either applied the change or been disconnected for 5 s.
  await cluster.rollcall(
    `register --service payment --id c --host 127.0.0.1 --port ${b.address.port}`,
  );
  await cluster.rollcall('deregister a --drain-ms 30000');
  await clients.each(async (client) => {
    const outcomes = [...(await sample(client, 'payment', 40))];
    assert.deepEqual(outcomes, [['a', 40]], `after the revocation: ${JSON.stringify(outcomes)}`);
  });
  const token = readFileSync(join(cluster.directory, 'checkout.token'), 'utf8').trim();
  assert.equal(cluster.logged(token).length, 0, 'a node logged the token');
  assert.deepEqual(cluster.logged('xds_nack'), []);
  return `${clients.names}: a hidden service is unavailable, and a revoked token gets no updates`;
};

/** The certificate is also the only credential, so each client must have presented it. */
export const mtls: Scenario = async ({ grpcServer, installation }) => {
  await using cluster = await Cluster.start(grpcServer, { tls: true });
  await cluster.rollcall('token create checkout --certificate --allow all:default/payment');
  await cluster.rollcall('token bootstrap --out admin.token');
  using a = await Backend.start('a');
  using b = await Backend.start('b');
  await cluster.register('payment', 'a', a.address);
  using clients = new Clients(cluster, { targets: ['payment'], withoutNode: true });
  await clients.start(installation);
  await clients.reach('payment', 'a');
  await cluster.register('payment', 'b', b.address);
  await clients.reach('payment', 'a', 'b');
  assert.deepEqual(cluster.logged('xds_nack'), []);
  return `${clients.names}: updates arrive with a client certificate`;
};
