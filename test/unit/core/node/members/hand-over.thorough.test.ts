// Leadership transfer: by an operator, on leader shutdown, and when the leader's disk stalls.
import { describe, expect, test } from 'vitest';
import { nodeId, revision } from '../../../../../src/shared/lib/ids.ts';
import { electedCluster } from '../../../../support/elected-cluster.ts';
import { LINEARIZABLE, MemoryCluster, registration } from '../../../../support/memory-cluster.ts';

const transfer = (id: string) =>
  ({ kind: 'transfer', nodeId: id === '' ? '' : nodeId(id) }) as const;

/** A follower that responds to heartbeats, and receives no entries until it is released. */
async function withBacklog() {
  const { cluster, leader, follower: behind, other } = await electedCluster();
  const { transport } = cluster.running(leader);
  const send = transport.send.bind(transport);
  transport.send = (to, frames) =>
    send(
      to,
      frames.filter(
        (frame) => to !== behind || frame.kind !== 'raft' || frame.message.kind !== 'appendEntries',
      ),
    );
  await cluster.register(leader, 'backlog');
  return { cluster, leader, behind, other, release: () => void (transport.send = send) };
}

describe('a transfer by an operator', () => {
  test('moves leadership to the named target through any node', async () => {
    const { cluster, leader, follower: target, other } = await electedCluster();
    await cluster.change(other, transfer(target));
    await cluster.settled();
    expect(cluster.leader()).toBe(target);
    await cluster.register(leader, 'after');
    // A transfer to the current leader is a no-op.
    const { term } = cluster.node(target).status();
    await cluster.change(leader, transfer(target));
    expect(cluster.node(target).status().term).toBe(term);
  });

  test('succeeds across a link whose round trip is close to the election timeout', async () => {
    const { cluster, leader, follower: far, other } = await electedCluster();
    cluster.network.setRoundTrip(leader, other, 80);
    cluster.network.setRoundTrip(other, far, 140);
    cluster.network.setRoundTrip(leader, far, 224);
    // Entries are in flight when the transfer starts, so it takes two round trips.
    let isDone = false;
    const write = (n: number): void => {
      cluster.write(leader, registration(`write-${n}`)).catch(() => undefined);
      if (!isDone) cluster.clock.after(20, () => write(n + 1));
    };
    write(0);
    await cluster.clock.advance(1000);
    await cluster.change(leader, transfer(far)).finally(() => (isDone = true));
    await cluster.settled();
    expect(cluster.leader()).toBe(far);
  });

  test('to the best candidate takes at most 50 ms, and delays a write no longer', async () => {
    const { cluster, leader, follower } = await electedCluster();
    const startMs = cluster.clock.now();
    const change = cluster.node(leader).changeMembers(transfer(''), {});
    await cluster.clock.advance(1);
    const write = cluster.outcome(cluster.write(follower, registration('meanwhile')));
    await cluster.finish(change);
    expect((await write).afterMs).toBeLessThan(50);
    expect(cluster.clock.now() - startMs).toBeLessThan(60);
    expect(cluster.leader()).not.toBe(leader);
  });

  test.for([
    ['n9', 'notFound', 'not a member'],
    ['n4', 'failedPrecondition', 'is not a voter'],
  ] as const)('to %s is rejected', async ([target, code, message]) => {
    const cluster = await MemoryCluster.elected();
    await cluster.join('n4');
    const outcome = await cluster.outcome(cluster.node('n1').changeMembers(transfer(target), {}));
    expect('error' in outcome && outcome.error).toMatchObject({
      code,
      message: expect.stringContaining(message),
    });
  });

  test('to an unavailable node fails, and the leader continues', async () => {
    const { cluster, leader, follower: down } = await electedCluster();
    await cluster.crash(down);
    const outcome = await cluster.outcome(cluster.node(leader).changeMembers(transfer(down), {}));
    expect('error' in outcome && outcome.error).toMatchObject({
      code: 'failedPrecondition',
      message: expect.stringContaining(`${leader} remains the leader`),
    });
    await cluster.register(leader, 'after');
    expect(cluster.leader()).toBe(leader);
  });

  test('waits for a target with a backlog, without blocking writes', async () => {
    const { cluster, leader, behind, other, release } = await withBacklog();
    const change = cluster.outcome(cluster.node(other).changeMembers(transfer(behind), {}));
    const startMs = cluster.clock.now();
    for (let count = 0; cluster.clock.now() < startMs + 3000; count++) {
      const write = await cluster.outcome(cluster.write(other, registration(`w${count}`)));
      expect(write.afterMs).toBeLessThan(50);
      await cluster.clock.advance(50);
    }
    expect(cluster.leader()).toBe(leader);
    release();
    expect(await change).toHaveProperty('value');
    expect(cluster.leader()).toBe(behind);
  });

  test('fails if the target never catches up, and does not happen later', async () => {
    const { cluster, leader, behind, other, release } = await withBacklog();
    const outcome = await cluster.outcome(cluster.node(other).changeMembers(transfer(behind), {}));
    expect('error' in outcome && outcome.error).toMatchObject({
      code: 'failedPrecondition',
      message: `${behind} did not catch up in time: ${leader} remains the leader`,
    });
    release();
    await cluster.clock.advance(3000);
    expect(cluster.leader()).toBe(leader);
  });

  test('waits for a target that is about to reconnect', async () => {
    const { cluster, leader, follower: target } = await electedCluster();
    await cluster.crash(target);
    await cluster.register(leader, 'backlog');
    const change = cluster.node(leader).changeMembers(transfer(target), {});
    await cluster.clock.advance(700);
    await cluster.startNode(target);
    await cluster.finish(change);
    expect(cluster.leader()).toBe(target);
  });

  test('without a target picks a follower that has caught up', async () => {
    const { cluster, leader, other } = await withBacklog();
    await cluster.change(leader, transfer(''));
    expect(cluster.leader()).toBe(other);
  });

  test('fails in a single-node cluster', async () => {
    const cluster = await MemoryCluster.elected({ ids: ['n1'] });
    const outcome = await cluster.outcome(cluster.node('n1').changeMembers(transfer(''), {}));
    expect('error' in outcome && outcome.error.message).toContain('the only voter');
  });
});

describe('a leader that shuts down', () => {
  test('transfers leadership first: requests to the others resume within 50 ms, and none fails', async () => {
    const { cluster, leader } = await electedCluster();
    const others = cluster.followers();
    const pending = others.flatMap((at) => [
      cluster.outcome(cluster.write(at, registration(`before-${at}`))),
      cluster.outcome(cluster.node(at).read(LINEARIZABLE)),
    ]);
    const stopped = cluster.node(leader).stop({ graceMs: 3000 });
    await cluster.clock.advance(2);
    const later = others.flatMap((at) => [
      cluster.outcome(cluster.write(at, registration(`after-${at}`))),
      cluster.outcome(cluster.node(at).read(LINEARIZABLE)),
    ]);
    for (const outcome of await Promise.all([...pending, ...later])) {
      expect('value' in outcome).toBe(true);
      expect(outcome.afterMs).toBeLessThan(50);
    }
    await cluster.finish(stopped);
    const { role, leaderId } = cluster.node(others[0] ?? '').status();
    expect(role === 'leader' || leaderId === others[1]).toBe(true);
    expect(cluster.fatals).toEqual([]);
  });

  test('lets its pending requests complete at the next leader', async () => {
    const { cluster, leader } = await electedCluster();
    const writes = Array.from({ length: 20 }, (_, at) =>
      cluster.outcome(cluster.write(leader, registration(`own-${at}`))),
    );
    const stopped = cluster.node(leader).stop({ graceMs: 3000 });
    for (const outcome of await Promise.all(writes)) expect('value' in outcome).toBe(true);
    await cluster.finish(stopped);
    const [other = ''] = cluster.ids.filter((id) => id !== leader);
    await cluster.read(other);
    expect(cluster.node(other).registry.instanceCount).toBe(20);
  });

  test('stays until writes queued for its successor commit, using its own disk if another is slow', async () => {
    const slow = new Set<string>();
    const {
      cluster,
      leader,
      follower: successor,
      other: laggard,
    } = await electedCluster({
      log: (id) => ({
        beforeDurable: () =>
          slow.has(id)
            ? new Promise((resolve) => cluster.clock.after(400, resolve))
            : Promise.resolve(),
      }),
    });
    slow.add(laggard);
    await cluster.register(leader, 'before');
    const stopped = cluster.node(leader).stop({ graceMs: 3000 });
    await cluster.clock.advance(2);
    const write = cluster.outcome(cluster.write(successor, registration('meanwhile')));
    expect(await write).toMatchObject({ value: { kind: 'registered' } });
    expect((await write).afterMs).toBeLessThan(50);
    await cluster.finish(stopped);
    expect(cluster.node(successor).status().role).toBe('leader');
  });

  test('is not delayed by unavailable nodes', async () => {
    const { cluster, leader } = await electedCluster();
    for (const id of cluster.followers()) await cluster.crash(id);
    const startMs = cluster.clock.now();
    await cluster.finish(cluster.node(leader).stop({ graceMs: 5000 }));
    expect(cluster.clock.now() - startMs).toBeLessThan(700);
  });

  test('allows a rolling restart without a failed write', async () => {
    const cluster = await MemoryCluster.elected();
    const outcomes: Promise<{ readonly afterMs: number }>[] = [];
    let writes = 0;
    for (const restarted of ['n1', 'n2', 'n3']) {
      const [at = ''] = cluster.ids.filter((id) => id !== restarted);
      const stopped = cluster.node(restarted).stop({ graceMs: 3000 });
      for (let i = 0; i < 10; i++) {
        const write = cluster.write(at, registration(`rolling-${++writes}`));
        outcomes.push(cluster.outcome(write));
        await cluster.clock.advance(5);
      }
      await cluster.finish(stopped);
      await cluster.crash(restarted);
      await cluster.startNode(restarted);
      await cluster.waitForSync();
    }
    for (const outcome of await Promise.all(outcomes)) {
      expect('value' in outcome).toBe(true);
      expect(outcome.afterMs).toBeLessThan(100);
    }
    const hashes = new Set(cluster.ids.map((id) => cluster.node(id).status().stateHash));
    expect(hashes.size).toBe(1);
    expect(cluster.node('n1').registry.instanceCount).toBe(writes);
  });
});

describe('a leader whose disk has stalled', () => {
  test('steps down within its timeout and stops acknowledging heartbeats', async () => {
    const stuck = new Set<string>();
    const { cluster, leader } = await electedCluster({
      log: (id) => ({
        beforeDurable: () => (stuck.has(id) ? new Promise(() => undefined) : Promise.resolve()),
      }),
    });
    const others = cluster.followers();
    await cluster.register(leader, 'a', { ttlMs: 2000 });
    stuck.add(leader);
    // It still has a quorum without its own disk, so only the age of its pending write reveals the
    // stall.
    await cluster.register(leader, 'b');
    await cluster.clock.until(
      () => others.some((id) => cluster.node(id).status().role === 'leader'),
      'another leads',
      2500,
    );
    const beat = { namespace: 'default', instanceId: 'a', generation: revision(0) };
    await cluster.clock.until(
      () => cluster.node(leader).status().role === 'follower',
      'it follows',
    );
    cluster.network.partition(`${leader} | ${others.join(' ')}`);
    const outcome = await cluster.outcome(cluster.node(leader).heartbeat([beat], {}));
    expect('error' in outcome).toBe(true);
    const next = others.find((id) => cluster.node(id).status().role === 'leader') ?? '';
    await cluster.register(next, 'c');
  });
});
