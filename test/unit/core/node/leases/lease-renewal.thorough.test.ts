// What renews a lease, on full nodes: heartbeats, which never enter the log, and registrations,
// which renew only an identical registration (architecture, "Leases"; G10).
import { describe, expect, test } from 'vitest';
import { electedCluster } from '../../../../support/elected-cluster.ts';
import { MemoryCluster, registration } from '../../../../support/memory-cluster.ts';
import { revision } from '../../../../../src/shared/lib/ids.ts';

const TTL_MS = 2000;
/** TTL + 1 s + 1%, plus one polling interval. */
const GONE_BY_MS = TTL_MS + 1000 + 20 + 500;
const ROUND_MS = 500;

const exists = (cluster: MemoryCluster): boolean =>
  cluster.node(cluster.leader() ?? '').registry.get('default', 'a') !== undefined;

/** Runs `renew` every 500 ms until the instance would be long gone without it. */
async function repeat(cluster: MemoryCluster, renew: () => Promise<unknown>): Promise<void> {
  for (let elapsedMs = 0; elapsedMs < GONE_BY_MS; elapsedMs += ROUND_MS) {
    await cluster.outcome(renew());
    await cluster.clock.advance(ROUND_MS);
  }
}

describe('heartbeats', () => {
  test('never enter the log: 10,000 of them through every node append nothing', async () => {
    const cluster = await MemoryCluster.elected();
    for (let at = 0; at < 100; at++) await cluster.register('n1', `i-${at}`);
    const entries = (): readonly number[] =>
      cluster.ids.map((id) => cluster.disk(id).log.entries.length);
    await cluster.settled();
    await cluster.clock.advance(200);
    const before = entries();
    let acknowledged = 0;
    for (let round = 0; round < 100; round++) {
      const at = cluster.ids[round % cluster.ids.length] ?? '';
      const beats = Array.from({ length: 100 }, (_, position) => ({
        namespace: 'default',
        instanceId: `i-${position}`,
        generation: revision(0),
      }));
      const { failures } = await cluster.finish(cluster.node(at).heartbeat(beats, {}));
      acknowledged += beats.length - failures.length;
    }
    await cluster.clock.advance(200);
    expect(acknowledged).toBe(10_000);
    expect(entries()).toEqual(before);
  });
});

describe('a registration', () => {
  test('that is unchanged renews the lease, with or without a request_id', async () => {
    const cluster = await MemoryCluster.elected();
    await cluster.register('n1', 'a', { ttlMs: TTL_MS });
    let round = 0;
    await repeat(cluster, () => {
      const requestId = round++ % 2 === 0 ? '' : `r-${round}`;
      return cluster.write('n1', registration('a', { ttlMs: TTL_MS }), requestId);
    });
    expect(exists(cluster)).toBe(true);
  });

  test('in a batch with changed ones renews the lease', async () => {
    const cluster = await MemoryCluster.elected();
    await cluster.register('n1', 'a', { ttlMs: TTL_MS });
    let port = 1;
    await repeat(cluster, () => {
      const all = [
        registration('a', { ttlMs: TTL_MS }),
        registration('b', { ttlMs: TTL_MS, port: port++ }),
      ];
      const items = all.flatMap((body) => (body.kind === 'register' ? [body.item] : []));
      return cluster.write('n1', { kind: 'registerBatch', items });
    });
    expect(exists(cluster)).toBe(true);
  });

  test('that takes longer than its TTL to reach the disks renews the lease (G9)', async () => {
    const disks = { slow: new Set<string>(), written: Promise.resolve() };
    const { cluster, leader } = await electedCluster({
      log: (id) => ({
        beforeDurable: () => (disks.slow.has(id) ? disks.written : Promise.resolve()),
      }),
    });
    await cluster.register(leader, 'a', { ttlMs: TTL_MS });
    const { promise, resolve } = Promise.withResolvers<void>();
    Object.assign(disks, { slow: new Set(cluster.followers()), written: promise });
    const again = cluster.write(leader, registration('a', { ttlMs: TTL_MS }), 'again');
    await cluster.clock.advance(GONE_BY_MS);
    resolve();
    expect(await cluster.finish(again)).toMatchObject({ kind: 'registered', generations: [1] });
    await cluster.clock.advance(TTL_MS - 100);
    expect(exists(cluster)).toBe(true);
    await cluster.clock.advance(GONE_BY_MS);
    expect(exists(cluster)).toBe(false);
  });

  test('that is rejected for its generation does not renew a newer one (G10)', async () => {
    const cluster = await MemoryCluster.elected();
    await cluster.register('n1', 'a', { ttlMs: TTL_MS, port: 1 });
    await cluster.register('n1', 'a', { ttlMs: TTL_MS, port: 2 });
    const old = { ttlMs: TTL_MS, port: 1, ifGeneration: revision(1) };
    await repeat(cluster, () => cluster.write('n1', registration('a', old)));
    expect(exists(cluster)).toBe(false);
  });

  test('that is a replay of an earlier request does not renew a newer one (G4, G10)', async () => {
    const cluster = await MemoryCluster.elected();
    const first = { ttlMs: TTL_MS, port: 1 };
    await cluster.register('n1', 'a', { ...first, requestId: 'first' });
    await cluster.register('n1', 'a', { ttlMs: TTL_MS, port: 2 });
    await repeat(cluster, () => cluster.write('n1', registration('a', first), 'first'));
    expect(exists(cluster)).toBe(false);
  });
});
