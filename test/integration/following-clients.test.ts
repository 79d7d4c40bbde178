// Clients spread over the nodes, and follow restarts and replacements (docs/design/watches-and-drains.md).
import { rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import {
  type ClientRuntime,
  type RegistryClient,
  TokenSource,
  watch,
} from '../../src/client/index.ts';
import { rollcall } from '../../src/client/sdk.ts';
import { systemRuntime } from '../../src/programs/server/system-clock.ts';
import { clientFor } from '../support/client-for.ts';
import { disposeAfterAll } from '../support/hooks.ts';
import { until } from '../support/poll.ts';
import {
  allocateAddresses,
  ProcessCluster,
  ProcessNode,
  serverCommand,
} from '../support/process-cluster.ts';

const DEADLINE_MS = 90_000;
const logger = { info: (): void => undefined, warn: (): void => undefined };
/** The regular review of the node in use takes a second instead of a minute. */
const runtime: ClientRuntime = {
  ...systemRuntime,
  sleep: (delayMs, signal) => systemRuntime.sleep(delayMs >= 60_000 ? 1000 : delayMs, signal),
};

const watchesOn = (cluster: ProcessCluster) =>
  expect.poll(
    () => Promise.all(cluster.nodes.map(async (node) => Number((await node.status()).watches))),
    { timeout: DEADLINE_MS },
  );

const register = (client: RegistryClient, id: string) =>
  client.register({
    instance: { service_name: 'pay', instance_id: id, host: '127.0.0.1', port: 1, ttl_ms: 600_000 },
    request_id: id,
  });

/** Collects the ids in every change, until the client is closed. */
async function collect(client: RegistryClient, ids: string[]): Promise<void> {
  const options = { selector: {}, resumeToken: '', retryForever: true, signal: client.closed };
  for await (const { changes } of watch(client, options)) {
    ids.push(...changes.map(({ instance }) => instance?.instance_id ?? ''));
  }
}

async function join(cluster: ProcessCluster, id: string, flags: readonly string[] = []) {
  const addresses = await allocateAddresses(cluster.directory, id);
  const { clientAddress: client_address, peerAddress: peer_address } = addresses;
  using admin = clientFor(cluster.endpoints, { timeoutMs: DEADLINE_MS });
  await admin.addMember({ node_id: id, client_address, peer_address });
  const command = [...serverCommand(addresses), '--join', cluster.endpoints.join(','), ...flags];
  const node = new ProcessNode(addresses, { command });
  cluster.adopt(node);
  node.start();
  await until(`${id} is current`, async () => (await node.status()).current, DEADLINE_MS);
  return node;
}

const shared = disposeAfterAll(await ProcessCluster.start());

test('SDK clients spread over the nodes, unless they keep the listed order', async () => {
  const { endpoints } = shared;
  const clients = [
    ...Array.from({ length: 9 }, () => rollcall({ endpoints, logger })),
    ...Array.from({ length: 2 }, () => rollcall({ endpoints, logger, endpointOrder: 'listed' })),
  ];
  try {
    for (const client of clients) client.service('pay');
    await watchesOn(shared).toEqual([5, 3, 3]);
  } finally {
    await Promise.all(clients.map((client) => client.close()));
  }
});

test('G5: after a rolling restart, watches return to their nodes and miss nothing', async () => {
  const cluster = shared;
  using writer = clientFor(cluster.endpoints, { timeoutMs: DEADLINE_MS });
  const lists = Array.from({ length: 6 }, (): string[] => []);
  const clients = lists.map((_, spread) => clientFor(cluster.endpoints, { spread, runtime }));
  const watching = clients.map((client, at) => collect(client, lists[at] ?? []));
  const written: string[] = [];
  const stop = new AbortController();
  try {
    await watchesOn(cluster).toEqual([2, 2, 2]);
    const writing = (async () => {
      while (!stop.signal.aborted) {
        const id = `i${String(written.length).padStart(6, '0')}`;
        await register(writer, id);
        written.push(id);
      }
    })();
    for (const node of cluster.nodes) {
      await node.kill('SIGTERM');
      node.start();
      await until('it is current', async () => (await node.status()).current, DEADLINE_MS);
    }
    await watchesOn(cluster).toEqual([2, 2, 2]);
    stop.abort();
    await writing;
    await until('all changes', () => lists.every(({ length }) => length >= written.length));
    for (const ids of lists) expect(ids).toEqual(written);
  } finally {
    stop.abort();
    for (const client of clients) client.close();
    await Promise.all(watching);
  }
});

test('G25: watches and heartbeats continue when every node is replaced at a new address', async () => {
  await using cluster = await ProcessCluster.start();
  using watcher = clientFor(cluster.endpoints);
  using provider = clientFor(cluster.endpoints, { timeoutMs: DEADLINE_MS });
  const ids: string[] = [];
  const watching = collect(watcher, ids);
  await register(provider, 'a');
  const heartbeat = () => provider.heartbeat({ beats: [{ instance_id: 'a' }] });
  for (const [at, old] of [...cluster.nodes].entries()) {
    const { id } = await join(cluster, `n${at + 4}`);
    using admin = clientFor(cluster.endpoints, { timeoutMs: DEADLINE_MS });
    await until('the promotion', async () => Boolean(await admin.promoteMember(id)));
    expect((await heartbeat()).failures).toEqual([]);
    await until('the removal', async () => Boolean(await admin.removeMember(old.id)));
    await old.kill('SIGTERM');
    cluster.forget(old);
  }
  expect((await heartbeat()).failures).toEqual([]);
  await register(provider, 'b');
  await until('the change', () => ids.length > 1);
  expect(ids).toEqual(['a', 'b']);
  watcher.close();
  await watching;
});

test('G25: a call does not give up before the client has tried the members that it knows', async () => {
  await using cluster = await ProcessCluster.start({ nodes: 1 });
  const voter = await cluster.waitForLeader();
  const replica = await join(cluster, 'r1', ['--replica']);
  // With no member left, only `unreachableMs` can end a call before the test's timeout.
  using client = clientFor([replica.clientAddress], { timeoutMs: 3_600_000, unreachableMs: 0 });
  const beat = () => client.heartbeat({ beats: [] });
  const untilRefused = ({ clientAddress }: ProcessNode) =>
    expect
      .poll(() => client.status(clientAddress, 1000).catch(String), { timeout: DEADLINE_MS })
      .toMatch('refused the connection');
  await until('the client knows the voter', async () => {
    await beat();
    return (await client.nodes.findCurrent(replica.clientAddress)) === voter.clientAddress;
  });
  await until('the client is back on the replica', async () => {
    await client.nodes.findCurrent(voter.clientAddress);
    return client.endpoints.length === 1;
  });
  await replica.kill();
  await untilRefused(replica);
  expect((await beat()).failures).toEqual([]);
  await voter.kill();
  await untilRefused(voter);
  await expect(beat()).rejects.toMatchObject({ unreachable: true });
});

test("any token reveals a member's address, which is dropped once another cluster has it", async () => {
  await using cluster = await ProcessCluster.start({ nodes: 1 });
  const voter = await cluster.waitForLeader();
  const replica = await join(cluster, 'r1', ['--replica']);
  using admin = clientFor([voter.clientAddress], { timeoutMs: DEADLINE_MS });
  const grant = { name: 'pay', allow: ['register:default/pay'], request_id: 'grant' };
  const { token: from } = await admin.access.create(grant);
  await admin.access.bootstrap({ request_id: 'bootstrap' });
  const token = new TokenSource({ sourceName: 'token', from }, () => 0);
  using client = clientFor([voter.clientAddress], { token });
  const beat = () => client.heartbeat({ beats: [] }, { timeoutMs: 3000 });
  await until('the client knows the replica', async () => {
    await beat();
    return (await client.nodes.findCurrent(voter.clientAddress)) === replica.clientAddress;
  });
  await Promise.all([voter.kill(), replica.kill()]);
  await expect(beat()).rejects.toThrow();
  rmSync(replica.dataDir, { recursive: true });
  const command = [...serverCommand(replica), '--initial-members', `r1=${replica.peerAddress}`];
  const foreign = new ProcessNode(replica, { command });
  cluster.adopt(foreign);
  foreign.start();
  await until('the other cluster', async () => (await foreign.status()).current, DEADLINE_MS);
  expect(await client.nodes.findCurrent(voter.clientAddress)).toBeUndefined();
  await expect(beat()).rejects.toMatchObject({ unreachable: true });
});

test('a replica of a former cluster stops serving', async () => {
  await using cluster = await ProcessCluster.start({ nodes: 1 });
  const voter = await cluster.waitForLeader();
  const replica = await join(cluster, 'r1', ['--replica']);
  using client = clientFor([replica.clientAddress], { timeoutMs: 1000 });
  const read = () => client.listInstances({ read: { consistency: 'STALE' } });
  await voter.kill();
  await until('it is not current', async () => !(await replica.status()).current);
  await read();
  rmSync(voter.dataDir, { recursive: true });
  voter.start();
  await expect
    .poll(() => read().catch(String), { timeout: DEADLINE_MS })
    .toMatch('now belong to another cluster');
});
