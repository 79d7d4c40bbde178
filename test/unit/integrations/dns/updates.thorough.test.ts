// The node sends the DNS thread only what has changed, and both work in bounded slices. The test
// runs the loop iterations of both sides itself and counts their work.
import { beforeAll, expect, test } from 'vitest';
import { type Pending, Resolver } from '../../../../src/integrations/dns/resolver.ts';
import { type CacheEntry, ServiceCache } from '../../../../src/integrations/dns/service-cache.ts';
import { ServiceFeed } from '../../../../src/integrations/dns/service-feed.ts';
import type { Lookup, Update } from '../../../../src/integrations/dns/thread-messages.ts';
import { labelBytes, RR_TYPE } from '../../../../src/integrations/dns/wire.ts';
import { Zone } from '../../../../src/integrations/dns/zone.ts';
import { seededRandom } from '../../../../src/shared/lib/random.ts';
import type { Clock } from '../../../../src/core/ports/ports.ts';
import { type CommandBody, selectAll } from '../../../../src/core/registry/index.ts';
import { collectGarbage } from '../../../support/collect-garbage.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { deregister, itemOf, setStatus } from '../../core/registry/fixtures.ts';
import { startFixture } from '../../api/grpc/server-fixture.ts';
import { Slicer } from '../../../../src/shared/scheduling/time-slicing.ts';

const LARGE = 9000;
const RING_CHANGES = 2000;

const write = (body: CommandBody) =>
  fixture.node.writes.execute(body, { requestId: '', actor: '', from: '' });
const register = (serviceName: string, ids: readonly string[], port = 80) =>
  write({
    kind: 'registerBatch',
    items: ids.map((instanceId) => itemOf({ serviceName, instanceId, port })),
  });
const idsFrom = (first: number, count: number): string[] =>
  Array.from({ length: count }, (_, index) => `i${first + index}`);

const fixture = disposeAfterAll(await startFixture({ limits: { ringChanges: RING_CHANGES } }));
beforeAll(async () => {
  for (let first = 0; first < LARGE; first += 1000) await register('large', idsFrom(first, 1000));
  await register('small', ['s']);
});

const lookupOf = (service: string): Lookup => ({
  kind: 'service',
  key: service,
  namespace: 'default',
  service,
});

/** A feed and a cache, connected directly. */
function connect(now = (): number => 0) {
  const deferred: (() => void)[] = [];
  const timers = new Set<() => void>();
  const clock: Clock = {
    now,
    unixNow: () => 0,
    soon: (callback) => queueMicrotask(callback),
    defer: (callback) => void deferred.push(callback),
    after(_delayMs, callback) {
      timers.add(callback);
      return () => void timers.delete(callback);
    },
  };
  /** The updates sent in each loop iteration of the node. */
  const sent: (readonly Update[])[] = [];
  const { registry, watches, containers } = fixture.node;
  const feed = new ServiceFeed({
    node: {
      registry,
      watches,
      containers,
      slicer: new Slicer(clock),
      status: () => fixture.node.status(),
    },
    clock,
    send(message) {
      if (message.kind !== 'updates') return;
      sent.push(message.updates);
      cache.update(message.updates);
    },
  });
  const cache = new ServiceCache({
    clock,
    zone: new Zone('cluster.local'),
    send(message) {
      if (message.kind === 'lookup') feed.lookUp(message.lookups);
      if (message.kind === 'release') feed.release(message.releases);
    },
  });
  const iterate = (): void => {
    for (const callback of deferred.splice(0)) callback();
  };
  return {
    cache,
    sent,
    iterate,
    poll(): void {
      const due = [...timers];
      timers.clear();
      for (const callback of due) callback();
      iterate();
    },
    /** Runs until the service is ready and nothing is left to do. */
    load(service: string): CacheEntry {
      for (;;) {
        while (deferred.length > 0) iterate();
        const entry = cache.find(service, 0);
        if (entry !== undefined) return entry;
        cache.whenReady(lookupOf(service), () => undefined);
      }
    },
    [Symbol.dispose]: () => feed.stop(0),
  };
}

const bytesOf = (updates: readonly Update[]): number =>
  updates.reduce((sum, update) => sum + (update.kind === 'delta' ? update.instances.length : 0), 0);
const instanceBytes = (): number => fixture.node.registry.get('default', 'i1')?.encoded.length ?? 0;

function expectCurrent({ endpoints }: CacheEntry, service: string): void {
  const { registry } = fixture.node;
  const selector = { ...selectAll('default'), services: [service], healthyOnly: true };
  const { records } = registry.list(selector, undefined, { count: 1e6, bytes: 1e9 });
  expect(endpoints.healthy.map(({ id }) => id).join()).toBe(
    records.map(({ instanceId }) => instanceId).join(),
  );
  expect(endpoints.size).toBe(registry.countOf('default', service));
}

test('a large service is loaded in slices, and a small one overtakes it', () => {
  using link = connect();
  const ready: string[] = [];
  link.cache.whenReady(lookupOf('large'), () => ready.push('large'));
  for (let count = 0; count < 10; count++) link.iterate();
  link.cache.whenReady(lookupOf('small'), () => ready.push('small'));
  for (let count = 0; count < 10; count++) link.iterate();
  expect(ready).toEqual(['small']);
  expectCurrent(link.load('large'), 'large');
  expect(ready).toEqual(['small', 'large']);
  expect(Math.max(...link.sent.map(bytesOf))).toBeLessThan((LARGE / 1.8) * instanceBytes());
});

test('a change to a large service sends one instance', async () => {
  using link = connect();
  link.load('large');
  link.sent.length = 0;
  await register('large', ['i0'], 81);
  link.poll();
  expect(link.load('large').endpoints.healthy[0]).toMatchObject({ id: 'i0', port: 81 });
  expect(bytesOf(link.sent.flat())).toBeLessThan(2 * instanceBytes());
});

test('a node that is starved of CPU still sends all changed services at once', async () => {
  let nowMs = 0;
  using link = connect(() => (nowMs += 10));
  const services = idsFrom(0, 5);
  for (const service of services) await register(service, [`of-${service}`]);
  for (const service of services) link.load(service);
  link.sent.length = 0;
  for (const service of services) await register(service, [`of-${service}`], 81);
  link.poll();
  expect(link.sent.map((updates) => updates.length)).toEqual([5]);
});

test('a burst of lookups is spread over loop iterations', () => {
  using link = connect();
  for (const name of idsFrom(0, 1000)) link.cache.whenReady(lookupOf(name), () => undefined);
  link.load('small');
  expect(link.sent.flat()).toHaveLength(1001);
  expect(Math.max(...link.sent.map((updates) => updates.length))).toBeLessThanOrEqual(100);
});

test('a change overtakes the results of a flood of lookups', async () => {
  using link = connect();
  link.load('small');
  await register('small', ['s'], 82);
  link.cache.update(idsFrom(0, 5000).map((key) => ({ kind: 'result', key, exists: false })));
  link.poll();
  link.iterate();
  expect(link.cache.find('small', 0)?.endpoints.healthy).toMatchObject([{ port: 82 }]);
});

test('the copy follows random changes, also those made while it loads', async () => {
  using link = connect();
  const random = seededRandom(29);
  link.cache.whenReady(lookupOf('large'), () => undefined);
  for (let step = 1; step <= 120; step++) {
    link.iterate();
    const id = `i${random.integer(0, 20) * 450}`;
    const changes = [
      () => register('large', [id], 1 + step),
      () => register('moved', [id]),
      () => write(deregister(id)),
      () => write(setStatus(id, { lifecycle: 'draining' })),
    ];
    await changes[random.integer(0, changes.length)]?.();
    if (step % 3 === 0) link.poll();
    if (step % 30 !== 0) continue;
    // Changes wait for the next poll while the thread is behind.
    link.load('large');
    link.poll();
    expectCurrent(link.load('large'), 'large');
  }
});

test('a copy stays current after more changes than the ring keeps', async () => {
  using link = connect();
  link.load('small');
  await register('small', ['s2']);
  for (const port of [1, 2, 3]) await register('large', idsFrom(0, RING_CHANGES / 2), port);
  link.poll();
  expectCurrent(link.load('small'), 'small');
  expect(link.sent.flat().map(({ kind }) => kind)).toEqual(['delta', 'delta']);
});

test('the replies for a service are freed with its last instance, without another query', async () => {
  using link = connect();
  const zone = new Zone('cluster.local');
  const resolver = new Resolver(zone, link.cache);
  const name = `${labelBytes(['job', 'default', 'svc']).toString('latin1')}${zone.name}`;
  const find = () => resolver.find({ name, type: RR_TYPE.a, localAddress: '' }, 0, undefined);
  await register('job', ['j']);
  link.cache.whenReady((find() as Pending).lookup, () => undefined);
  link.load('small');
  const reply = new WeakRef(find() as object);
  expect(reply.deref() === find() && 'answer' in (reply.deref() ?? {})).toBe(true);
  await write(deregister('j'));
  link.poll();
  link.load('small');
  await collectGarbage();
  expect(reply.deref()).toBeUndefined();
  expect(find()).toHaveProperty('lookup');
});
