// Active checks in a cluster: which node probes, what clients see and when, and the effect of node
// failures and partitions.
import { describe, expect, test } from 'vitest';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import { nodeId } from '../../../../../src/shared/lib/ids.ts';
import { checkOf, setStatus, verdict } from '../../registry/fixtures.ts';
import { unprotect } from '../../../../support/elected-cluster.ts';
import { addressOf, type CheckCluster, checkCluster } from './check-cluster.ts';

/** Registers instances and waits until they are healthy. */
async function healthy(env: CheckCluster, ports: readonly number[]): Promise<readonly string[]> {
  const ids: string[] = [];
  for (const port of ports) {
    env.targets.set(`10.0.0.${port - 8000}:${port}`, 200);
    ids.push(await env.add(port));
  }
  for (const id of ids) await env.until(id, 'healthy');
  return ids;
}
const owner = (env: CheckCluster, id: string): string => {
  const { clock } = env.cluster;
  return defined(env.probers(id, clock.now() - 10_000)[0], `a node probed ${id}`);
};

describe('an instance with a restart timeout', () => {
  const fields = { metadata: new Map([['rollcall.restart-timeout-ms', '10000']]) };

  test.for([500, 2500, 5000])('is healthy within 500 ms after a start of %i ms', async (ms) => {
    const env = await checkCluster();
    env.targets.set('10.0.0.80:8080', 'gone');
    const id = await env.add(8080, fields);
    await env.cluster.clock.advance(ms);
    expect(env.status(id)).toMatch(ms < 3000 ? 'starting' : 'unhealthy');
    env.targets.set('10.0.0.80:8080', 200);
    expect(await env.until(id, 'healthy')).toBeLessThanOrEqual(500);
  });

  test.for([200, 503])('is then probed like any other: %i', async (status) => {
    const laterProbes = async (given: object): Promise<number> => {
      const env = await checkCluster();
      env.targets.set('10.0.0.80:8080', status);
      await env.add(8080, given);
      await env.cluster.clock.advance(status === 200 ? 3000 : 31_000);
      const before = env.targets.probes.length;
      await env.cluster.clock.advance(20_000);
      return env.targets.probes.length - before;
    };
    expect(await laterProbes(fields)).toBe(await laterProbes({}));
  });
});

describe('an instance with a check', () => {
  test.for([4000, 25_000])('is healthy within 2.5 s after a start of %i ms', async (ms) => {
    const env = await checkCluster();
    env.targets.set('10.0.0.80:8080', 'gone');
    const id = await env.add(8080);
    await env.cluster.clock.advance(ms);
    env.targets.set('10.0.0.80:8080', 200);
    expect(await env.until(id, 'healthy')).toBeLessThanOrEqual(2500);
  });

  test('begins as starting, is healthy after two successes, and then causes no log writes', async () => {
    const env = await checkCluster();
    env.targets.set('10.0.0.80:8080', 200);
    const id = await env.add(8080);
    expect(env.status(id)).toBe('starting');
    expect(await env.until(id, 'healthy')).toBeLessThan(3000);
    const { clock, cluster } = { clock: env.cluster.clock, cluster: env.cluster };
    const { revision, lastIndex } = cluster.node('n1').status();
    const fromMs = clock.now() + 1000;
    await clock.advance(60_000);
    expect(cluster.node('n1').status()).toMatchObject({ revision, lastIndex });
    const probes = env.targets.probes.filter(({ atMs }) => atMs >= fromMs);
    expect(probes.length).toBeGreaterThanOrEqual(5);
    expect(probes.length).toBeLessThanOrEqual(6);
    expect(new Set(probes.map(({ by }) => by)).size).toBe(1);
  });

  test('becomes unhealthy with a reason after three failures, and recovers after two successes', async () => {
    const env = await checkCluster();
    const [id = ''] = await healthy(env, [8080]);
    const by = owner(env, id);
    for (const [condition, reason] of [
      [503, '503'],
      ['gone', 'connection refused'],
      ['hangs', 'timed out after 2000 ms'],
    ] as const) {
      env.targets.set('10.0.0.80:8080', condition);
      const outMs = await env.until(id, `unhealthy: ${reason} by ${by}`);
      expect(outMs).toBeGreaterThan(20_000);
      expect(outMs).toBeLessThan(33_000);
      env.targets.set('10.0.0.80:8080', 200);
      expect(await env.until(id, 'healthy')).toBeLessThan(21_000);
    }
  });

  test('reports the current failure reason and when it began to fail', async () => {
    const env = await checkCluster();
    const [id = ''] = await healthy(env, [8080]);
    const by = owner(env, id);
    env.targets.set('10.0.0.80:8080', 'gone');
    await env.until(id, `unhealthy: connection refused by ${by}`);
    const sinceOf = (): unknown => env.record(id)?.health?.checks[0]?.result?.sinceMs;
    const sinceMs = sinceOf();
    const { revision } = env.cluster.node('n1').status();
    for (const [condition, reason] of [
      [500, '500'],
      ['hangs', 'timed out after 2000 ms'],
    ] as const) {
      env.targets.set('10.0.0.80:8080', condition);
      expect(await env.until(id, `unhealthy: ${reason} by ${by}`)).toBeLessThan(33_000);
    }
    await env.cluster.clock.advance(60_000);
    expect(sinceOf()).toBe(sinceMs);
    expect(env.cluster.node('n1').status().revision).toBe(revision + 2);
  });

  test('does not record a reason that changes on every probe, and rate-limits slower changes', async () => {
    const env = await checkCluster();
    await unprotect(env.cluster);
    const [id = ''] = await healthy(env, [8080]);
    env.targets.set('10.0.0.80:8080', 500);
    await env.until(id, /^unhealthy: 500/);
    const { clock } = env.cluster;
    const countWrites = async (everyMs: number, times: number): Promise<number> => {
      const { revision } = env.cluster.node('n1').status();
      for (let time = 0; time < times; time++) {
        env.targets.set('10.0.0.80:8080', time % 2 === 0 ? 'gone' : 500);
        await clock.advance(everyMs);
      }
      return env.cluster.node('n1').status().revision - revision;
    };
    expect(await countWrites(10_000, 60)).toBe(0);
    // Two hours.
    const slow = await countWrites(40_000, 180);
    expect(slow).toBeGreaterThanOrEqual(10);
    expect(slow).toBeLessThanOrEqual(5 + 10 + 1);
  });

  test('is unhealthy within seconds if it never responds', async () => {
    const env = await checkCluster();
    const id = await env.add(8080);
    expect(await env.until(id, /^unhealthy: connection refused/)).toBeLessThan(4500);
  });

  test('keeps its consecutive counts when re-registered with other metadata', async () => {
    const env = await checkCluster();
    const [id = ''] = await healthy(env, [8080]);
    env.targets.set('10.0.0.80:8080', 503);
    for (let time = 0; time < 4; time++) {
      await env.cluster.clock.advance(9000);
      await env.add(8080, { metadata: new Map([['time', String(time)]]) });
    }
    expect(env.status(id)).toMatch(/^unhealthy: 503/);
  });

  test('is no longer probed after it is removed', async () => {
    const env = await checkCluster();
    const [id = ''] = await healthy(env, [8080]);
    const { cluster, targets } = env;
    const gone = cluster.write('n1', {
      kind: 'deregister',
      namespace: 'default',
      instanceId: id,
      generation: defined(env.record(id), 'the record').generation,
      reason: '',
    });
    await cluster.finish(gone);
    await cluster.clock.advance(100);
    const { length } = targets.probes;
    await cluster.clock.advance(30_000);
    expect(targets.probes).toHaveLength(length);
  });
});

describe('deregister_after_ms', () => {
  const FIELDS = { deregisterAfterMs: 20_000 };

  test('removes an instance that has failed for that long, even across a leader change', async () => {
    const env = await checkCluster();
    const id = await env.add(8080, FIELDS);
    await env.until(id, /^unhealthy/);
    await env.cluster.clock.advance(10_000);
    await env.cluster.crash(defined(env.cluster.leader(), 'a leader'));
    await env.cluster.settled();
    const leftMs = await env.until(id, 'gone');
    expect(leftMs).toBeGreaterThan(7000);
    expect(leftMs).toBeLessThan(10_500);
  });

  test('is suspended during maintenance and restarts afterwards', async () => {
    const env = await checkCluster();
    const id = await env.add(8080, FIELDS);
    await env.until(id, /^unhealthy/);
    const { cluster } = env;
    await cluster.finish(cluster.write('n1', setStatus(id, { maintenance: true })));
    await cluster.clock.advance(60_000);
    expect(env.status(id)).toMatch(/^unhealthy/);
    await cluster.finish(cluster.write('n1', setStatus(id, { maintenance: false })));
    expect(await env.until(id, 'gone')).toBeGreaterThan(19_000);
  });
});

describe('the check assignment', () => {
  const ports = Array.from({ length: 30 }, (_, at) => 8001 + at);

  test('is spread over the nodes, with one node probing each instance at a time', async () => {
    const env = await checkCluster();
    const ids = await healthy(env, ports);
    const { clock } = env.cluster;
    await clock.advance(20_000);
    const probers = ids.map((id) => env.probers(id, clock.now() - 10_000));
    expect(probers.every((names) => names.length === 1)).toBe(true);
    expect(new Set(probers.flat()).size).toBe(3);
    for (const node of env.cluster.ids) {
      const own = probers.filter(([prober]) => prober === node).length;
      expect(env.cluster.node(node).status().checkedInstances).toBe(own);
    }
    expect(env.targets.overlaps).toBe(0);
  });

  test.for(['a follower', 'the leader'])(
    'of %s that crashes moves to the others within two seconds, with no check missed',
    async (victim) => {
      const env = await checkCluster();
      const ids = await healthy(env, ports);
      const { cluster, targets } = env;
      const leader = defined(cluster.leader(), 'a leader');
      const dead = victim === 'the leader' ? leader : defined(cluster.followers()[0], 'a follower');
      const owned = ids.filter((id) => owner(env, id) === dead);
      expect(owned.length).toBeGreaterThan(3);
      const diedMs = cluster.clock.now();
      await cluster.crash(dead);
      await cluster.clock.advance(12_000);
      for (const id of owned) {
        const probes = targets.probes.filter(({ whom }) => whom === addressOf(id));
        const times = probes.map(({ atMs }) => atMs);
        const lastMs = Math.max(...times.filter((atMs) => atMs <= diedMs));
        const nextMs = Math.min(...times.filter((atMs) => atMs > diedMs));
        expect(nextMs - Math.max(diedMs, lastMs + 10_000)).toBeLessThan(2000);
        expect(env.status(id)).toBe('healthy');
      }
    },
  );

  test('of a paused node moves to the others, and its late results are ignored', async () => {
    const env = await checkCluster();
    const ids = await healthy(env, ports);
    const { cluster, targets } = env;
    const [stopped = ''] = cluster.followers();
    const owned = ids.filter((id) => owner(env, id) === stopped);
    const { clock } = cluster.running(stopped);
    clock.pause();
    await cluster.clock.advance(30_000);
    const { revision } = cluster.node('n1').status();
    clock.resume();
    await cluster.clock.advance(30_000);
    expect(cluster.node('n1').status().revision).toBe(revision);
    for (const id of owned) expect(owner(env, id)).toBe(stopped);
    expect(targets.overlaps).toBe(0);
  });
});

describe('a node that reaches no instance', () => {
  const ports = Array.from({ length: 12 }, (_, at) => 8001 + at);

  test('reports the problem and gives up its checks, and no instance becomes unhealthy', async () => {
    const env = await checkCluster();
    const ids = await healthy(env, ports);
    const { cluster, targets } = env;
    const lost = owner(env, defined(ids[0], 'an instance'));
    const { revision } = cluster.node('n1').status();
    targets.cutOff.add(lost);
    await cluster.clock.advance(90_000);
    expect(cluster.node('n1').status().revision).toBe(revision);
    expect(cluster.node(lost).status().problems.join()).toContain('cannot reach any instance');
    // It keeps probing a few instances to detect recovery.
    const fromMs = cluster.clock.now() - 10_000;
    for (const id of ids) expect(env.probers(id, fromMs).some((by) => by !== lost)).toBe(true);
    targets.cutOff.delete(lost);
    await cluster.clock.advance(20_000);
    expect(cluster.node(lost).status().problems).toEqual([]);
    expect(owner(env, defined(ids[0], 'an instance'))).toBe(lost);
  });

  test('has its results accepted if no other node reaches any either', async () => {
    const env = await checkCluster();
    const ids = await healthy(env, ports);
    for (const name of env.cluster.ids) env.targets.cutOff.add(name);
    for (const id of ids) await env.until(id, /^unhealthy: timed out/, 120_000);
  });

  test('does not keep a dead host healthy while other hosts respond', async () => {
    const env = await checkCluster();
    const [id = ''] = await healthy(env, ports);
    env.targets.set('10.0.0.1:8001', 'dead');
    expect(await env.until(id, /^unhealthy: timed out/)).toBeLessThan(35_000);
    expect(env.cluster.ids.flatMap((name) => env.cluster.node(name).status().problems)).toEqual([]);
  });
});

test('learners run no checks', async () => {
  const env = await checkCluster();
  await env.cluster.join('n4');
  await healthy(env, [8001, 8002, 8003, 8004, 8005, 8006, 8007, 8008]);
  await env.cluster.clock.advance(20_000);
  expect(env.targets.probes.map(({ by }) => by)).not.toContain('n4');
});

test('a check whose definition changed is reset', async () => {
  const env = await checkCluster();
  const [id = ''] = await healthy(env, [8080]);
  await env.add(8080, { checks: [checkOf('tcp')] });
  expect(env.status(id)).toBe('starting');
  await env.until(id, 'healthy');
});

test('results from a node that does not own the instance, or no longer does, are ignored', async () => {
  const env = await checkCluster();
  const [id = ''] = await healthy(env, [8080]);
  const { cluster } = env;
  const leader = defined(cluster.leader(), 'a leader');
  // An instance assigned to a follower, which reports to the leader over the network.
  const ids = await healthy(env, [8001, 8002, 8003, 8004, 8005, 8006, 8007, 8008]);
  const owned = defined(
    [id, ...ids].find((one) => owner(env, one) !== leader),
    'a follower has one',
  );
  const ownerId = owner(env, owned);
  const other = defined(
    cluster.followers().find((name) => name !== ownerId),
    'there are two followers',
  );
  const { term } = cluster.node(leader).status();
  const report = async (by: string, inTerm: number, named = by): Promise<string> => {
    const { generation } = defined(env.record(owned), 'the record');
    const item = { ...verdict(owned, generation, 'unhealthy'), check: 'http', nodeId: named };
    for (let number = 1; number < 10; number++) {
      const frame = { kind: 'checkResults', term: inTerm, number, items: [item] } as const;
      cluster.running(by).transport.send(nodeId(leader), [frame]);
    }
    await cluster.clock.advance(200);
    return env.status(owned);
  };
  expect(await report(other, term)).toBe('healthy');
  expect(await report(other, term, ownerId)).toBe('healthy');
  expect(await report(ownerId, term - 1)).toBe('healthy');
  expect(await report(ownerId, term)).toBe(`unhealthy: connection refused by ${ownerId}`);
});
