// Tests active health checks on three server processes, with services that respond, fail, hang and
// die. Each leaves the rotation with the right reason and returns, and other nodes take over the
// checks of a killed node.
import { createServer } from 'node:net';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { defined } from '../../src/shared/lib/assert.ts';
import type { HealthCheck } from '../../src/shared/schema/gen/rollcall/v1/HealthCheck.ts';
import { commandsOf, runCommands } from '../support/harness/runbook.ts';
import { grpcInstance, httpInstance, listening } from '../unit/core/probes/instances.ts';
import { registryClient, rpc } from '../support/grpc-client.ts';
import { pollUntil } from '../support/poll.ts';
import { ProcessCluster } from '../support/process-cluster.ts';
import { unprotect } from '../support/unprotect.ts';

const INTERVAL_MS = 1000;
const TIMEOUT_MS = 500;

let cluster: ProcessCluster;
beforeAll(async () => {
  cluster = await ProcessCluster.start();
  await unprotect(cluster.endpoints);
});
afterAll(() => cluster.stop('SIGKILL'));

async function register(id: string, port: number, kind: HealthCheck): Promise<void> {
  const client = registryClient((await cluster.waitForLeader()).clientAddress);
  const check = { interval_ms: INTERVAL_MS, timeout_ms: TIMEOUT_MS, ...kind };
  const address = { host: '127.0.0.1', port };
  const instance = { service_name: 'payment', instance_id: id, ...address, checks: [check] };
  // Newer commands are available only once all members have connected.
  await pollUntil(
    async () => {
      await rpc(client, 'register', { instance }, 2000);
      return true;
    },
    { what: `${id} to be registered`, timeoutMs: 20_000 },
  );
  client.close();
}

/** Returns the status, such as `HEALTHY` or `UNHEALTHY: 503`, and the node that checked it. */
async function statusOf(id: string): Promise<{ readonly status: string; readonly by: string }> {
  const running = cluster.nodes.find((node) => node.running);
  using client = registryClient(defined(running, 'a node').clientAddress);
  const { instance, checks } = await rpc(client, 'getInstance', { instance_id: id }, 2000);
  const status = instance?.status ?? 'gone';
  const { output = '', node_id: by = '' } = checks[0] ?? {};
  return { status: status === 'UNHEALTHY' ? `${status}: ${output}` : status, by };
}

/** Waits for the status and resolves with the node that detected it. */
async function until(id: string, status: string): Promise<string> {
  let last = { status: 'not queried', by: '' };
  await pollUntil(
    async () => {
      last = await statusOf(id);
      return last.status === status;
    },
    {
      what: `${id} to be ${status}`,
      timeoutMs: 30_000,
      everyMs: 50,
      explain: () => `${last.status} by ${last.by}\n${cluster.logTails()}`,
    },
  );
  return last.by;
}

const lastIndexes = (): Promise<readonly string[]> =>
  Promise.all(cluster.nodes.map(async (node) => (await node.status()).last_index));

test('HTTP, TCP and gRPC checks control the rotation and write to the log only on a change', async () => {
  let status = 200;
  const probers: string[] = [];
  const http = await httpInstance(({ headers }, response) => {
    probers.push(/\((\w+)\)$/.exec(headers['user-agent'] ?? '')?.[1] ?? 'unknown');
    response.writeHead(status).end('a body');
  });
  const server = createServer();
  const tcp = await listening(server);
  const serving: Record<string, number | 'hangs'> = { '': 1 };
  const grpc = await grpcInstance(serving);
  await register('http', http, { http: { path: '/healthz' } });
  await register('tcp', tcp, { tcp: {} });
  await register('grpc', grpc, { grpc: {} });
  for (const id of ['http', 'tcp', 'grpc']) await until(id, 'HEALTHY');

  await cluster.waitForEqualHashes();
  const ends = await lastIndexes();
  const seen = probers.length;
  await pollUntil(() => probers.length >= seen + 4, {
    what: 'four more checks',
    timeoutMs: 20_000,
  });
  expect(await lastIndexes()).toEqual(ends);

  // The other nodes probe too once the check fails.
  const owner = probers.at(-1);
  status = 503;
  const closed = new Promise((resolve) => server.close(resolve));
  serving[''] = 'hangs';
  expect(await until('http', 'UNHEALTHY: 503')).toBe(owner);
  expect(new Set(probers.slice(seen)).size).toBeGreaterThan(1);
  const members = cluster.nodes.map(({ id }) => id);
  expect(members).toContain(await until('tcp', 'UNHEALTHY: connection refused'));
  expect(members).toContain(await until('grpc', `UNHEALTHY: timed out after ${TIMEOUT_MS} ms`));

  status = 200;
  await closed;
  await new Promise<void>((resolve) => server.listen(tcp, '127.0.0.1', resolve));
  serving[''] = 1;
  for (const id of ['http', 'tcp', 'grpc']) await until(id, 'HEALTHY');
});

test('the checks of a killed node move to the others and return when it restarts', async () => {
  const ids = Array.from({ length: 12 }, (_, at) => `shared-${at + 1}`);
  /** The node that last checked each instance. */
  const last = new Map<string, string>();
  const port = await httpInstance(({ headers, url = '' }, response) => {
    const by = /\((\w+)\)$/.exec(headers['user-agent'] ?? '')?.[1] ?? 'unknown';
    last.set(url.slice(1), by);
    response.end();
  });
  for (const id of ids) await register(id, port, { http: { path: `/${id}` } });
  for (const id of ids) await until(id, 'HEALTHY');
  const assignedTo = (node: string): readonly string[] => ids.filter((id) => last.get(id) === node);
  const shared = {
    what: 'all nodes to probe',
    timeoutMs: 20_000,
    explain: () => cluster.logTails(),
  };

  for (const isLeader of [false, true]) {
    await pollUntil(() => cluster.nodes.every(({ id }) => assignedTo(id).length > 0), shared);
    const leader = await cluster.waitForLeader();
    const follower = cluster.nodes.find((node) => node !== leader);
    const dead = isLeader ? leader : defined(follower, 'a follower');
    await dead.kill();
    const theirs = assignedTo(dead.id);
    await pollUntil(() => assignedTo(dead.id).length === 0, shared);
    for (const id of theirs) expect((await statusOf(id)).status).toBe('HEALTHY');
    await cluster.startStopped();
  }
});

test('the documented commands register an instance with a check, show its result and explain it', async () => {
  const port = await httpInstance((_, response) => response.end());
  const original = commandsOf('checks', 'register with a check');
  const documented = '--host 127.0.0.1 --port 8080';
  expect(original.split('127.0.0.1')).toHaveLength(2);
  expect(original).toContain(documented);
  const commands = original.replace(documented, `--host 127.0.0.1 --port ${port}`);
  expect(await runCommands(commands, cluster.endpoints)).toMatch(/^check +http: /m);
  await until('payment-1', 'HEALTHY');
  const why = commandsOf('checks', 'explain a failure');
  const [ofOne, ofAll] = (await runCommands(why, cluster.endpoints)).split('\n');
  expect(ofOne).toMatch(/^payment-1 gets traffic: it is healthy\. Its check \/healthz has passed/);
  expect(ofAll).toMatch(/^payment is (?:healthy|degraded)/);
});
