// G27 on full nodes: the members probe the candidates for a last resort.
import { expect, onTestFinished, test } from 'vitest';
import { isLastResort } from '../../../../../src/core/registry/index.ts';
import { registerBatch, reportedCheck } from '../../registry/fixtures.ts';
import { container, TTL_MS as AGENT_TTL_MS } from '../../registry/protection/protection-fixture.ts';
import { addressOf, type CheckCluster, checkCluster } from './check-cluster.ts';

const TTL_MS = 3000;
const LEASED = { ttlMs: TTL_MS, checks: [] };
const FAST = { intervalMs: 1000, timeoutMs: 500, failuresToUnhealthy: 1, successesToHealthy: 1 };

async function start(): Promise<CheckCluster> {
  const env = await checkCluster();
  onTestFinished(() => env.cluster.stop());
  await env.cluster.clock.advance(1000);
  return env;
}

/** Advances the clock, and returns the state of each instance. */
async function after(env: CheckCluster, ms: number, ...ids: string[]): Promise<string[]> {
  await env.cluster.clock.advance(ms);
  return ids.map((id) => {
    const record = env.record(id);
    return record && isLastResort(record) ? 'last resort' : (record?.status ?? 'removed');
  });
}

async function addRunning(
  env: CheckCluster,
  ...args: Parameters<CheckCluster['add']>
): Promise<string> {
  env.targets.set(addressOf(`i${args[0]}`), 200);
  return env.add(...args);
}

test('running instances without heartbeats replace the survivor, also after an election', async () => {
  const env = await start();
  const survivor = await addRunning(env, 8001, {}, FAST);
  const ids = [await addRunning(env, 8002, LEASED), await addRunning(env, 8003, LEASED)];
  expect(await after(env, 5 * TTL_MS, ...ids)).toEqual(['unhealthy', 'unhealthy']);
  await env.cluster.crash(env.cluster.leader() ?? '');
  await after(env, 3 * TTL_MS);
  env.targets.set(addressOf(survivor), 'gone');
  expect(await after(env, 3000, survivor, ...ids)).toEqual([
    'unhealthy',
    'last resort',
    'last resort',
  ]);
});

test.for([
  { owner: 'the host', metadata: new Map<string, string>(), state: 'last resort' },
  { owner: 'an engine', metadata: container.metadata, state: 'unhealthy' },
])(
  'without their agent, containers that accept at addresses of $owner are $state',
  async ({ metadata, state }) => {
    const env = await start();
    const fields = { ...container, metadata };
    const ids = [await addRunning(env, 8001, fields), await addRunning(env, 8002, fields)];
    expect(await after(env, 100, ...ids)).toEqual(['healthy', 'healthy']);
    expect(await after(env, AGENT_TTL_MS + 3000, ...ids)).toEqual([state, state]);
  },
);

test('candidates are removed at the time limit, and the probes end', async () => {
  const env = await start();
  const { cluster } = env;
  await cluster.finish(
    cluster.write('n1', { kind: 'setProtection', isOn: true, lastResortMs: 20_000 }),
  );
  await addRunning(env, 8001, {}, FAST);
  const checked = await addRunning(env, 8002, {
    checks: [reportedCheck('up', TTL_MS, { initialStatus: 'healthy' })],
  });
  const leased = await addRunning(env, 8003, LEASED);
  expect(await after(env, 20_000, leased)).toEqual(['unhealthy']);
  expect(await after(env, 20_000, leased, checked)).toEqual(['removed', 'unhealthy']);
  expect(env.probers(checked, cluster.clock.now() - 3000)).toEqual([]);
});

test('a port that has only refused stays in use, until another program listens there', async () => {
  const env = await start();
  const id = await env.add(8001, LEASED);
  await env.connect(id);
  expect(await after(env, 4 * TTL_MS, id)).toEqual(['last resort']);
  env.targets.set(addressOf(id), 200);
  expect(await after(env, 1500, id)).not.toEqual(['last resort']);
});

test('neither refusals on one member nor a partition of all ends a last resort', async () => {
  const env = await start();
  const id = await addRunning(env, 8001, LEASED);
  await env.connect(id);
  await after(env, 2 * TTL_MS);
  const [owner] = env.probers(id, env.cluster.clock.now() - 1500);
  env.targets.fault = (by) => (by === owner ? 'gone' : undefined);
  expect(await after(env, 5000, id)).toEqual(['last resort']);
  env.targets.fault = () => 'dead';
  expect(await after(env, 10_000, id)).toEqual(['last resort']);
  env.targets.fault = () => 'gone';
  expect(await after(env, 10_000, id)).toEqual(['removed']);
});

test.for([
  ['a lease', LEASED],
  ['a reported check', { checks: [reportedCheck('up', TTL_MS, { initialStatus: 'healthy' })] }],
  ['an HTTP check', {}],
] as const)(
  'a reused address counts although an outage delays the failure of %s',
  async ([, fields]) => {
    const env = await start();
    const { cluster } = env;
    const id = await addRunning(env, 8001, fields, { ...FAST, failuresToUnhealthy: 3 });
    await env.until(id, 'healthy');
    await env.connect(id);
    env.targets.set(addressOf(id), 404);
    await after(env, 100);
    await env.add(8001, { serviceName: 'other', instanceId: 'other', ttlMs: 600_000, checks: [] });
    const ids = [...cluster.ids];
    for (const node of ids) await cluster.crash(node);
    await cluster.clock.advance(20_000);
    for (const node of ids) await cluster.startNode(node);
    await cluster.settled();
    await env.connect(id);
    expect((await after(env, 3 * TTL_MS, id))[0]).toMatch(/unhealthy|removed/);
  },
);

test('probes of a mass failure that time out delay no check', async () => {
  const env = await start();
  const { cluster, targets } = env;
  const id = await addRunning(env, 8001, { serviceName: 'checked' }, FAST);
  targets.fault = (_, address) => (address === addressOf(id) ? undefined : 'dead');
  const items = Array.from({ length: 1000 }, (_, at) => ({
    instanceId: `m${at}`,
    port: 1 + at,
    ttlMs: TTL_MS,
  }));
  await cluster.finish(cluster.write('n1', registerBatch(...items)));
  await after(env, TTL_MS + 1000);
  targets.probes.length = 0;
  await after(env, 4000);
  const own = targets.probes.filter(({ whom }) => whom === addressOf(id));
  expect([own.length, targets.probes.length > 1000]).toEqual([4, true]);
});

/** Every port accepts connections, and every HTTP check gets 404. */
const notFound: CheckCluster['targets']['fault'] = (_by, _address, { target }) =>
  target.kind === 'tcp' ? 200 : 404;

test('two instances without a connection are a last resort while both accept probes', async () => {
  const env = await start();
  const ids = [await addRunning(env, 8001, {}, FAST), await addRunning(env, 8002, {}, FAST)];
  await after(env, 2000);
  env.targets.fault = notFound;
  expect(await after(env, 10_000, ...ids)).toEqual(['last resort', 'last resort']);
  env.targets.fault = () => 'dead';
  expect(await after(env, 15_000, ...ids)).toEqual(['unhealthy', 'unhealthy']);
});

test.for([0, 1000, 12_000])(
  'a program that takes the port of an instance without a connection after %i ms is not used',
  async (ms) => {
    const env = await start();
    const id = await addRunning(env, 8001, {}, { ...FAST, intervalMs: 10_000 });
    await env.until(id, 'healthy');
    env.targets.set(addressOf(id), 'gone');
    await after(env, ms);
    env.targets.fault = notFound;
    expect(await after(env, 12_000, id)).toEqual(['unhealthy']);
  },
);

test('an instance whose connection is open stays in use behind a new firewall', async () => {
  const env = await start();
  const id = await addRunning(env, 8001, { ttlMs: 30_000 }, FAST);
  await env.until(id, 'healthy');
  await env.connect(id);
  env.targets.fault = () => 'gone';
  expect(await after(env, 10_000, id)).toEqual(['last resort']);
});
