// The drain of a last instance waits only for requests in flight.
import { afterEach, beforeEach, expect, test } from 'vitest';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import type { Definition } from '../../../../../src/core/registry/index.ts';
import { MemoryCluster } from '../../../../support/memory-cluster.ts';
import { deregistration } from '../../../../support/registration.ts';
import { put } from '../../registry/definitions/definition-fixture.ts';
import { selector } from '../catalogue.ts';
import { WatchClient } from './watch-client.ts';

const DRAIN_MS = 15_000;
const DNS_TTL_MS = 6000;
const PROGRESS_MS = 2000;

let cluster: MemoryCluster;
/** The drains begin at `origin`, and `other` is a second follower. */
let origin: string;
let other: string;

beforeEach(async () => {
  cluster = await MemoryCluster.elected();
  [origin = '', other = ''] = cluster.followers();
  await cluster.register(origin, 'pay-1');
  await cluster.waitForSync();
});

afterEach(async () => {
  expect(cluster.fatals).toEqual([]);
  await cluster.stop();
});

/** Deregisters the instance, and returns a promise of how long its drain takes. */
async function drain(instanceId = 'pay-1'): Promise<{ readonly tookMs: Promise<number> }> {
  const { revision } = await cluster.finish(cluster.write(origin, deregistration(instanceId)));
  const fromMs = cluster.clock.now();
  const target = { namespace: 'default', instanceId, revision };
  const pending = cluster.node(origin).drains.wait(target, { untilMs: fromMs + DRAIN_MS });
  return { tookMs: pending.then((count) => (count > 0 ? Infinity : cluster.clock.now() - fromMs)) };
}

const drainMs = async (): Promise<number> => cluster.finish((await drain()).tookMs);

/** Like a DNS response, which clients use for its TTL after the service has changed. */
async function cacheResponse(service = 'payments'): Promise<void> {
  await cluster.waitForSync();
  const scope = { namespace: 'default', services: [service], view: undefined };
  const release = (): void => hold.release(DNS_TTL_MS);
  const subscriber = { changed: release, reset: release };
  const hold = cluster.node(other).watches.subscribe(scope, subscriber).hold();
}

async function watch(progressMs: number | undefined): Promise<WatchClient> {
  const watcher = new WatchClient(cluster.node(other), undefined, progressMs);
  await cluster.clock.settle();
  watcher.acknowledge();
  return watcher;
}

async function define(fields: Partial<Definition>): Promise<void> {
  const leader = defined(cluster.leader(), 'a leader');
  await cluster.finish(cluster.write(leader, put(cluster.node(leader).registry, fields)));
}

test('does not wait for DNS caches', async () => {
  await cacheResponse();
  expect(await drainMs()).toBeLessThan(100);
});

test.for([
  ['another instance', () => cluster.register(origin, 'pay-2')],
  [
    'a failover service',
    async () => {
      await cluster.register(origin, 'spare-1', { service: 'spare' });
      await define({ name: 'payments', failover: ['spare'] });
    },
  ],
] as const)('waits for DNS caches if callers can move to %s', async ([, prepare]) => {
  await prepare();
  await cacheResponse();
  expect(await drainMs()).toBeGreaterThan(DNS_TTL_MS - 100);
});

test.for([
  { cached: 'payments', waits: false },
  { cached: 'all', waits: true },
])('decides for each service that lists the instance: $cached', async ({ cached, waits }) => {
  await cluster.register(origin, 'spare-1', { service: 'spare' });
  await define({ name: 'all', selector: selector({ services: ['payments', 'spare'] }) });
  await cacheResponse(cached);
  expect((await drainMs()) > DNS_TTL_MS - 100).toBe(waits);
});

test('stops waiting for DNS caches once the other instance has left too', async () => {
  await cluster.register(origin, 'pay-2');
  await cacheResponse();
  const first = await drain();
  await cluster.clock.advance(1000);
  await drain('pay-2');
  expect(await cluster.finish(first.tookMs)).toBeLessThan(1200);
});

test('waits for a request in flight, however long it takes', async () => {
  const watcher = await watch(PROGRESS_MS);
  const { tookMs } = await drain();
  await cluster.clock.advance(1500);
  watcher.acknowledge(['pay-1']);
  await cluster.clock.advance(8000);
  watcher.acknowledge();
  expect(await cluster.finish(tookMs)).toBeGreaterThanOrEqual(9500);
  expect(await tookMs).toBeLessThan(9600);
});

test('waits for a late report while it waits for another watcher', async () => {
  const [busy, late] = [await watch(PROGRESS_MS), await watch(PROGRESS_MS)];
  const { tookMs } = await drain();
  await cluster.clock.advance(100);
  busy.acknowledge(['pay-1']);
  await cluster.clock.advance(4000);
  late.acknowledge(['pay-1']);
  busy.acknowledge();
  await cluster.clock.advance(2000);
  late.acknowledge();
  expect(await cluster.finish(tookMs)).toBeGreaterThanOrEqual(6100);
});

test('gives a frozen watcher 2 s', async () => {
  await watch(PROGRESS_MS);
  const tookMs = await drainMs();
  expect(tookMs).toBeGreaterThanOrEqual(2000);
  expect(tookMs).toBeLessThan(2600);
});

test('does not wait for a watcher that has died', async () => {
  (await watch(PROGRESS_MS)).vanish();
  expect(await drainMs()).toBeLessThan(100);
});

test('gives the watchers of a dead member 300 ms to move', async () => {
  await cluster.crash(other);
  expect(await drainMs()).toBeLessThan(400);
});

test('waits for the requests of a watcher that moves from a dead member', async () => {
  const watcher = await watch(PROGRESS_MS);
  await cluster.crash(other);
  const { tookMs } = await drain();
  await cluster.clock.advance(200);
  watcher.moveTo(cluster.node(origin));
  await cluster.clock.advance(50);
  watcher.acknowledge(['pay-1']);
  await cluster.clock.advance(3000);
  watcher.acknowledge();
  expect(await cluster.finish(tookMs)).toBeGreaterThanOrEqual(3250);
});

test('stops waiting for a member that is cut off after it has reported a request', async () => {
  const watcher = await watch(PROGRESS_MS);
  const { tookMs } = await drain();
  await cluster.clock.advance(100);
  watcher.acknowledge(['pay-1']);
  cluster.network.partition(`${other} | ${cluster.ids.filter((id) => id !== other).join(' ')}`);
  expect(await cluster.finish(tookMs)).toBeLessThan(2200);
});
