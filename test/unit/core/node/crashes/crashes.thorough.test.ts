// G30 on full nodes: a closed connection and a confirmed refusal are a crash, and nothing else is.
import { expect, onTestFinished, test } from 'vitest';
import { revision } from '../../../../../src/shared/lib/ids.ts';
import { CAMPAIGN_KEY } from '../../../../../src/shared/model/election/election.ts';
import { recordCondition } from '../../../../../src/core/registry/index.ts';
import type { MemoryClusterOptions } from '../../../../support/memory-cluster.ts';
import { type ItemFields, registerBatch, setStatus } from '../../registry/fixtures.ts';
import { addressOf, type CheckCluster, checkCluster } from '../checks/check-cluster.ts';

const TTL_MS = 30_000;
const ID = 'i8001';
const FAST = { intervalMs: 1000, timeoutMs: 500, failuresToUnhealthy: 1, successesToHealthy: 1 };

/** A library's connection to one node. */
interface Client {
  readonly node: string;
  heartbeat(): Promise<void>;
  close(): void;
}

async function start(options: MemoryClusterOptions = {}): Promise<CheckCluster> {
  const env = await checkCluster(options);
  onTestFinished(() => env.cluster.stop());
  await env.cluster.clock.advance(1000);
  return env;
}

const leaderOf = ({ cluster }: CheckCluster): string => cluster.leader() ?? '';
const followerOf = ({ cluster }: CheckCluster, at = 0): string => cluster.followers()[at] ?? '';

/** Connects, and sends a heartbeat as a library does. */
async function connect(env: CheckCluster, node: string, ids = [ID]): Promise<Client> {
  const { cluster } = env;
  const [server, connection] = [cluster.node(node), {}];
  const beats = ids.map((instanceId) => ({
    namespace: 'default',
    instanceId,
    generation: revision(0),
  }));
  const heartbeat = async (): Promise<void> => {
    expect((await cluster.finish(server.heartbeat(beats, {}))).failures).toEqual([]);
    for (const beat of beats) server.registrants.link(connection, beat);
    await cluster.clock.advance(50);
  };
  await heartbeat();
  return { node, heartbeat, close: () => server.registrants.onClientClose(connection) };
}

async function addRunning(env: CheckCluster, fields: ItemFields = {}, port = 8001): Promise<void> {
  env.targets.set(addressOf(`i${port}`), 200);
  await env.add(port, { ttlMs: TTL_MS, checks: [], ...fields });
}

/** Advances the clock, and returns the instance's condition. */
async function after(env: CheckCluster, ms: number, id = ID): Promise<string> {
  await env.cluster.clock.advance(ms);
  const record = env.record(id);
  return record ? recordCondition(record, record.encoded, record.status) : 'removed';
}

function kill(env: CheckCluster, client: Client): void {
  env.targets.set(addressOf(ID), 'gone');
  client.close();
}

test.for([
  ['the leader', leaderOf, undefined],
  ['a follower', followerOf, undefined],
  ['a single node', leaderOf, ['n1']],
] as const)('a crash at %s is recorded within 100 ms', async ([, nodeOf, ids]) => {
  const env = await start(ids && { ids });
  await addRunning(env);
  const client = await connect(env, nodeOf(env));
  const sinceMs = env.cluster.clock.now();
  kill(env, client);
  expect(await after(env, 100)).toBe('crashed');
  expect(env.probers(ID, sinceMs).length).toBeGreaterThanOrEqual(ids === undefined ? 2 : 1);
  env.targets.set(addressOf(ID), 200);
  expect(await after(env, TTL_MS - 1000)).toBe('crashed');
  expect(await after(env, 2000)).toBe('removed');
});

test('a running instance costs one probe and no log entry', async () => {
  const env = await start();
  await addRunning(env);
  const before = env.cluster.node(leaderOf(env)).registry.revision;
  const client = await connect(env, followerOf(env));
  for (let beat = 0; beat < 6; beat++) {
    await env.cluster.clock.advance(TTL_MS / 3);
    await client.heartbeat();
  }
  expect(env.targets.probes).toHaveLength(1);
  expect(env.cluster.node(leaderOf(env)).registry.revision).toBe(before);
});

test('a heartbeat undoes a crash and keeps the generation, and a second crash counts', async () => {
  const env = await start();
  await addRunning(env);
  const { generation } = env.record(ID) ?? {};
  kill(env, await connect(env, followerOf(env)));
  expect(await after(env, 100)).toBe('crashed');
  const client = await connect(env, followerOf(env));
  expect([await after(env, 5000), env.record(ID)?.generation]).toEqual(['healthy', generation]);
  client.close();
  expect(await after(env, 100)).toBe('crashed');
});

test('a restarted process registers the id of its crashed predecessor', async () => {
  const env = await start();
  await addRunning(env);
  kill(env, await connect(env, followerOf(env)));
  expect(await after(env, 100)).toBe('crashed');
  await addRunning(env);
  expect(await after(env, 5000)).toBe('healthy');
});

test.for([50, 300, 5000])('a port that closes %i ms after the connection counts', async (ms) => {
  const env = await start();
  await addRunning(env);
  (await connect(env, followerOf(env))).close();
  expect(await after(env, ms)).toBe('healthy');
  env.targets.set(addressOf(ID), 'gone');
  expect(await after(env, Math.min(2000, 2 * ms + 100))).toBe('crashed');
});

test.for([
  ['accepts', 200],
  ['times out', 'dead'],
] as const)('after a close, a port that %s stays until the TTL, and no longer', async ([, how]) => {
  const env = await start();
  await addRunning(env);
  const client = await connect(env, followerOf(env));
  env.targets.set(addressOf(ID), how);
  client.close();
  expect(await after(env, TTL_MS - 1000)).toBe('healthy');
  expect(await after(env, 2000)).toBe('removed');
});

test('a close changes nothing behind a firewall that has always rejected the nodes', async () => {
  const env = await start();
  await addRunning(env);
  env.targets.fault = () => 'gone';
  (await connect(env, followerOf(env))).close();
  expect(await after(env, 10_000)).toBe('healthy');
});

test.for([
  ['only the member with the connection', true, 200],
  ['that member, while the others time out', true, 'dead'],
  ['only the other members', false, 'gone'],
] as const)('it is no crash if the port refuses %s', async ([, isRefused, others]) => {
  const env = await start();
  await addRunning(env);
  const client = await connect(env, followerOf(env));
  env.targets.fault = (by) => (by === client.node ? (isRefused ? 'gone' : 200) : others);
  client.close();
  expect(await after(env, 10_000)).toBe('healthy');
});

test.for([
  ['another node', 1],
  ['the same node', 0],
] as const)('the close of a connection that one to %s has replaced is ignored', async ([, at]) => {
  const env = await start();
  await addRunning(env);
  const old = await connect(env, followerOf(env));
  await connect(env, followerOf(env, at));
  kill(env, old);
  expect(await after(env, 5000)).toBe('healthy');
});

test('a heartbeat that arrives during the probes prevents the verdict', async () => {
  const env = await start();
  await addRunning(env);
  const client = await connect(env, followerOf(env));
  client.close();
  await env.cluster.clock.advance(30);
  const beats = [{ namespace: 'default', instanceId: ID, generation: revision(0) }];
  await env.cluster.finish(env.cluster.node(client.node).heartbeat(beats, {}));
  env.targets.fault = () => 'gone';
  expect(await after(env, 5000)).toBe('healthy');
});

test('a frozen member does not delay the confirmation', async () => {
  const env = await start();
  await addRunning(env);
  const client = await connect(env, leaderOf(env));
  env.cluster.running(followerOf(env)).clock.pause();
  kill(env, client);
  expect(await after(env, 100)).toBe('crashed');
  env.cluster.running(followerOf(env)).clock.resume();
});

test('the next leader records a crash that happened during the election', async () => {
  const env = await start();
  await addRunning(env);
  const client = await connect(env, followerOf(env));
  await env.cluster.crash(leaderOf(env));
  kill(env, client);
  await env.cluster.settled();
  expect(await after(env, 1500)).toBe('crashed');
});

test('the next leader ignores a close that heartbeats must have followed', async () => {
  const env = await start();
  await addRunning(env);
  const old = await connect(env, followerOf(env));
  const client = await connect(env, leaderOf(env));
  env.targets.fault = () => 'gone';
  old.close();
  for (let beat = 0; beat < 4; beat++) {
    await env.cluster.clock.advance(TTL_MS / 3);
    await client.heartbeat();
  }
  await env.cluster.crash(client.node);
  await env.cluster.settled();
  expect(await after(env, 3000)).toBe('healthy');
});

test("a crash counts after the leader's wall clock has gone back", async () => {
  const env = await start();
  await addRunning(env);
  const client = await connect(env, followerOf(env));
  env.cluster.running(leaderOf(env)).clock.wallOffsetMs -= 60_000;
  await client.heartbeat();
  kill(env, client);
  expect(await after(env, 100)).toBe('crashed');
});

test('an instance is first probed once it serves', async () => {
  const env = await start();
  await env.add(8001, { ttlMs: TTL_MS, checks: [], lifecycle: 'starting' });
  const client = await connect(env, followerOf(env));
  await env.cluster.clock.advance(3000);
  expect(env.targets.probes).toEqual([]);
  env.targets.set(addressOf(ID), 200);
  await env.cluster.finish(env.cluster.write('n1', setStatus(ID, { lifecycle: 'serving' })));
  await env.cluster.clock.advance(200);
  kill(env, client);
  expect(await after(env, 100)).toBe('crashed');
});

test('a port that opens after the registration is reached by a retry', async () => {
  const env = await start();
  await env.add(8001, { ttlMs: TTL_MS, checks: [] });
  const client = await connect(env, followerOf(env));
  env.targets.set(addressOf(ID), 200);
  await env.cluster.clock.advance(2000);
  kill(env, client);
  expect(await after(env, 100)).toBe('crashed');
});

test('the lease of an election lasts its TTL after a crash', async () => {
  const env = await start();
  const instanceId = 'web:active';
  const metadata = new Map([[CAMPAIGN_KEY, 'one']]);
  await addRunning(env, { instanceId, serviceName: 'web', metadata });
  kill(env, await connect(env, followerOf(env), [instanceId]));
  expect(await after(env, TTL_MS - 1000, instanceId)).toBe('healthy');
});

test('a lone instance whose connection is open is a last resort, until it crashes', async () => {
  const env = await start();
  await addRunning(env);
  const client = await connect(env, followerOf(env));
  await env.cluster.crash(leaderOf(env));
  await env.cluster.settled();
  expect(await after(env, 3 * TTL_MS)).toBe('last_resort');
  kill(env, client);
  expect(await after(env, 100)).toBe('crashed');
});

test('its last resort ends with its connection, although another program has the port', async () => {
  const env = await start();
  await addRunning(env);
  const client = await connect(env, followerOf(env));
  expect(await after(env, 2 * TTL_MS)).toBe('last_resort');
  client.close();
  expect(await after(env, 100)).toBe('missed_heartbeats');
  expect(await after(env, 6000)).toBe('removed');
});

test('a silent connection is a last resort in a partition, but not after a reboot', async () => {
  const env = await start();
  await addRunning(env);
  await addRunning(env, { serviceName: 'rebooted' }, 8002);
  await connect(env, followerOf(env), [ID, 'i8002']);
  env.targets.set(addressOf(ID), 'dead');
  env.targets.set(addressOf('i8002'), 'gone');
  expect(await after(env, TTL_MS / 2, 'i8002')).toBe('healthy');
  env.targets.set(addressOf('i8002'), 200);
  expect([await after(env, TTL_MS), await after(env, 0, 'i8002')]).toEqual([
    'last_resort',
    'removed',
  ]);
});

test('a wrong check leaves a lone instance in use while its library reconnects', async () => {
  const env = await start();
  env.targets.set(addressOf(ID), 200);
  await env.add(8001, { ttlMs: TTL_MS }, FAST);
  await env.until(ID, 'healthy');
  const client = await connect(env, followerOf(env));
  env.targets.set(addressOf(ID), 404);
  expect(await after(env, 3000)).toBe('last_resort');
  client.close();
  expect(await after(env, 10_000)).toBe('last_resort');
  expect(await after(env, TTL_MS)).toBe('missed_heartbeats');
  await connect(env, followerOf(env, 1));
  expect(await after(env, 1500)).toBe('failing');
});

test('1,000 of 3,000 instances that crash together leave within 2 s, without an election', async () => {
  const env = await start();
  const { cluster, targets } = env;
  const ids = Array.from({ length: 3000 }, (_, at) => `m${at}`);
  const items = ids.map((instanceId, at) => ({ instanceId, port: 1 + at, ttlMs: TTL_MS }));
  for (let at = 0; at < items.length; at += 1000)
    await cluster.finish(cluster.write('n1', registerBatch(...items.slice(at, at + 1000))));
  targets.fault = () => 200;
  const leader = leaderOf(env);
  const killed = await connect(env, followerOf(env), ids.slice(0, 1000));
  await connect(env, followerOf(env, 1), ids.slice(1000));
  await cluster.clock.advance(5000);
  targets.fault = (_, address) => (Number(address.split(':')[1]) <= 1000 ? 'gone' : 200);
  killed.close();
  await cluster.clock.advance(2000);
  const left = ids.filter((id) => env.record(id)?.status !== 'healthy');
  expect([left, leaderOf(env)]).toEqual([ids.slice(0, 1000), leader]);
});

test('a cluster below level 23 records no crash', async () => {
  const env = await start({ holdCommandLevel: true });
  await addRunning(env);
  kill(env, await connect(env, followerOf(env)));
  expect(await after(env, 5000)).toBe('healthy');
});
