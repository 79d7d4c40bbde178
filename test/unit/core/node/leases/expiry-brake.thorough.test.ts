// The expiry brake (lease rule 6) on full nodes: which instances it holds, and for how long.
import { describe, expect, test } from 'vitest';
import { revision } from '../../../../../src/shared/lib/ids.ts';
import type { Status } from '../../../../../src/core/registry/index.ts';
import { registerBatch } from '../../registry/fixtures.ts';
import { selector } from '../catalogue.ts';
import { unprotect } from '../../../../support/elected-cluster.ts';
import type { FakeClock } from '../../../../support/fake-clock.ts';
import { LeaseFixture } from './lease-host.ts';
import {
  MemoryCluster,
  type MemoryClusterOptions,
  registration,
} from '../../../../support/memory-cluster.ts';

const TTL_MS = 6000;
const BEAT_MS = 2000;
/** The time by which a silent instance is out of rotation: TTL + 1 s + 1%. */
const NOTICED_MS = TTL_MS + 1000 + TTL_MS / 100;

/** A cluster, and instances of which some send heartbeats. */
class Fleet {
  readonly cluster: MemoryCluster;
  readonly alive = new Set<string>();

  constructor(cluster: MemoryCluster) {
    this.cluster = cluster;
  }

  static async start(options: MemoryClusterOptions = {}): Promise<Fleet> {
    const cluster = await MemoryCluster.elected(options);
    await unprotect(cluster);
    await cluster.clock.advance(1000);
    return new Fleet(cluster);
  }

  get leader(): string {
    return this.cluster.leader() ?? '';
  }

  get held() {
    return this.cluster.node(this.leader).status().held;
  }

  async add(service: string, count: number): Promise<readonly string[]> {
    const ids = Array.from({ length: count }, (_, at) => `${service}-${at}`);
    const all = ids.map((id) => registration(id, { service, ttlMs: TTL_MS }));
    const items = all.flatMap((body) => (body.kind === 'register' ? [body.item] : []));
    await this.cluster.finish(this.cluster.write(this.leader, { kind: 'registerBatch', items }));
    for (const id of ids) this.alive.add(id);
    return ids;
  }

  /** Advances time while live instances send heartbeats to a running node. */
  async advance(totalMs: number): Promise<void> {
    for (let elapsedMs = 0; elapsedMs < totalMs; elapsedMs += BEAT_MS) {
      await this.beat();
      await this.cluster.clock.advance(Math.min(BEAT_MS, totalMs - elapsedMs));
    }
  }

  async beat(): Promise<void> {
    const beats = [...this.alive].map((instanceId) => ({
      namespace: 'default',
      instanceId,
      generation: revision(0),
    }));
    const { failures } = await this.cluster.finish(
      this.cluster.node(this.cluster.ids[0] ?? '').heartbeat(beats, {}),
    );
    // Like a client that receives UNKNOWN and gives up.
    for (const { position } of failures) this.alive.delete(beats[position]?.instanceId ?? '');
  }

  silence(ids: readonly string[]): void {
    for (const id of ids) this.alive.delete(id);
  }

  status(id: string): Status | undefined {
    return this.cluster.node(this.leader).registry.get('default', id)?.status;
  }

  /** Counts the instances with this status; undefined counts removed ones. */
  count(ids: readonly string[], status: Status | undefined): number {
    return ids.filter((id) => this.status(id) === status).length;
  }
}

async function outage(options: MemoryClusterOptions = {}): Promise<{
  fleet: Fleet;
  lost: readonly string[];
  live: readonly string[];
}> {
  const fleet = await Fleet.start(options);
  const services = [];
  for (let at = 0; at < 10; at++) services.push(await fleet.add(`s${at}`, 10));
  await fleet.advance(BEAT_MS);
  const lost = services.flatMap((ids) => ids.slice(0, 4));
  fleet.silence(lost);
  await fleet.advance(NOTICED_MS);
  return { fleet, lost, live: services.flatMap((ids) => ids.slice(4)) };
}

describe('a network failure makes 40 of 100 instances miss their heartbeats', () => {
  test('all leave rotation in time, and only 15 are removed immediately', async () => {
    const { fleet, lost, live } = await outage();
    expect(fleet.count(lost, 'healthy')).toBe(0);
    expect(fleet.count(live, 'healthy')).toBe(60);
    const gone = fleet.count(lost, undefined);
    expect(gone).toBeGreaterThanOrEqual(15);
    // Plus one per second since the first was due.
    expect(gone).toBeLessThanOrEqual(15 + 4);
    expect(fleet.held?.count).toBe(40 - gone);
  });

  test('the half that returns is healthy after one heartbeat; the rest is removed at up to one per second', async () => {
    const { fleet, lost } = await outage();
    const held = lost.filter((id) => fleet.status(id) === 'unhealthy');
    const back = held.slice(-12);
    for (const id of back) fleet.alive.add(id);
    await fleet.beat();
    expect(fleet.count(back, 'healthy')).toBe(12);
    expect(fleet.held?.count).toBe(held.length - 12);
    for (let second = 1; second <= 30; second++) {
      await fleet.advance(1000);
      expect(fleet.count(held, undefined)).toBeLessThanOrEqual(second + 1);
    }
    expect(fleet.held).toBeUndefined();
    expect(fleet.count(lost, undefined)).toBe(28);
    expect(fleet.count(back, 'healthy')).toBe(12);
  });

  test('the brake reports what it holds and until when, and has released by then', async () => {
    const { fleet, lost } = await outage();
    const { count = 0, services = [], untilMs = 0 } = fleet.held ?? {};
    expect(services.reduce((sum, service) => sum + service.count, 0)).toBe(count);
    const leftMs = untilMs - fleet.cluster.clock.unixNow();
    expect(leftMs).toBeLessThanOrEqual(25_000);
    await fleet.advance(leftMs - 1500);
    expect(fleet.held?.count).toBeGreaterThan(0);
    await fleet.advance(2000);
    expect(fleet.held).toBeUndefined();
    expect(fleet.count(lost, undefined)).toBe(40);
  });

  test('a new leader continues with all held instances', async () => {
    const { fleet, lost } = await outage();
    const before = fleet.held;
    const gone = fleet.count(lost, undefined);
    await fleet.cluster.crash(fleet.leader);
    await fleet.cluster.settled();
    await fleet.beat();
    const after = fleet.held;
    expect(after?.count).toBeGreaterThan((before?.count ?? 0) - 4);
    expect(fleet.count(lost, undefined) - gone).toBeLessThan(4);
    // An election takes less than a second here.
    expect(Math.abs((after?.untilMs ?? 0) - (before?.untilMs ?? 0))).toBeLessThan(1000);
    await fleet.advance((after?.untilMs ?? 0) - fleet.cluster.clock.unixNow() + 1000);
    expect(fleet.count(lost, undefined)).toBe(40);
    expect(fleet.alive.size).toBe(60);
  });
});

describe('a silent instance that re-registers', () => {
  test.for([
    { when: 'its hold ends before the registration is applied', earlyMs: 150, isLogBusy: false },
    { when: 'its expiry already waits for an earlier entry', earlyMs: 10, isLogBusy: true },
  ])('stays, even if $when', async ({ earlyMs, isLogBusy }) => {
    const disk = { clock: undefined as FakeClock | undefined };
    const beforeDurable = (): Promise<void> =>
      new Promise((resolve) => {
        if (disk.clock === undefined) resolve();
        else disk.clock.after(120, resolve);
      });
    const { fleet, lost } = await outage({ log: () => ({ beforeDurable }) });
    const { clock } = fleet.cluster;
    disk.clock = clock;
    const { registry } = fleet.cluster.node(fleet.leader);
    const dueMs = (id: string): number => registry.get('default', id)?.health?.removeAtMs ?? 0;
    const held = lost
      .filter((id) => fleet.status(id) === 'unhealthy')
      .toSorted((a, b) => dueMs(a) - dueMs(b));
    // Registry time by the clock of this test.
    const aheadMs = Math.max(...held.map(dueMs)) - (fleet.held?.untilMs ?? 0);
    for (const [at, id] of held.entries()) {
      const waitMs = dueMs(id) - aheadMs - clock.unixNow() - earlyMs;
      await fleet.beat();
      await clock.advance(waitMs);
      if (isLogBusy) void fleet.cluster.write(fleet.leader, registration(`other-${at}`));
      // Each registers at a different time relative to the end of its hold.
      await clock.advance(5 * at);
      const body = registration(id, { service: id.split('-')[0] ?? '', ttlMs: TTL_MS });
      const { kind } = await fleet.cluster.finish(fleet.cluster.write(fleet.leader, body));
      expect(kind).toBe('registered');
      await clock.advance(200);
      expect([id, fleet.status(id)]).toEqual([id, 'healthy']);
      fleet.alive.add(id);
    }
    expect(held.length).toBeGreaterThan(15);
  });
});

describe('no instance is held', () => {
  test('when 60 of 100 instances shut down and some fail to deregister', async () => {
    const fleet = await Fleet.start();
    const services = [await fleet.add('a', 50), await fleet.add('b', 50)];
    await fleet.advance(BEAT_MS);
    const leaving = services.flatMap((ids) => ids.slice(0, 30));
    fleet.silence(leaving);
    for (const instanceId of leaving.slice(14)) {
      const generation = revision(0);
      const named = { namespace: 'default', instanceId, generation, reason: '' };
      await fleet.cluster.finish(
        fleet.cluster.write(fleet.leader, { kind: 'deregister', ...named }),
      );
      expect(fleet.status(instanceId)).toBeUndefined();
    }
    await fleet.advance(NOTICED_MS);
    expect(fleet.count(leaving, undefined)).toBe(60);
    expect(fleet.held).toBeUndefined();
  });

  test.for([
    ['3 of 3 miss their heartbeats', 3, 3],
    ['9 of 30', 30, 9],
    ['half of a service', 12, 6],
  ] as const)('%s', async ([, size, silent]) => {
    const fleet = await Fleet.start();
    const ids = await fleet.add('a', size);
    await fleet.advance(BEAT_MS);
    fleet.silence(ids.slice(0, silent));
    await fleet.advance(NOTICED_MS);
    expect(fleet.count(ids, undefined)).toBe(silent);
  });

  test.for([['with --expiry-brake off', { expiryBrake: false }]] as const)(
    '%s',
    async ([, options]) => {
      const fleet = await Fleet.start(options);
      const ids = await fleet.add('a', 40);
      await fleet.advance(BEAT_MS);
      fleet.silence(ids);
      await fleet.advance(NOTICED_MS);
      expect(fleet.count(ids, undefined)).toBe(40);
    },
  );
});

async function shopFails(): Promise<Fleet> {
  const fleet = await Fleet.start();
  const items = Array.from({ length: 500 }, (_, at) => ({ instanceId: `m${at}`, ttlMs: 1000 }));
  const batch = registerBatch(...items.map((item) => ({ ...item, namespace: 'shop' })));
  await fleet.cluster.finish(fleet.cluster.write(fleet.leader, batch));
  await fleet.advance(3000);
  expect(fleet.held?.count).toBeGreaterThan(400);
  return fleet;
}

describe('while the instances of one namespace are held', () => {
  test('an instance of another is removed in time', async () => {
    const fleet = await shopFails();
    const ids = await fleet.add('cron', 1);
    fleet.silence(ids);
    await fleet.advance(TTL_MS + 200);
    expect(fleet.count(ids, undefined)).toBe(1);
  });

  test('another has its own limit and schedule', async () => {
    const fleet = await shopFails();
    const ids = await fleet.add('a', 8);
    fleet.silence(ids);
    await fleet.advance(TTL_MS + 200);
    expect(fleet.count(ids, 'unhealthy')).toBe(4);
    await fleet.advance(5000);
    expect(fleet.count(ids, undefined)).toBe(8);
    expect(fleet.held?.count).toBeGreaterThan(300);
  });
});

describe('a service whose instances all miss their heartbeats', () => {
  test('has the excess over half held, and lists no healthy instance', async () => {
    const fleet = await Fleet.start();
    const [ids] = [await fleet.add('a', 8), await fleet.add('b', 100)];
    await fleet.advance(BEAT_MS);
    fleet.silence(ids);
    await fleet.advance(TTL_MS - BEAT_MS + 200);
    expect(fleet.count(ids, 'unhealthy')).toBe(4);
    expect(fleet.count(ids, undefined)).toBe(4);
    expect(fleet.held).toMatchObject({ services: [{ serviceName: 'a', count: 4 }] });
    const { registry } = fleet.cluster.node(fleet.leader);
    expect(registry.allUnhealthy(selector({ services: ['a'], healthyOnly: true }))).toBe(true);
    await fleet.advance(5000);
    expect(fleet.count(ids, undefined)).toBe(8);
  });

  test('is removed at once by a new leader whose brake is off', async () => {
    const options: { expiryBrake: boolean } = { expiryBrake: true };
    const fleet = await Fleet.start(options);
    const ids = await fleet.add('a', 100);
    await fleet.advance(BEAT_MS);
    fleet.silence(ids);
    await fleet.advance(NOTICED_MS);
    expect(fleet.held?.count).toBeGreaterThan(40);
    options.expiryBrake = false;
    for (const id of fleet.cluster.ids) {
      await fleet.cluster.crash(id);
      await fleet.cluster.startNode(id);
      await fleet.cluster.settled();
    }
    await fleet.advance(1000);
    expect(fleet.count(ids, undefined)).toBe(100);
  });
});

describe('a heartbeat of a silent instance', () => {
  test('is acknowledged once its return is in the log, so no later leader removes it (G7)', async () => {
    const { env, silent } = halfHeld();
    expect(silent).toHaveLength(2);
    const results = env.confirmedBeat(...silent);
    env.clock.flush();
    expect(results).toEqual([]);
    // One entry for the whole call.
    expect(env.proposals).toHaveLength(1);
    env.applyProposals();
    expect(results).toEqual([expect.objectContaining({ kind: 'acknowledged', failures: [] })]);
    env.advance(2900, true);
    expect(silent.every((id) => env.has(id))).toBe(true);
  });

  test('is still answered if that entry is lost', async () => {
    const { env, silent } = halfHeld();
    const results = env.confirmedBeat(...silent);
    env.clock.flush();
    for (const proposal of env.proposals.splice(0)) proposal.lose();
    expect(results).toEqual([]);
    env.advance(100, true);
    expect(results).toEqual([expect.objectContaining({ kind: 'acknowledged', failures: [] })]);
  });
});

/** Four instances miss their heartbeats, and the brake holds the `silent` ones. */
function halfHeld() {
  const env = new LeaseFixture(undefined, true);
  env.catalogue.registry.raiseLevel(3);
  const ids = ['a', 'b', 'c', 'd'];
  env.catalogue.register(...ids.map((id) => ({ id, ttlMs: 3000 })));
  env.lead();
  env.advance(3100, true);
  return { env, silent: ids.filter((id) => env.has(id)) };
}
