// Full disks in a cluster: which writes are rejected, which continue, and automatic recovery
// (docs/design/storage.md).
import { describe, expect, test } from 'vitest';
import { createMetrics } from '../../../../../src/api/http/metrics.ts';
import { revision } from '../../../../../src/shared/lib/ids.ts';
import { OutOfSpace } from '../../../../../src/shared/lib/errors.ts';
import { electedCluster } from '../../../../support/elected-cluster.ts';
import { MemoryCluster, registration } from '../../../../support/memory-cluster.ts';
import { deregistration } from '../../../../support/registration.ts';

const RESERVE = 1000;
const PLENTY = 10_000;

function setUp() {
  const free = new Map<string, number>();
  const stateFull = new Set<string>();
  const options = {
    limits: { diskReserveBytes: RESERVE },
    freeSpace: (id: string) => free.get(id) ?? PLENTY,
    state: (id: string) => ({
      async beforeDurable() {
        if (stateFull.has(id)) throw new OutOfSpace('ENOSPC');
      },
    }),
  };
  return { free, stateFull, options };
}

async function fill(cluster: MemoryCluster, free: Map<string, number>, ...ids: string[]) {
  for (const id of ids) free.set(id, 10);
  await cluster.clock.until(
    () => ids.every((id) => cluster.node(id).status().problems.length > 0),
    'the disks to be polled',
  );
  await cluster.clock.advance(100);
}

test.each([
  ['0 for a full disk', { freeSpace: () => 0 }, ['rollcall_disk_free_bytes 0']],
  ['absent if free space is unknown', {}, []],
])('the free space metric is %s', async (_, options, expected) => {
  const cluster = await MemoryCluster.elected(options);
  const node = cluster.node('n1');
  const text = await createMetrics({ node, clock: cluster.clock, version: '1' })();
  expect(text.match(/^rollcall_disk_free_bytes .*/gm) ?? []).toEqual(expected);
});

describe('one full disk of three', () => {
  test.each(['leader', 'follower'])('on the %s blocks nothing and is reported', async (which) => {
    const { free, options } = setUp();
    const cluster = await MemoryCluster.elected(options);
    const id = (which === 'leader' ? cluster.leader() : cluster.followers()[0]) ?? '';
    await fill(cluster, free, id);
    for (const at of cluster.ids) await cluster.register(at, `by-${at}`);
    const { problems, diskFreeBytes } = cluster.node(id).status();
    expect(problems).toEqual([
      "0.0 MiB are free on this node's disk, less than disk_reserve_bytes (0.0 MiB): free some disk space",
    ]);
    expect(diskFreeBytes).toBe(10);
    for (const other of cluster.ids.filter((one) => one !== id)) {
      expect(cluster.node(other).status().problems).toEqual([]);
    }
  });
});

describe('full disks on a majority', () => {
  test('reject writes that need space through every node, naming the cause, and accept the rest', async () => {
    const { free, options } = setUp();
    const { cluster, leader, follower: other } = await electedCluster(options);
    await cluster.register(leader, 'kept');
    await cluster.register(leader, 'leaves');
    await cluster.register(leader, 'silent', { ttlMs: 2000 });
    await fill(cluster, free, leader, other);
    for (const at of cluster.ids) {
      const outcome = await cluster.outcome(cluster.write(at, registration(`new-${at}`)));
      const error = 'error' in outcome ? outcome.error : undefined;
      expect(error?.code, at).toBe('resourceExhausted');
      expect(error?.message).toContain(`disk_reserve_bytes: `);
      expect(error?.message).toContain(`${[leader, other].toSorted().join(' and ')} have less`);
      expect(error?.retryAfterMs).toBe(2000);
    }
    expect(cluster.node(leader).status().problems.join()).toContain('no majority of the voters');
    await cluster.finish(cluster.write(other, deregistration('leaves')));
    await cluster.read(other);
    // An unchanged registration acts as a heartbeat and needs no space.
    await cluster.register(leader, 'kept');
    const beats = [{ namespace: 'default', instanceId: 'kept', generation: revision(0) }];
    const reply = await cluster.finish(cluster.node(other).heartbeat(beats, {}));
    expect(reply.failures).toEqual([]);
    await cluster.clock.advance(4000);
    await cluster.read(other);
    const exists = (id: string) => cluster.node(other).registry.get('default', id) !== undefined;
    expect(['kept', 'leaves', 'silent'].map(exists)).toEqual([true, false, false]);
    // The next leader knows of the shortage too.
    await cluster.finish(cluster.node(leader).changeMembers({ kind: 'transfer', nodeId: '' }, {}));
    await cluster.settled();
    const next = await cluster.outcome(cluster.write(leader, registration('new')));
    expect('error' in next ? next.error.code : '').toBe('resourceExhausted');
    expect(cluster.fatals).toEqual([]);
  });

  test('still return the original result of a retried write, through every node (G3, G4)', async () => {
    const { free, options } = setUp();
    const { cluster, follower: one, other } = await electedCluster(options);
    const first = await cluster.register(one, 'a', { requestId: 'r1' });
    await fill(cluster, free, one, other);
    const { commitIndex } = cluster.node(one).status();
    for (const at of cluster.ids) {
      expect(await cluster.register(at, 'a', { requestId: 'r1' }), at).toEqual(first);
      const reused = await cluster.finish(cluster.write(at, registration('b'), 'r1'));
      expect(reused.kind, at).toBe('requestIdReused');
    }
    // Served from memory, so that retries do not use up the remaining space.
    expect(cluster.node(one).status().commitIndex).toBe(commitIndex);
    const fresh = await cluster.outcome(cluster.write(one, registration('a'), 'r2'));
    expect('error' in fresh ? fresh.error.code : '').toBe('resourceExhausted');
  });

  test('answer a retry of an in-flight write with its result, not with a rejection (G3)', async () => {
    const { free, options } = setUp();
    const disks = { slow: new Set<string>(), written: Promise.resolve() };
    const {
      cluster,
      leader,
      follower: one,
      other,
    } = await electedCluster({
      ...options,
      log: (id) => ({
        beforeDurable: () => (disks.slow.has(id) ? disks.written : Promise.resolve()),
      }),
    });
    const { promise, resolve } = Promise.withResolvers<void>();
    Object.assign(disks, { slow: new Set([one, other]), written: promise });
    const first = cluster.write(leader, registration('a'), 'r1');
    await fill(cluster, free, one, other);
    cluster.clock.after(500, resolve);
    const again = await cluster.finish(cluster.write(leader, registration('a'), 'r1'));
    expect(again).toMatchObject({ kind: 'registered', revision: 1 });
    expect(await first).toEqual(again);
  });

  test('accept writes again automatically once one of them has space', async () => {
    const { free, options } = setUp();
    const { cluster, follower: one, other } = await electedCluster(options);
    await fill(cluster, free, one, other);
    free.set(one, RESERVE);
    await cluster.clock.advance(3000);
    const early = await cluster.outcome(cluster.write(one, registration('early')));
    expect('error' in early ? early.error.code : '').toBe('resourceExhausted');
    free.set(one, 2 * RESERVE);
    await cluster.clock.advance(2200);
    await cluster.register(one, 'again');
    expect(cluster.node(one).status().problems).toEqual([]);
  });

  test('include the case of one full disk and one unavailable node', async () => {
    const { free, options } = setUp();
    const { cluster, leader, follower: full, other: down } = await electedCluster(options);
    await fill(cluster, free, full);
    await cluster.crash(down);
    await cluster.clock.advance(500);
    const outcome = await cluster.outcome(cluster.write(leader, registration('a')));
    const message = 'error' in outcome ? outcome.error.message : '';
    expect(message).toContain(`${full} has less and ${down} is down`);
    await cluster.startNode(down);
    await cluster.settled();
    await cluster.register(leader, 'a');
  });
});

describe('a log that waits for space', () => {
  test('makes its node step down, and acknowledges the pending writes once there is space', async () => {
    const { options } = setUp();
    const gates = new Map<string, Promise<void>>();
    const { cluster, leader: old } = await electedCluster({
      ...options,
      log: (id) => ({ beforeDurable: () => gates.get(id) ?? Promise.resolve() }),
    });
    const gate = Promise.withResolvers<void>();
    gates.set(old, gate.promise);
    const store = cluster.running(old).logStore;
    store.outOfSpace = 'appends';
    await cluster.register(old, 'a');
    await cluster.clock.until(() => ![undefined, old].includes(cluster.leader()), 'a new leader');
    await cluster.register(old, 'b');
    expect(cluster.node(old).status().problems.join()).toContain(
      "node's log is waiting for disk space",
    );
    expect(store.resumes).toBeGreaterThan(0);
    gates.delete(old);
    store.outOfSpace = 'no';
    gate.resolve();
    await cluster.waitForSync();
    expect(cluster.node(old).registry.get('default', 'b')).toBeDefined();
    expect(cluster.node(old).status().problems).toEqual([]);
    expect(cluster.fatals).toEqual([]);
  });
});

describe('a state store that is out of space', () => {
  test('falls behind and catches up later, without failing its node', async () => {
    const { stateFull, options } = setUp();
    const { cluster, follower: id } = await electedCluster(options);
    await cluster.register(id, 'before');
    await cluster.clock.advance(500);
    const stored = cluster.disk(id).state.last?.appliedIndex ?? 0;
    stateFull.add(id);
    await cluster.register(id, 'a');
    await cluster.register(id, 'b');
    await cluster.clock.advance(3000);
    expect(cluster.disk(id).state.last?.appliedIndex).toBe(stored);
    expect(cluster.node(id).status().problems.join()).toContain('no disk space for the state');
    await cluster.register(id, 'c');
    stateFull.clear();
    await cluster.clock.advance(1500);
    const { appliedIndex, problems } = cluster.node(id).status();
    expect([cluster.disk(id).state.last?.appliedIndex, problems]).toEqual([appliedIndex, []]);
    // The state written after that survives a restart.
    await cluster.crash(id);
    await cluster.startNode(id);
    await cluster.settled();
    for (const instance of ['before', 'a', 'b', 'c']) {
      expect(cluster.node(id).registry.get('default', instance), instance).toBeDefined();
    }
    expect(cluster.fatals).toEqual([]);
  });

  test('a follower is told that disk space is the cause of a rejection', async () => {
    const { free, options } = setUp();
    const { cluster, leader, follower, other } = await electedCluster(options);
    await fill(cluster, free, leader, other);
    const { transport } = cluster.running(leader);
    const responses: unknown[] = [];
    const send = transport.send.bind(transport);
    transport.send = (to, frames) => {
      responses.push(...frames.flatMap((frame) => (frame.kind === 'writeResponse' ? [frame] : [])));
      return send(to, frames);
    };
    const rejected = { kind: 'failed', code: 'resourceExhausted' } as const;
    await cluster.outcome(cluster.write(follower, registration('a')));
    expect(responses).toMatchObject([{ outcome: { ...rejected, exhausted: 'diskSpace' } }]);
  });
});
