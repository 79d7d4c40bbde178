// Records that are no candidates: a demoted primary (level 22) and a crashed instance (level 23).
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { defined } from '../../../src/shared/lib/assert.ts';
import { registryClient, rpc } from '../../support/grpc-client.ts';
import { pollUntil } from '../../support/poll.ts';
import type { ProcessCluster } from '../../support/process-cluster.ts';

const TIMEOUT_MS = 20_000;

export async function ruleOutCandidates({ endpoints }: ProcessCluster): Promise<void> {
  const endpoint = defined(endpoints[0], 'an endpoint');
  using registry = registryClient(endpoint);
  using registrant = registryClient(endpoint);
  const failing = new Set(['/standby']);
  const server = createServer(({ url = '' }, response) =>
    response.writeHead(failing.has(url) ? 503 : 200).end(),
  ).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const register = (instance_id: string) => {
    const checks = [{ name: 'role', http: { path: `/${instance_id}` }, interval_ms: 1000 }];
    const instance = {
      service_name: 'protected',
      instance_id,
      host: '127.0.0.1',
      port,
      ttl_ms: 3_600_000,
      checks,
    };
    const self_registered = instance_id === 'crashed';
    const client = self_registered ? registrant : registry;
    return rpc(client, 'register', { instance, self_registered }, TIMEOUT_MS);
  };
  const explains = (instance_id: string, text: string): Promise<void> =>
    pollUntil(
      async () => (await rpc(registry, 'explain', { instance_id })).summary.includes(text),
      { what: text, timeoutMs: TIMEOUT_MS },
    );
  for (const id of ['primary', 'standby', 'crashed']) await register(id);
  await explains('standby', '503');
  // A role shows only after one check cycle.
  await delay(6000);
  failing.add('/primary');
  await explains('primary', 'selects a role');
  server.close();
  registrant.close();
  await explains('crashed', 'it has crashed');
}
