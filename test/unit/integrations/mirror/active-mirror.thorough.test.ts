// The mirror engine with a scripted source, and a real local node behind a fault-injecting proxy.
import { once } from 'node:events';
import { expect, test } from 'vitest';
import type { MirrorOptions } from '../../../../src/integrations/mirror/options.ts';
import type { MirrorSource, SourceSink } from '../../../../src/integrations/mirror/source.ts';
import { systemRuntime } from '../../../../src/programs/server/system-clock.ts';
import { clientFor } from '../../../support/client-for.ts';
import { instanceMessage } from '../../../support/instance-message.ts';
import { until } from '../../../support/poll.ts';
import { startFaultyProxy } from './faulty-proxy.ts';
import { record, startMirror, startSite, useInstance } from './mirror-fixture.ts';

const OWNED = { service_name: 'payment-west', metadata: { 'rollcall.mirror': 'west' } };

async function startScripted(options: Partial<MirrorOptions> = {}, maxInstances = 100) {
  const east = await startSite({ limits: { maxInstances } });
  const proxy = await startFaultyProxy(east.address);
  const clock = { offsetMs: 0, sleeps: [] as { ms: number; wake: () => void }[] };
  const runtime = {
    ...systemRuntime,
    now: () => systemRuntime.now() + clock.offsetMs,
    sleep(ms: number, signal?: AbortSignal) {
      const woken = Promise.withResolvers<void>();
      clock.sleeps.push({ ms, wake: () => woken.resolve() });
      return Promise.race([systemRuntime.sleep(ms, signal), woken.promise]);
    },
  };
  const started = Promise.withResolvers<SourceSink>();
  const follows: AbortSignal[] = [];
  const source: MirrorSource = {
    description: 'script',
    probe: () => Promise.resolve(),
    async follow(sink, signal) {
      follows.push(signal);
      started.resolve(sink);
      await once(signal, 'abort');
    },
  };
  const client = clientFor([proxy.address], { runtime });
  const mirror = startMirror(east, proxy, { client, source, ...options });
  const sink = await started.promise;
  const put = (id: string, port = 8080, service_name = 'payment-west'): void => {
    const fields = instanceMessage({ service_name, host: '127.0.0.1', port });
    sink.put({ namespace: 'default', id, lifecycle: 'SERVING', fields });
  };
  return {
    east,
    faults: proxy.faults,
    clock,
    follows,
    mirror,
    sink,
    put,
    remove: (id: string) => sink.remove('default', id),
    markCurrentAsOf: (aheadMs = 0) => sink.markCurrentAsOf(runtime.now() + aheadMs),
    async sync(...ids: string[]): Promise<void> {
      sink.beginSnapshot();
      for (const id of ids) put(id);
      sink.endSnapshot();
      sink.markCurrentAsOf(runtime.now());
      await mirror.logs('synced');
    },
    history: async () =>
      (await east.client.history({ service_name: 'payment-west' })).entries
        .toReversed()
        .map(({ change }) => `${change?.kind} ${change?.instance?.instance_id}`),
    /** Returns after a round has been planned, which releases an instance without a record. */
    async nextRound(): Promise<void> {
      put('marker');
      sink.remove('default', 'marker');
      await until('a round', () => !sink.inUse.ids().includes('marker'));
    },
    async [Symbol.asyncDispose]() {
      await mirror.stop();
      proxy[Symbol.dispose]();
      await east[Symbol.asyncDispose]();
    },
  };
}

test('without a recent proof, a removal waits for its replacement', async () => {
  await using it = await startScripted();
  await it.east.put(record('west:a', OWNED));
  it.clock.offsetMs = -20_000;
  it.sink.beginSnapshot();
  it.clock.offsetMs = 0;
  it.put('b');
  it.sink.endSnapshot();
  await it.nextRound();
  it.markCurrentAsOf();
  await it.east.shows('west:b HEALTHY');
  expect(await it.history()).toEqual(['PUT west:a', 'PUT west:b', 'REMOVE west:a']);
});

test('after an outage, the mirror is not synced until the held-back writes are done', async () => {
  await using it = await startScripted();
  // An old first proof lets freshness end while the lease is still valid.
  it.clock.offsetMs = -6000;
  it.sink.beginSnapshot();
  it.sink.endSnapshot();
  it.markCurrentAsOf();
  it.clock.offsetMs = 0;
  await it.mirror.logs('synced');
  it.clock.offsetMs = 4500;
  await it.mirror.logs('lagging');
  for (const id of ['a', 'b']) it.put(id);
  it.faults.rejects = ['RegisterBatch'];
  it.markCurrentAsOf();
  await it.mirror.logs('synced', 2);
  expect(it.mirror.logged.at(-1)).toBe('synced: 2 records, 0 skipped');
});

test('a removal waits for a replacement that fails once', async () => {
  await using it = await startScripted();
  await it.sync('a');
  it.faults.rejects = ['RegisterBatch'];
  for (const id of ['b', 'c']) it.put(id);
  it.remove('a');
  await it.east.shows('west:b HEALTHY, west:c HEALTHY');
  expect((await it.history()).at(-1)).toBe('REMOVE west:a');
});

test('a registration that keeps failing does not block removals', async () => {
  await using it = await startScripted();
  await it.sync('a');
  it.faults.rejects = Array.from({ length: 1000 }, () => 'RegisterBatch');
  for (const id of ['b', 'c']) it.put(id);
  it.remove('a');
  await it.east.shows('');
});

test('a drain waits for local callers although a successor has taken the id', async () => {
  await using it = await startScripted();
  await it.sync('a');
  await using caller = await useInstance(it.east, 'payment-west', 'west:a');
  it.remove('a');
  it.put('a', 9090);
  await until('the successor', async () => (await it.east.list('payment-west'))[0]?.port === 9090);
  await it.nextRound();
  expect(it.sink.inUse.ids()).toEqual(['a']);
  await caller.release();
  await until('the release', () => it.sink.inUse.ids().length === 0);
  expect(await it.east.statuses()).toBe('west:a HEALTHY');
});

test('a drain waits for local callers after a removal with an unknown outcome', async () => {
  await using it = await startScripted();
  await it.sync('a');
  await using caller = await useInstance(it.east, 'payment-west', 'west:a');
  it.faults.loses = ['Deregister'];
  it.remove('a');
  await it.east.shows('');
  await it.nextRound();
  expect(it.sink.inUse.ids()).toEqual(['a']);
  await caller.release();
  await until('the release', () => it.sink.inUse.ids().length === 0);
});

test('the first snapshot renews the records, before any probe succeeds', async () => {
  await using west = await startSite();
  await using east = await startSite();
  await west.put(record('a'));
  using link = await startFaultyProxy(west.address);
  link.faults.rejects = Array.from({ length: 1000 }, () => 'ListInstances');
  await using first = startMirror(west, east);
  await first.logs('synced');
  await first.stop();
  const renewedMs = async () =>
    Number((await east.client.getInstance({ instance_id: 'west:a' })).instance?.last_heartbeat_ms);
  const beforeMs = await renewedMs();
  await using _ = startMirror(link, east);
  await until('a renewal', async () => (await renewedMs()) > beforeMs, 4000);
});

test('a record is restored if only a heartbeat shows that it is missing', async () => {
  await using it = await startScripted();
  await it.sync('a');
  it.faults.dropsWatchMessages = true;
  await it.east.client.deregister({ instance_id: 'west:a' });
  // A proof that is one renewal interval later.
  it.markCurrentAsOf(5000);
  await until('the record', async () => (await it.east.statuses()) === 'west:a HEALTHY', 4000);
});

test('near the instance limit, the records that fit are registered', async () => {
  // The lease is an instance too.
  await using it = await startScripted({}, 4);
  await it.sync('a', 'b', 'c', 'd', 'e', 'f', 'g', 'h');
  expect(await it.east.statuses()).toBe('west:a HEALTHY, west:b HEALTHY, west:c HEALTHY');
});

test('a new snapshot waits until no drain is pending', async () => {
  await using it = await startScripted({ maxRecords: 2 });
  await it.sync('a', 'b', 'c');
  await using caller = await useInstance(it.east, 'payment-west', 'west:a');
  it.remove('a');
  it.clock.sleeps.find(({ ms }) => ms === 60_000)?.wake();
  await it.east.shows('west:b HEALTHY');
  expect(it.follows.map(({ aborted }) => aborted)).toEqual([false]);
  await caller.release();
  await until('the snapshot', () => it.follows.length === 2);
});

const TWELVE = Array.from({ length: 12 }, (_, n) => `i${n}`);

test('a mass removal by a snapshot is held for a limited time', async () => {
  await using script = await startScripted({ removalHoldMs: 1 });
  await script.sync(...TWELVE);
  await script.sync();
  await script.mirror.logs('keeping 12 of 12');
  await script.east.shows('');
});

test('replacements and reported removals are never held', async () => {
  await using script = await startScripted();
  await script.sync(...TWELVE.map((id) => `old-${id}`));
  await script.sync(...TWELVE);
  await until('the replacement', async () => !(await script.east.statuses()).includes('old'));
  for (const id of TWELVE) script.remove(id);
  await script.east.shows('');
  expect(script.mirror.logged.join()).not.toContain('keeping');
});

test('records follow ids that move to another service together', async () => {
  await using it = await startScripted();
  await it.sync('a', 'b');
  for (const id of ['a', 'b']) it.put(id, 8080, 'billing-west');
  it.markCurrentAsOf();
  const selector = { services: ['billing-west'] };
  await expect
    .poll(async () => (await it.east.client.listInstances({ selector })).instances)
    .toHaveLength(2);
});
