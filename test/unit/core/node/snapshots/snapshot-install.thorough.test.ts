// A follower that needs compacted entries installs a snapshot and then resumes normal replication.
import { describe, expect, test } from 'vitest';
import { revision } from '../../../../../src/shared/lib/ids.ts';
import type { PeerFrame } from '../../../../../src/core/ports/peer-protocol.ts';
import { electedCluster } from '../../../../support/elected-cluster.ts';
import { MemoryCluster, registration } from '../../../../support/memory-cluster.ts';
import { emptyMemoryState } from '../../../../support/memory-state-store.ts';
import { deregistration } from '../../../../support/registration.ts';
import { selector } from '../catalogue.ts';
import { expectEqual, leftBehind, SMALL, compacted } from './snapshot-cluster.ts';
import { Watcher, viewOf, WatchFixture } from '../watches/watch-fixture.ts';

describe('a follower far behind', () => {
  test('gets a snapshot and then the entries after it', async () => {
    const { cluster, lagging, leader } = await leftBehind();
    expect(cluster.node(leader).status().firstIndex).toBeGreaterThan(20);
    await cluster.startNode(lagging);
    await cluster.settled();
    await cluster.register(leader, 'afterwards');
    await cluster.read(lagging);
    expectEqual(cluster);
    expect(cluster.node(lagging).status().firstIndex).toBeGreaterThan(20);
    expect(cluster.node(lagging).registry.instanceCount).toBe(61);
    await cluster.stop();
  });

  test('catches up during 500 writes a second, none of which fails', async () => {
    const { cluster, lagging, leader } = await leftBehind({}, 200);
    const writes: Promise<unknown>[] = [];
    const write = async (count: number): Promise<void> => {
      for (let i = 0; i < count; i++) {
        writes.push(cluster.write(leader, registration(`more-${writes.length}`)));
        await cluster.clock.advance(2);
      }
    };
    await cluster.startNode(lagging);
    await write(1000);
    await cluster.finish(Promise.all(writes));
    await cluster.settled();
    await cluster.read(lagging);
    expectEqual(cluster);
    expect(cluster.node(lagging).registry.instanceCount).toBe(1200);
    await cluster.stop();
  });

  test('with a conflicting log discards all of it, and does not get the same request again', async () => {
    const { cluster, leader: old } = await electedCluster({ retention: SMALL });
    const others = cluster.followers();
    cluster.network.partition(`${old} | ${others.join(' ')}`);
    // Appended by the partitioned leader and never committed.
    const lost = [1, 2, 3].map((i) =>
      cluster.outcome(cluster.write(old, registration(`lost-${i}`))),
    );
    await Promise.all(lost);
    const [first = ''] = others;
    await cluster.clock.until(
      () => others.some((id) => cluster.node(id).status().role === 'leader'),
      'another leader',
      20_000,
    );
    for (let i = 0; i < 60; i++) await cluster.register(first, `kept-${i}`);
    await compacted(cluster);
    cluster.network.heal();
    await cluster.settled();
    await cluster.register(first, 'afterwards');
    await cluster.read(old);
    expectEqual(cluster);
    expect(cluster.node(old).registry.get('default', 'lost-1')).toBeUndefined();
    const { sent } = cluster.running(old).transport;
    await cluster.clock.advance(5000);
    expect(cluster.running(old).transport.sent - sent).toBeLessThan(1500);
    await cluster.stop();
  });

  test('deduplicates a repeated request_id like the others once it leads (G4)', async () => {
    const { cluster, follower: lagging } = await electedCluster({ retention: SMALL });
    await cluster.crash(lagging);
    const leader = cluster.leader() ?? '';
    const first = await cluster.register(leader, 'once', { requestId: 'request-1' });
    for (let i = 0; i < 60; i++) await cluster.register(leader, `behind-${i}`);
    await cluster.finish(cluster.write(leader, deregistration('once', 'gone')));
    await compacted(cluster);
    await cluster.startNode(lagging);
    await cluster.settled();
    await cluster.read(lagging);
    expect(cluster.disk(lagging).log.compacted.index).toBeGreaterThan(60);
    while (cluster.leader() !== lagging) {
      const leading = cluster.leader() ?? '';
      await cluster.crash(leading);
      await cluster.settled();
      await cluster.startNode(leading);
      await cluster.settled();
    }
    expect(await cluster.register(lagging, 'once', { requestId: 'request-1' })).toEqual(first);
    expect(cluster.node(lagging).registry.get('default', 'once')).toBeUndefined();
    await cluster.stop();
  });

  test('gets the membership from its snapshot, also on disk', async () => {
    const { cluster, lagging, leader } = await leftBehind();
    await cluster.startNode(lagging);
    await cluster.settled();
    await cluster.clock.advance(1000);
    expect(cluster.node(lagging).status().members).toEqual(cluster.node(leader).status().members);
    const { last } = cluster.disk(lagging).state;
    expect(last?.configuration).toEqual(cluster.disk(leader).log.compacted.configuration);
    expect(last?.configuration.payload.length).toBeGreaterThan(0);
    await cluster.stop();
  });

  test('resumes at the chunk where the link broke', async () => {
    const requests: string[] = [];
    const { cluster, lagging, leader } = await leftBehind({
      retention: { ...SMALL, chunkBytes: 400 },
    });
    await cluster.startNode(lagging);
    const { transport } = cluster.running(lagging);
    const send = transport.send.bind(transport);
    let cut = false;
    transport.send = (to, frames: readonly PeerFrame[]) => {
      for (const frame of frames) {
        if (frame.kind !== 'snapshotRequest') continue;
        requests.push(`${frame.snapshotId === '' ? 'new' : frame.snapshotId} ${frame.chunk}`);
        if (frame.chunk === 20 && !cut) {
          cut = true;
          cluster.network.partition(`${lagging} | ${leader}`);
        }
      }
      return send(to, frames);
    };
    await cluster.clock.until(() => cut, 'the cut', 5000);
    await cluster.clock.advance(4000);
    cluster.network.heal();
    const healedMs = cluster.clock.now();
    await cluster.settled();
    await cluster.read(lagging);
    // The backoff ends with the reconnect, however long the outage was.
    expect(cluster.clock.now() - healedMs).toBeLessThan(400);
    expectEqual(cluster);
    expect(requests.filter((request) => request.startsWith('new'))).toEqual(['new 0']);
    expect(requests.filter((request) => request.endsWith(' 2'))).toHaveLength(1);
    await cluster.stop();
  });
});

describe('watches on a node that gets a snapshot', () => {
  test('miss nothing: they get the state again, marked reset, and no older revision (G5, G11)', async () => {
    const { cluster, leader, follower: behind } = await electedCluster({ retention: SMALL });
    for (let i = 0; i < 5; i++) await cluster.register(leader, `early-${i}`);
    await cluster.read(behind);
    const { format } = new WatchFixture();
    const open = (parts: Parameters<typeof selector>[0], resumeToken = ''): Watcher => {
      const watcher = new Watcher();
      const { watches } = cluster.node(behind);
      watcher.cursor = watches.open({
        selector: selector(parts),
        resumeToken,
        format,
        sink: watcher,
        acknowledges: false,
      });
      return watcher;
    };
    const all = open({});
    const other = open({ services: ['elsewhere'] });
    await cluster.clock.advance(50);
    const seenBefore = all.last?.revision ?? 0;
    cluster.network.partition(`${behind} | ${cluster.ids.filter((id) => id !== behind).join(' ')}`);
    for (let i = 0; i < 60; i++) await cluster.register(leader, `behind-${i}`);
    await cluster.finish(cluster.write(leader, deregistration('early-2', 'gone')));
    await compacted(cluster);
    cluster.network.heal();
    await cluster.settled();
    await cluster.read(behind);
    await cluster.register(leader, 'late');
    await cluster.read(behind);
    await cluster.clock.advance(50);

    const { registry } = cluster.node(behind);
    expect(all.state).toEqual(viewOf(registry, selector()));
    expect([...all.state.keys()]).not.toContain('default/payments/early-2');
    const resets = all.received.filter(({ reset }) => reset);
    expect(resets).toHaveLength(2);
    expect(resets[1]?.revision).toBeGreaterThan(seenBefore);
    expect(all.last?.revision).toBe(registry.revision);
    expect(other.received.filter(({ reset }) => reset)).toHaveLength(2);
    // Resume tokens issued afterwards are valid here and on a node that never installed a snapshot.
    const resumed = open({}, all.last?.resumeToken);
    await cluster.register(leader, 'last');
    await cluster.read(behind);
    await cluster.clock.advance(50);
    expect(resumed.received.map(({ reset, changes }) => [reset, changes.length])).toEqual([
      [false, 1],
    ]);
    await cluster.stop();
  });
});

describe('a node whose state store was lost', () => {
  test('recovers automatically from a snapshot, and serves nothing until then', async () => {
    const { cluster, leader } = await electedCluster({ retention: SMALL });
    for (let i = 0; i < 60; i++) await cluster.register(leader, `i-${i}`);
    await compacted(cluster);
    const [lost = ''] = cluster.followers();
    await cluster.crash(lost);
    const { state } = cluster.disk(lost);
    Object.assign(state, emptyMemoryState());
    cluster.network.partition(`${lost} | ${cluster.ids.join(' ')}`);
    await cluster.startNode(lost);
    await cluster.clock.advance(5000);
    const status = cluster.node(lost).status();
    expect(status.role).toBe('follower');
    expect(status.caughtUp).toBe(false);
    expect(status.problems.join('\n')).toContain('a snapshot');
    const stale = { consistency: 'stale', minRevision: revision(0), maxStalenessMs: 1000 } as const;
    const rejected = await cluster.outcome(cluster.node(lost).read(stale));
    expect(rejected).toMatchObject({ error: { code: 'noQuorum' } });
    cluster.network.heal();
    await cluster.settled();
    await cluster.read(lost);
    expectEqual(cluster);
    expect(cluster.node(lost).status().problems).toEqual([]);
    await cluster.stop();
  });

  test('recovers even if only one node still has the state', async () => {
    const cluster = await MemoryCluster.elected({ retention: SMALL });
    for (let i = 0; i < 60; i++) await cluster.register(cluster.leader() ?? '', `i-${i}`);
    await compacted(cluster);
    const lost = cluster.followers();
    const meta = cluster.node(cluster.leader() ?? '').registry.meta();
    for (const id of cluster.ids) await cluster.crash(id);
    for (const id of lost) Object.assign(cluster.disk(id).state, emptyMemoryState());
    for (const id of ['n1', 'n2', 'n3']) await cluster.startNode(id);
    await cluster.settled();
    expect(lost).not.toContain(cluster.leader());
    for (const id of cluster.ids) await cluster.read(id);
    expectEqual(cluster);
    expect(cluster.node(lost[0] ?? '').registry.meta()).toEqual(meta);
    await cluster.stop();
  });
});
