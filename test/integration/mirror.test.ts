// The mirror engine and its Rollcall source, between two real nodes. Most of these tests wait for a
// TTL, so they run concurrently.
import { expect, test } from 'vitest';
import { TokenSource } from '../../src/client/index.ts';
import { clientFor } from '../support/client-for.ts';
import { until } from '../support/poll.ts';
import { startSocketRelay } from '../support/socket-relay.ts';
import {
  record,
  startMirror,
  startSite,
  useInstance,
} from '../unit/integrations/mirror/mirror-fixture.ts';

type Site = Awaited<ReturnType<typeof startSite>>;

const historyOf = async (site: Site, service = 'payment-west') =>
  (await site.client.history({ service_name: service })).entries
    .toReversed()
    .map(({ change }) => `${change?.kind} ${change?.instance?.instance_id}`);

const weights = async (site: Site, service: string) =>
  (await site.list(service)).map(({ weight }) => weight);

const pendingAfter = async (site: Site, id: string, timeoutMs: number): Promise<number> => {
  const request = { instance_id: id, drain: { timeout_ms: timeoutMs } };
  return (await site.client.deregister(request, { attemptMs: 10_000 })).watchers_pending;
};

/** Enables access control, and returns a client with these permissions. */
const clientWith = async ({ client, address }: Site, allow: string[]) => {
  await client.access.create({
    name: 'anyone',
    proof: 'NETWORK',
    networks: ['any'],
    allow: ['all:*'],
  });
  const { token } = await client.access.create({ name: 'mirror', allow });
  await client.access.bootstrap({});
  const source = new TokenSource({ sourceName: 'token', from: token }, () => 0);
  return clientFor([address], { token: source });
};

test.concurrent('instances appear under the suffixed name and follow the source', async () => {
  await using west = await startSite();
  await using east = await startSite();
  const fields = {
    tags: ['b', 'a'],
    version: '2',
    region: 'r',
    zone: 'w1',
    weight: 700,
    ports: { admin: 9 },
  };
  await west.put(
    record('a', {
      ...fields,
      namespace: 'shop',
      metadata: { team: 'Zürich 🏔'.repeat(20), empty: '' },
    }),
    record('b', { checks: [{ tcp: {} }] }),
  );
  await using _ = startMirror(west, east);
  await east.shows('west:b STARTING, west:a HEALTHY');
  const [b, a] = await east.list('payment-west');
  const metadata = {
    team: 'Zürich 🏔'.repeat(20),
    empty: '',
    'rollcall.mirror': 'west',
    'rollcall.datacenter': 'west',
  };
  expect(a).toMatchObject({ ...fields, namespace: 'shop', metadata, ttl_ms: 30_000 });
  expect(b?.checks).toEqual([]);

  const name = { namespace: 'shop', instance_id: 'a' };
  await west.client.deregister({ instance_id: 'b' });
  await west.client.setStatus({ ...name, maintenance: 'ON', force: true });
  await east.shows('west:a STARTING');
  await west.client.setStatus({ ...name, maintenance: 'OFF', status: 'DRAINING' });
  await east.shows('west:a DRAINING');
  expect((await east.list('payment-west'))[0]?.generation).toBe(a?.generation);
  await west.client.deregister(name);
  await west.put(record('a', { namespace: 'shop', service_name: 'cart' }));
  await east.shows('west:a HEALTHY', 'cart-west');
  await east.shows('');
});

test.concurrent('two clusters that mirror each other copy each instance once', async () => {
  await using west = await startSite();
  await using east = await startSite();
  await using toEast = startMirror(west, east);
  await using toWest = startMirror(east, west, { name: 'east' });
  await Promise.all([toEast.logs('synced'), toWest.logs('synced')]);
  // The second instance passes through both watches after any echo of the first.
  for (const ids of [['1'], ['1', '2']]) {
    const id = ids.at(-1);
    await west.put(record(`w${id}`));
    await east.put(record(`e${id}`));
    await east.shows(ids.map((one) => `west:w${one} HEALTHY`).join(', '));
    await west.shows(ids.map((one) => `east:e${one} HEALTHY`).join(', '), 'payment-east');
  }
  const { services } = await east.client.listServices({});
  const names = services.map((one) => one.service_name);
  expect(names).toEqual(['payment', 'payment-west', 'rollcall-mirror']);
});

test.concurrent('a restarted mirror writes only differences, additions first', async () => {
  await using west = await startSite();
  await using east = await startSite();
  await west.put(record('kept'), record('old'));
  await using first = startMirror(west, east);
  await first.logs('synced: 2 records');
  await first.stop();
  expect(await east.mirror()).toBeUndefined();
  const before = await historyOf(east);
  await west.client.deregister({ instance_id: 'old' });
  await west.put(record('new'));
  await using second = startMirror(west, east);
  await second.logs('synced: 2 records');
  expect(await historyOf(east)).toEqual([...before, 'PUT west:new', 'REMOVE west:old']);
});

test.concurrent('local changes to its records are reverted, except maintenance', async () => {
  await using west = await startSite();
  await using east = await startSite();
  await west.put(record('a'), record('b'), record('c'));
  await using mirror = startMirror(west, east);
  await mirror.logs('synced');
  const owned = { service_name: 'payment-west', metadata: { 'rollcall.mirror': 'west' } };
  await east.client.setStatus({ instance_id: 'west:c', maintenance: 'ON' });
  await east.client.setStatus({ instance_id: 'west:b', status: 'DRAINING' });
  await east.client.deregister({ instance_id: 'west:a' });
  await east.put(record('west:extra', owned));
  await east.shows('west:a HEALTHY, west:b HEALTHY, west:c UNHEALTHY');
});

test.concurrent('records that cannot be registered are skipped and counted', async () => {
  await using west = await startSite();
  await using east = await startSite({ limits: { tags: 1 } });
  await east.put(record('west:taken', { service_name: 'local', port: 1 }));
  const [local] = await east.list('local');
  await west.put(
    record('a'),
    record('long', { service_name: 'x'.repeat(60) }),
    record('tagged', { tags: ['1', '2'] }),
    record('taken'),
    record('z'),
  );
  await using mirror = startMirror(west, east);
  await mirror.logs('synced: 2 records, 3 skipped');
  expect(mirror.logged.join('\n')).toMatch(/west:tagged: tags: 2 tags, limit 1/);
  expect(await east.list('local')).toEqual([local]);
  await until('the count', async () => (await east.mirror())?.skipped === 3);

  await east.client.deregister({ instance_id: 'west:taken' });
  await west.put(record('tagged'), record('z', { tags: ['1', '2'] }));
  await east.shows('west:a HEALTHY, west:tagged HEALTHY, west:taken HEALTHY');
});

test.concurrent('records beyond a limit are added once there is capacity', async () => {
  await using west = await startSite();
  await using east = await startSite({ limits: { maxInstances: 3 } });
  await west.put(record('a'), record('b'), record('c'));
  await east.put(record('local'));
  await using mirror = startMirror(west, east, { maxRecords: 2, staleAfterMs: 1500 });
  await mirror.logs('synced: 1 record, 2 skipped');
  await east.client.deregister({ instance_id: 'local' });
  await west.client.deregister({ instance_id: 'a' });
  await east.shows('west:b HEALTHY, west:c HEALTHY');
});

test.concurrent('both tokens and --only limit what is mirrored', async () => {
  await using west = await startSite();
  await using east = await startSite();
  const services = ['payment', 'pay-denied', 'pay-hidden', 'other'];
  await west.put(...services.map((name) => record(name, { service_name: name })));
  const readable = ['payment', 'pay-denied', 'other'].map((name) => `read:default/${name}`);
  const writable = ['payment-west', 'pay-hidden-west', 'other-west', 'rollcall-mirror'];
  await using mirror = startMirror(west, east, {
    remote: await clientWith(west, readable),
    client: await clientWith(
      east,
      writable.map((name) => `register,deregister:default/${name}`),
    ),
    only: [{ namespace: 'default', service: 'pay*' }],
  });
  await mirror.logs('synced: 1 record, 1 skipped');
  await east.shows('west:payment HEALTHY');
});

test.concurrent('a named service stays while the token may not read it', async () => {
  await using west = await startSite();
  await using east = await startSite();
  const services = ['cart', 'pay'];
  await west.put(...services.map((name) => record(name, { service_name: name })));
  const { access } = west.client;
  await access.create({ name: 'local', proof: 'NETWORK', networks: ['any'], allow: ['all:*'] });
  await access.bootstrap({});
  await using mirror = startMirror(west, east, {
    only: services.map((service) => ({ namespace: 'default', service })),
  });
  await east.shows('west:pay HEALTHY', 'pay-west');
  await access.change({ name: 'local', allow: ['all:default/cart'] });
  await west.put(record('cart2', { service_name: 'cart' }));
  await east.shows('west:cart HEALTHY, west:cart2 HEALTHY', 'cart-west');
  await until('the status', async () => (await east.mirror())?.state === 'lagging');
  await mirror.logs(
    'skipped default/pay: permission_denied: local has no permission to read default/pay',
  );
  expect(await east.statuses('pay-west')).toBe('west:pay HEALTHY');
});

test.concurrent('a drain in the source waits for local callers, and delays nothing else', async () => {
  await using west = await startSite();
  await using east = await startSite();
  await west.put(record('busy'), record('idle'), record('paused'));
  await using mirror = startMirror(west, east);
  await mirror.logs('synced');
  await using caller = await useInstance(east, 'payment-west', 'west:busy');
  expect(await pendingAfter(west, 'busy', 500)).toBe(1);
  expect(await pendingAfter(west, 'idle', 5000)).toBe(0);
  expect(await east.statuses()).toBe('west:paused HEALTHY');
  expect(await pendingAfter(west, 'busy', 100)).toBe(1);
  await caller.release();
  expect(await pendingAfter(west, 'busy', 5000)).toBe(0);

  await using other = await useInstance(east, 'payment-west', 'west:paused');
  const pause = async (timeoutMs: number) => {
    const request = { instance_id: 'paused', drain: { timeout_ms: timeoutMs } };
    return (await west.client.setStatus({ ...request, maintenance: 'ON', force: true }))
      .watchers_pending;
  };
  expect(await pause(500)).toBe(1);
  await other.release();
  expect(await pause(2500)).toBe(0);
});

test.concurrent('records expire while the source has no quorum, and return with it', async () => {
  await using west = await startSite({ members: 3 });
  await using east = await startSite();
  await west.put(record('a'));
  await east.put(record('local'));
  await using mirror = startMirror(west, east, { staleAfterMs: 2000 });
  await mirror.logs('synced');
  west.network.partition('n1 | n2 n3');
  await east.shows('');
  await mirror.logs('stale');
  await until('the lag', async () => ((await east.mirror())?.lagMs ?? 0) > 2500);
  expect(await historyOf(east)).toEqual(['PUT west:a', 'REMOVE west:a']);
  expect(await east.statuses('payment')).toBe('local HEALTHY');
  west.network.heal();
  await east.shows('west:a HEALTHY');
});

test.concurrent('an idle mirror renews its records without writing to the log', async () => {
  await using west = await startSite();
  await using east = await startSite();
  await west.put(record('a'));
  await using _ = startMirror(west, east, { staleAfterMs: 3000 });
  await until('the status', async () => (await east.mirror())?.state === 'synced');
  const { revision } = east.node.status();
  await until('heartbeats beyond the TTL', async () => {
    const { instance } = await east.client.getInstance({ instance_id: 'west:a' });
    return Number(instance?.last_heartbeat_ms) - Number(instance?.registered_at_ms) > 3200;
  });
  expect(east.node.status().revision).toBe(revision);
});

test.concurrent('nothing is removed before the source has sent a snapshot', async () => {
  await using west = await startSite();
  await using east = await startSite();
  await west.put(record('a'));
  await using first = startMirror(west, east);
  await first.logs('synced');
  await first.stop();
  await west.listener.stop({ graceMs: 0 });
  await using second = startMirror(west, east);
  await second.logs('disconnected');
  expect(await historyOf(east)).toEqual(['PUT west:a']);
});

test.concurrent('a standby takes over from a mirror that is cut off, which then stands by', async () => {
  await using west = await startSite();
  await using east = await startSite();
  await using link = await startSocketRelay(east.address);
  await west.put(record('a'));
  await using first = startMirror(west, link, { staleAfterMs: 6000 });
  await first.logs('synced');
  await using second = startMirror(west, east, { staleAfterMs: 6000 });
  await second.logs('standby');
  link.partition();
  await second.logs('synced');
  await first.logs('no longer active');
  link.heal();
  await first.logs('standby');
  expect(await historyOf(east)).toEqual(['PUT west:a']);
});

test.concurrent('a standby takes over a lease that the expiry brake holds', async () => {
  await using west = await startSite();
  await using east = await startSite();
  await east.client.definitions.setProtection({ protect: 'OFF' });
  const many = Array.from({ length: 60 }, (_, at) => record(`silent-${at}`, { ttl_ms: 500 }));
  const lease = { service_name: 'rollcall-mirror', ttl_ms: 1000, metadata: { state: 'synced' } };
  await east.put(...many, record('mirror:west', lease));
  await using mirror = startMirror(west, east);
  await mirror.logs('synced');
  expect(await historyOf(east, 'rollcall-mirror')).not.toContain('REMOVE mirror:west');
});

test.concurrent('a standby that reaches the source replaces a mirror that does not', async () => {
  await using west = await startSite();
  await using east = await startSite();
  const link = await startSocketRelay(west.address);
  await using first = startMirror(link, east, { staleAfterMs: 6000 });
  await first.logs('synced');
  await using second = startMirror(west, east, { staleAfterMs: 6000 });
  await link[Symbol.asyncDispose]();
  await west.put(record('a'));
  await second.logs('synced: 1 record');
  await first.logs('standby');
});

test.concurrent('a replaced mirror does not undo the writes of its successor', async () => {
  await using west = await startSite();
  await using east = await startSite();
  await using mirror = startMirror(west, east);
  await until('the status', async () => (await east.mirror())?.state === 'synced');
  const metadata = { state: 'synced', process: 'successor' };
  await east.put(record('mirror:west', { service_name: 'rollcall-mirror', metadata }));
  const owned = { service_name: 'payment-west', metadata: { 'rollcall.mirror': 'west' } };
  await east.put(record('west:new', owned));
  await mirror.logs('standby: successor');
  expect(await historyOf(east)).toEqual(['PUT west:new']);
});

test.concurrent('copies and split weights are mirrored, and local ones cause no write', async () => {
  await using west = await startSite();
  await using east = await startSite();
  const split = [{ selector: { version: 'v2' }, percent: 10 }];
  await west.put(record('a'), record('b', { service_name: 'canary', version: 'v2' }));
  const selector = { services: ['canary'] };
  await west.client.definitions.put({ definition: { name: 'payment', selector, split } });
  await east.client.definitions.put({ definition: { name: 'front', failover: ['canary-west'] } });
  const half = [{ selector: { version: 'v2' }, percent: 50 }];
  await east.client.definitions.put({ definition: { name: 'canary-west', split: half } });
  await using mirror = startMirror(west, east);
  await mirror.logs('synced: 3 records, 0 skipped');
  expect(await weights(east, 'payment-west')).toEqual([180, 20]);
  expect(await east.statuses()).toMatch(/^west:a HEALTHY, west:b_payment\.[0-9a-f]{20} HEALTHY$/);
  expect(await east.statuses('front')).toBe('west:b@front HEALTHY');
  expect((await east.list('canary-west'))[0]?.registered_weight).toBe(100);

  await mirror.stop();
  const before = await east.list('canary-west');
  await using restarted = startMirror(west, east);
  await restarted.logs('synced: 3 records, 0 skipped');
  expect(await east.list('canary-west')).toEqual(before);
  expect((await east.client.explain({ instance_id: 'west:b@front' })).summary).toContain(
    'mirror west',
  );
});

// Not concurrent: if the other tests delay a renewal, the record expires and the drain ends early.
test('a drain waits for a local caller no longer than the TTL', async () => {
  await using west = await startSite();
  await using east = await startSite();
  await west.put(record('a'));
  await using mirror = startMirror(west, east, { staleAfterMs: 2000 });
  await mirror.logs('synced');
  await using _ = await useInstance(east, 'payment-west', 'west:a');
  const startedMs = performance.now();
  expect(await pendingAfter(west, 'a', 8000)).toBe(0);
  expect(performance.now() - startedMs).toBeGreaterThan(1900);
});

test('a split in the source keeps the total weight of the service', async () => {
  await using west = await startSite();
  await using east = await startSite();
  await west.put(record('a'), record('b'), record('c'), record('d', { version: 'v2' }));
  await using _ = startMirror(west, east);
  for (const [percent, expected] of [
    [10, '120,120,120,40'],
    [1, '132,132,132,4'],
    [100, '400'],
  ] as const) {
    const split = [{ selector: { version: 'v2' }, percent }];
    await west.client.definitions.put({ definition: { name: 'payment', split } });
    await until(expected, async () => {
      const healthy = (await east.list('payment-west')).filter((one) => one.status === 'HEALTHY');
      return healthy.map(({ weight }) => weight).join() === expected;
    });
  }
});
