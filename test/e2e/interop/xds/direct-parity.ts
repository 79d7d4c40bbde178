// What works when a client dials an instance directly must also work through xDS.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { eventually } from '../eventually.ts';
import { Backend } from './backend.ts';
import { Clients, sample } from './clients.ts';
import { Cluster } from './cluster.ts';
import { Backends, type Fixture } from './discovery.ts';
import type { Scenario } from './scenario.ts';

const CONCURRENT_CALLS = 1100;
/** gRPC's reconnection backoff has then grown to about 17 s. */
const DOWNTIME_MS = 32_000;

async function restartAtFixedAddress({ cluster, clients, backends }: Fixture): Promise<void> {
  const first = await backends.serve('fixed', 'first');
  const { address } = first;
  await backends.serve('fixed', 'second');
  await clients.reach('fixed', 'first', 'second');
  await cluster.rollcall('deregister first --drain-ms 30000');
  first[Symbol.dispose]();
  await delay(DOWNTIME_MS);
  using restarted = await Backend.start('first', address);
  await cluster.register('fixed', 'first', restarted.address);
  await cluster.rollcall('deregister second --drain-ms 30000');
  await clients.each(async (client) =>
    assert.deepEqual([...(await sample(client, 'fixed', 50))], [['first', 50]]),
  );
}

async function concurrentCalls({ clients, backends }: Fixture): Promise<void> {
  const backend = await backends.serve('feed', 'feed-1');
  await clients.reach('feed', 'feed-1');
  for (const client of clients.all) {
    backend.mode = 'holding';
    const calls = Array.from({ length: CONCURRENT_CALLS }, () => client.call('feed'));
    await eventually(
      `the open calls of ${client.name}`,
      () => backend.held.length,
      CONCURRENT_CALLS,
      client.program,
    );
    backend.release();
    assert.deepEqual([...new Set(await Promise.all(calls))], ['feed-1'], client.name);
  }
}

async function envoyRoute({ clients, backends }: Fixture): Promise<void> {
  const envoy = defined(clients.envoys[0], 'Envoy with --route');
  const crashing = await backends.serve('web', 'a');
  for (const name of ['b', 'c']) await backends.serve('web', name);
  await clients.reach('web', 'a', 'b', 'c');
  crashing[Symbol.dispose]();
  for (const [request, status] of [
    ['GET / HTTP/1.0', / 200 /],
    ['GET / HTTP/1.1\r\nHost: web\r\nConnection: upgrade\r\nUpgrade: websocket', / 101 /],
  ] as const) {
    const socket = connect(envoy.portOf('web'), '127.0.0.1');
    socket.write(`${request}\r\n\r\n`);
    assert.match(String(await once(socket, 'data').finally(() => socket.destroy())), status);
  }
  for (const client of envoy.clients) {
    const outcomes = await Promise.all(Array.from({ length: 300 }, () => client.call('web')));
    assert.deepEqual(new Set(outcomes), new Set(['b', 'c']));
  }
}

export const directParity: Scenario = async ({ grpcServer, installation }) => {
  await using cluster = await Cluster.start(grpcServer);
  using backends = new Backends(cluster);
  using clients = new Clients(cluster, { targets: ['fixed', 'feed', 'web'] });
  await clients.start(installation);
  for (const step of [envoyRoute, restartAtFixedAddress, concurrentCalls])
    await step({ cluster, clients, backends });
  await cluster.assertNoNacks();
  return `${clients.names}: a restart at a fixed address and ${CONCURRENT_CALLS} concurrent calls`;
};
