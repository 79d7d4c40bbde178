// Records of level 22: a demoted primary, and an instance whose check is refused within its TTL.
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
  using registry = registryClient(defined(endpoints[0], 'an endpoint'));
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
    return rpc(registry, 'register', { instance }, TIMEOUT_MS);
  };
  const explains = (instance_id: string, text: string): Promise<void> =>
    pollUntil(
      async () => (await rpc(registry, 'explain', { instance_id })).summary.includes(text),
      { what: text, timeoutMs: TIMEOUT_MS },
    );
  for (const id of ['primary', 'standby', 'refused']) await register(id);
  await explains('standby', '503');
  // A role shows only after one check cycle.
  await delay(6000);
  failing.add('/primary');
  await explains('primary', 'selects a role');
  server.close();
  await explains('refused', 'has refused connections');
}
