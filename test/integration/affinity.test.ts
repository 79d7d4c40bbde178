// Session affinity and the circuit breaker, with a server process, a proxy process and the SDK.
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { rollcall } from '../../src/client/sdk.ts';
import { clientFor } from '../support/client-for.ts';
import { freeAddress } from '../support/free-ports.ts';
import { until } from '../support/poll.ts';
import { ProcessCluster } from '../support/process-cluster.ts';
import { ProxyProcess } from '../support/proxy-process.ts';

const IDS = ['a', 'b', 'c'];
const USERS = Array.from({ length: 60 }, (_, number) => `user-${number}`);

/** Registers instances that respond with their id, and with 503 while `failing` has it. */
async function startInstances(cluster: ProcessCluster, failing: Set<string>): Promise<void> {
  using client = clientFor(cluster.endpoints, { timeoutMs: 60_000 });
  for (const id of IDS) {
    const server = createServer({ keepAliveTimeout: 0 }, (_, response) => {
      response.writeHead(failing.has(id) ? 503 : 200).end(id);
    });
    onTestFinished(() => server.close().closeAllConnections());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const { address: host, port } = server.address() as AddressInfo;
    const instance = { service_name: 'chat', instance_id: id, host, port, ttl_ms: 600_000 };
    await client.register({ instance, request_id: id });
  }
}

/** The instance that serves each user. */
async function routesOf(send: (init: RequestInit) => Promise<Response>): Promise<string[]> {
  const ids: string[] = [];
  for (const user of USERS) ids.push(await (await send({ headers: { 'x-user': user } })).text());
  return ids;
}

test('the proxy and the SDK agree on each key, and an open breaker moves only its own', async () => {
  await using cluster = await ProcessCluster.start({ nodes: 1 });
  const failing = new Set<string>();
  await startInstances(cluster, failing);
  const options = `--http --affinity header:x-user --service chat --listen ${await freeAddress()}`;
  await using proxy = await ProxyProcess.start(cluster.endpoints, options.split(' '));
  await using sdk = rollcall({ endpoints: cluster.endpoints });
  const chat = sdk.service('chat', { affinity: { header: 'x-user' } });
  await chat.ready({ min: IDS.length });

  const before = await routesOf((init) => chat.fetch('/', init));
  expect(new Set(before).size).toBeGreaterThan(1);
  expect(await routesOf((init) => fetch(`http://${proxy.addresses[0]}/`, init))).toEqual(before);

  const [broken = ''] = before;
  failing.add(broken);
  await until('the breaker to open', async () => {
    await (await chat.fetch('/', { headers: { 'x-user': 'user-0' } })).text();
    return chat.explain().includes('1 open breaker');
  });
  const after = await routesOf((init) => chat.fetch('/', init));
  expect(after).not.toContain(broken);
  expect(after.map((id, at) => (before[at] === broken ? broken : id))).toEqual(before);
});
