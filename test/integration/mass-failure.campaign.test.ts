// G27 at the supported scale, on real processes: every instance of 2,000 protected services fails at
// once, and then recovers.
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, test } from 'vitest';
import { definitionsClient, registryClient, rpc } from '../support/grpc-client.ts';
import { pollUntil } from '../support/poll.ts';
import { ProcessCluster } from '../support/process-cluster.ts';

const [SERVICES, INSTANCES, BATCH] = [2000, 50_000, 1000];
const TTL_MS = 60_000;
const CALL_MS = 30_000;

const instance = (at: number, port: number) => ({
  service_name: `service-${at % SERVICES}`,
  instance_id: `instance-${at}`,
  host: `127.1.${at >> 8}.${at & 255}`,
  port,
  ttl_ms: TTL_MS,
});

test('50,000 instances become a last resort and recover without an election', async () => {
  // The instances keep running. One whose address refuses the probes would be no last resort.
  await using server = createServer((socket) => socket.on('error', () => undefined).resume());
  await once(server.listen({ host: '0.0.0.0', port: 0, backlog: 4096 }), 'listening');
  const { port } = server.address() as AddressInfo;
  await using cluster = await ProcessCluster.start();
  const leader = await cluster.waitForLeader();
  using registry = registryClient(leader.clientAddress);
  using definitions = definitionsClient(leader.clientAddress);
  const protection = () => rpc(definitions, 'getProtection', {}, CALL_MS);
  await pollUntil(async () => (await protection()).protect === 'ON', { what: 'protection' });
  const batches = Array.from({ length: INSTANCES / BATCH }, (_, batch) =>
    Array.from({ length: BATCH }, (__, at) => instance(batch * BATCH + at, port)),
  );
  for (const instances of batches) await rpc(registry, 'registerBatch', { instances }, CALL_MS);
  const { term } = await leader.status();

  const inUse = async (): Promise<number> => {
    const { last_resorts: listed, more_last_resorts: more } = await protection();
    return listed.every(({ instances }) => instances === INSTANCES / SERVICES)
      ? listed.length + more
      : -1;
  };
  await pollUntil(async () => (await inUse()) === SERVICES, {
    what: 'all last resorts',
    everyMs: 500,
    timeoutMs: 2 * TTL_MS,
  });
  for (const beats of batches)
    expect((await rpc(registry, 'heartbeat', { beats }, CALL_MS)).failures).toEqual([]);
  await pollUntil(async () => (await inUse()) === 0, { what: 'the recovery', timeoutMs: TTL_MS });

  expect(await leader.status()).toMatchObject({ term, instances: String(INSTANCES) });
  await cluster.waitForEqualHashes();
});
