// Deadlines and requests during idle sleep.
import { describe, expect, test } from 'vitest';
import { revision } from '../../../../../src/shared/lib/ids.ts';
import { MemoryCluster } from '../../../../support/memory-cluster.ts';
import { addressOf, checkCluster } from '../checks/check-cluster.ts';

const IDLE_MS = 5000;

async function idle(): Promise<MemoryCluster> {
  const cluster = await MemoryCluster.elected();
  await cluster.waitForSync();
  await cluster.clock.advance(IDLE_MS);
  return cluster;
}

describe('during idle sleep', () => {
  test('a heartbeat delayed by a short pause renews for a full TTL (G7), and no longer (G8)', async () => {
    const cluster = await idle();
    const leader = cluster.leader() ?? '';
    const { clock } = cluster;
    for (const phaseMs of [0, 100, 200, 300, 400]) {
      const instanceId = `i-${phaseMs}`;
      await cluster.register(leader, instanceId, { ttlMs: 10_000 });
      await clock.advance(IDLE_MS + phaseMs);
      const all = cluster.ids.map((id) => cluster.running(id).clock);
      for (const one of all) one.pause();
      await clock.advance(590);
      for (const one of all) one.resume();
      const sentMs = clock.now();
      const beat = { namespace: 'default', instanceId, generation: revision(0) };
      const { failures } = await cluster.finish(cluster.node(leader).heartbeat([beat], {}));
      expect(failures).toEqual([]);
      const { registry } = cluster.node(leader);
      await clock.until(() => registry.get('default', instanceId) === undefined, 'expiry');
      expect(clock.now() - sentMs).toBeGreaterThanOrEqual(10_000);
      expect(clock.now() - sentMs).toBeLessThan(11_100);
    }
    expect(cluster.leader()).toBe(leader);
  });

  test('a backup does not wait for the next state flush', async () => {
    const cluster = await idle();
    for (const id of cluster.ids) {
      await cluster.register(id, `a-${id}`);
      await cluster.clock.advance(50);
      await cluster.register(id, `b-${id}`);
      const parts = cluster.node(id).backup({})[Symbol.asyncIterator]();
      const { afterMs } = await cluster.outcome(parts.next());
      expect(afterMs).toBeLessThan(200);
      await cluster.finish(parts.return?.() ?? Promise.resolve());
      await cluster.clock.advance(IDLE_MS);
    }
  });

  test('a restarted node is ready as soon as it has caught up', async () => {
    const cluster = await idle();
    for (const id of cluster.followers()) {
      await cluster.crash(id);
      await cluster.clock.advance(IDLE_MS);
      await cluster.startNode(id);
      const fromMs = cluster.clock.now();
      await cluster.clock.until(() => cluster.node(id).status().caughtUp, 'it is ready');
      expect(cluster.clock.now() - fromMs).toBeLessThan(150);
    }
  });

  test('a check result reaches the log immediately', async () => {
    const env = await checkCluster();
    const ports = [8001, 8002, 8003, 8004, 8005, 8006];
    for (const port of ports) {
      env.targets.set(addressOf(`i${port}`), 200);
      await env.until(await env.add(port), 'healthy');
    }
    await env.cluster.clock.advance(IDLE_MS);
    for (const port of ports) {
      env.targets.set(addressOf(`i${port}`), 503);
      await env.until(`i${port}`, /unhealthy/);
      const probe = env.targets.probes.findLast(({ whom }) => whom === addressOf(`i${port}`));
      expect(env.cluster.clock.now() - (probe?.atMs ?? 0)).toBeLessThanOrEqual(150);
    }
  });
});
