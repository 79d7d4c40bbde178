// deregister_after_ms: which failing instances are removed, and which get more time.
import { describe, expect, test } from 'vitest';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import { decodeCommand } from '../../../../../src/core/registry/index.ts';
import { setStatus } from '../../registry/fixtures.ts';
import { type CheckCluster, checkCluster } from './check-cluster.ts';

const ADDRESS = '10.0.0.80:8080';

/** Returns a failing instance that is `leftMs` away from removal. */
async function nearRemoval(env: CheckCluster, leftMs: number): Promise<string> {
  const id = await env.add(8080, { deregisterAfterMs: 60_000 });
  await env.until(id, /^unhealthy/);
  await env.cluster.clock.advance(60_000 - leftMs);
  // Another write advances the registry time in the log.
  await env.add(8081);
  expect(env.status(id)).toMatch(/^unhealthy/);
  return id;
}

/** Expects the instance to recover and stay registered. */
async function recovers(env: CheckCluster, id: string): Promise<void> {
  env.targets.set(ADDRESS, 200);
  await env.cluster.clock.advance(30_000);
  expect(env.status(id)).toBe('healthy');
}

describe('an instance that is about to be removed', () => {
  test('gets time to recover after a period in which no node could probe it', async () => {
    const env = await checkCluster();
    const id = await nearRemoval(env, 5000);
    const { cluster } = env;
    const down = cluster.followers();
    for (const name of down) await cluster.crash(name);
    await cluster.clock.advance(60_000);
    for (const name of down) await cluster.startNode(name);
    await cluster.settled();
    await recovers(env, id);
  });

  test('gets time to recover after all nodes restarted', async () => {
    const env = await checkCluster();
    const id = await nearRemoval(env, 5000);
    const { cluster } = env;
    const all = cluster.ids;
    for (const name of all) await cluster.crash(name);
    for (const name of all) await cluster.startNode(name);
    await cluster.settled();
    await recovers(env, id);
  });

  test.for([
    ['unchanged', {}],
    ['with other metadata', { metadata: new Map([['a', 'b']]) }],
  ] as const)('gets the full time again when it is registered %s', async ([, fields]) => {
    const env = await checkCluster();
    const id = await nearRemoval(env, 5000);
    await env.add(8080, { deregisterAfterMs: 60_000, ...fields });
    await env.cluster.clock.advance(50_000);
    expect(env.status(id)).toMatch(/^unhealthy/);
    expect(await env.until(id, 'gone')).toBeLessThan(11_000);
  });
});

test('an instance that re-registers unchanged while its removal is being written stays registered', async () => {
  const disks = { slow: new Set<string>(), written: Promise.resolve() };
  const env = await checkCluster({
    log: (name) => ({
      beforeDurable: () => (disks.slow.has(name) ? disks.written : Promise.resolve()),
    }),
  });
  const { cluster } = env;
  const id = await nearRemoval(env, 5000);
  const leader = defined(cluster.leader(), 'a leader');
  const { promise, resolve } = Promise.withResolvers<void>();
  const isInLog = (): boolean =>
    cluster
      .disk(leader)
      .log.entries.some(
        ({ kind, payload }) => kind === 'command' && decodeCommand(payload).body.kind === 'expire',
      );
  // The other nodes' disks stall shortly before the removal.
  await cluster.clock.advance(4000);
  Object.assign(disks, { slow: new Set(cluster.followers()), written: promise });
  await cluster.clock.until(isInLog, 'a removal');
  cluster.clock.after(100, resolve);
  await env.add(8080, { deregisterAfterMs: 60_000 });
  await cluster.clock.advance(1000);
  expect(env.status(id)).not.toBe('gone');
});

test('an instance that no node can reach stays registered, and recovers once it is reachable', async () => {
  const env = await checkCluster();
  const { cluster, targets } = env;
  const ids: string[] = [];
  for (let port = 8001; port <= 8012; port++) {
    targets.set(`10.0.0.${port - 8000}:${port}`, 200);
    ids.push(await env.add(port, { deregisterAfterMs: 60_000 }));
  }
  for (const id of ids) await env.until(id, 'healthy');
  for (const name of cluster.ids) targets.cutOff.add(name);
  await cluster.clock.advance(120_000);
  for (const id of ids) expect(env.status(id)).toMatch(/^unhealthy: timed out/);
  expect(cluster.node('n1').status().problems.join()).toContain('no node can reach any instance');
  targets.cutOff.clear();
  for (const id of ids) await env.until(id, 'healthy');
  expect(cluster.node('n1').status().problems).toEqual([]);
  // Dead instances are still removed.
  for (const port of [8001, 8002, 8003]) targets.set(`10.0.0.${port - 8000}:${port}`, 'dead');
  for (const id of ids.slice(0, 3)) await env.until(id, 'gone', 120_000);
});

test('time in maintenance does not count on a node that has restarted since', async () => {
  const env = await checkCluster();
  const id = await nearRemoval(env, 50_000);
  const { cluster } = env;
  await cluster.finish(cluster.write('n1', setStatus(id, { maintenance: true })));
  await cluster.clock.advance(120_000);
  await cluster.finish(cluster.write('n1', setStatus(id, { maintenance: false })));
  for (const name of cluster.ids) {
    await cluster.crash(name);
    await cluster.startNode(name);
    await cluster.settled();
  }
  const leader = defined(cluster.leader(), 'a leader');
  expect(cluster.node(leader).registry.get('default', id)).toBeDefined();
  expect(await env.until(id, 'gone', 70_000)).toBeGreaterThan(30_000);
});
