// The Kubernetes mirror between a real node and a stand-in for the API: drains, failed writes and
// the absence of loops.
import { randomUUID } from 'node:crypto';
import type { ServerResponse } from 'node:http';
import { expect, test } from 'vitest';
import { KubernetesClient } from '../../../../src/integrations/kubernetes/api-client.ts';
import { KubernetesSource } from '../../../../src/integrations/kubernetes/kubernetes-source.ts';
import { runMirror } from '../../../../src/integrations/mirror/mirror.ts';
import {
  EXPORTED,
  IMPORTED,
  numberedAddress,
  podEndpoint,
  serviceObject,
  sliceObject,
} from '../../../support/kubernetes-objects.ts';
import { pollUntil, until } from '../../../support/poll.ts';
import { runAt } from '../../programs/cli/live-cli.ts';
import { record, startSite } from '../mirror/mirror-fixture.ts';
import { ApiStandIn, respond } from '../../../support/kubernetes-stand-in.ts';

const SETTLE_MS = 150;
const vm = (n: number, service = 'payment') =>
  record(`vm-${n}`, { host: numberedAddress(n), service_name: service });

const isPayment = (url = '') => url.includes('/payment-');

async function start(removalHoldMs = 60_000) {
  const [server, site] = await Promise.all([ApiStandIn.start(), startSite()]);
  const api = new KubernetesClient({ url: server.url });
  const common = { name: 'k8s', client: site.client, log: () => undefined };
  const source = new KubernetesSource({
    ...common,
    api,
    only: [],
    guardsRemovals: true,
    removalHoldMs,
    settleMs: SETTLE_MS,
    retryMs: 5,
    probeMs: 10,
  });
  server.put(serviceObject('payment', { ...EXPORTED, ...IMPORTED }));
  await site.put(vm(1), vm(2));
  let stop = new AbortController();
  const options = {
    ...common,
    source,
    staleAfterMs: 30_000,
    process: 'test',
    requestId: randomUUID,
  };
  let running = runMirror(options, source.afterDrains(stop.signal));
  const shows = (expected: string) =>
    pollUntil(() => server.endpoints() === expected, {
      what: expected,
      explain: () => server.endpoints(),
    });
  await shows('198.18.0.1:8080 ready, 198.18.0.2:8080 ready');
  return {
    server,
    site,
    source,
    shows,
    /** Resolves with the number of watchers that are still pending. */
    drain: async (id: string, timeoutMs = 20_000) =>
      (await site.client.deregister({ instance_id: id, drain: { timeout_ms: timeoutMs } }))
        .watchers_pending,
    async restart(meanwhile: () => Promise<unknown>): Promise<void> {
      stop.abort();
      await running;
      await meanwhile();
      stop = new AbortController();
      running = runMirror(options, source.afterDrains(stop.signal));
    },
    /** The writes during the next probes. */
    async idleWrites(): Promise<number> {
      const [{ writes }, { length }] = [server, server.requests];
      await until('ten requests', () => server.requests.length > length + 10);
      return server.writes - writes;
    },
    async [Symbol.asyncDispose]() {
      stop.abort();
      await running;
      api.close();
      server[Symbol.dispose]();
      await site[Symbol.asyncDispose]();
    },
  };
}

test('a drain waits for the write of its slice, and then for the settle time', async () => {
  await using mirror = await start();
  const { server, site, source } = mirror;
  expect(await mirror.drain('vm-2')).toBe(0);
  const message = 'User "robot" cannot delete resource "endpointslices"';
  server.intercept = ({ method }, response) =>
    method === 'DELETE' && respond(response, 403, { message });
  expect(await mirror.drain('vm-1', 2 * SETTLE_MS)).toBe(1);
  expect(source.denial).toMatch(/^import of default\/payment: robot is not allowed to delete/);
  await until('the status', async () => (await site.mirror())?.state === 'lagging');
  let writtenMs = Number.POSITIVE_INFINITY;
  server.intercept = ({ method }) => {
    if (method === 'DELETE') writtenMs = performance.now();
    return false;
  };
  expect(await mirror.drain('vm-1')).toBe(0);
  expect(performance.now() - writtenMs).toBeGreaterThanOrEqual(SETTLE_MS);
  expect([server.endpoints(), source.denial]).toEqual(['', '']);
});

test('after a restart, only differences are written, and an earlier removal is awaited', async () => {
  await using mirror = await start();
  const { server, site, source } = mirror;
  await mirror.restart(() => site.client.deregister({ instance_id: 'vm-2' }));
  server.intercept = ({ method }, response) => method === 'PATCH' && respond(response, 503, {});
  await until('a failed write', () => source.denial !== '');
  expect(await mirror.drain('vm-2', 2 * SETTLE_MS)).toBe(1);
  server.intercept = () => false;
  await mirror.shows('198.18.0.1:8080 ready');
  expect(server.requests.filter((line) => line.startsWith('DELETE'))).toEqual([]);
});

test('a shutdown waits for the write of a drain, and for the settle time', async () => {
  await using mirror = await start();
  const { server, source } = mirror;
  server.intercept = ({ method }, response) => method === 'PATCH' && respond(response, 503, {});
  const drained = mirror.drain('vm-2').then(() => server.endpoints());
  await until('a failed write', () => source.denial !== '');
  const restarted = mirror.restart(() => drained);
  server.intercept = () => false;
  expect(await drained).not.toContain('198.18.0.2:8080 ready');
  await restarted;
});

test('a Service whose writes hang or are rejected does not hold the drains of others', async () => {
  await using mirror = await start();
  const { server, site } = mirror;
  await site.put(vm(3, 'cart'), vm(4, 'cart'), vm(5, 'cart'));
  server.put(serviceObject('cart', IMPORTED));
  await until('both slices', () => server.slices().length === 2);
  await mirror.restart(async () => {
    await site.client.deregister({ instance_id: 'vm-2' });
    server.intercept = ({ url }, response) => isPayment(url) && respond(response, 403, {});
  });
  await until('a rejected write', () => mirror.source.denial !== '');
  expect(await mirror.drain('vm-3', 4000)).toBe(0);
  const hanging: ServerResponse[] = [];
  server.intercept = ({ url }, response) => isPayment(url) && hanging.push(response) > 0;
  await until('a hanging write', () => hanging.length > 0);
  expect(await mirror.drain('vm-4', 4000)).toBe(0);
  server.intercept = () => false;
  for (const response of hanging) respond(response, 503, {});
});

test('a withdrawal does not wait for the backoff of a rejected slice', async () => {
  await using mirror = await start();
  const { server, site, source } = mirror;
  const own = server.slices()[0]?.metadata.name ?? '';
  server.intercept = ({ method, url }, response) =>
    method === 'PATCH' && url?.includes(own) === false && respond(response, 422, {});
  // Each attempt doubles the backoff, and eight of them would take 12 s.
  for (let n = 1; n <= 8; n++) {
    const { writes } = server;
    await site.put({ ...vm(3), port: n });
    await until('an attempt', () => server.writes > writes, 3000);
  }
  expect(await mirror.drain('vm-2', 4000)).toBe(0);
  expect(source.denial).toContain('422');
});

test('a slice that another writer keeps reverting is written with backoff, and reported', async () => {
  await using mirror = await start();
  const { server, site, source } = mirror;
  server.mutate = (slice) => {
    const reverted = { ...slice, endpoints: [] };
    setImmediate(() => server.put(reverted));
    return slice;
  };
  await site.put(vm(3));
  await until('the report', () => source.denial.includes('a mirror named k8s'));
  expect(await mirror.idleWrites()).toBeLessThan(8);
  server.mutate = (slice) => slice;
});

test('the probe fails without the permission to watch', async () => {
  await using mirror = await start();
  mirror.server.intercept = ({ url }, response) =>
    url?.includes('watch=true') === true && respond(response, 403, {});
  await expect(mirror.source.probe(new AbortController().signal)).rejects.toThrow(/^watch .* 403/);
});

test('nothing is synced back or rewritten, even if a webhook changes the slices', async () => {
  await using mirror = await start();
  const { server, site } = mirror;
  server.mutate = (slice) => ({
    ...slice,
    metadata: { ...slice.metadata, labels: { ...slice.metadata.labels, ...EXPORTED } },
    ports: [{ name: '', port: 15_001 }],
  });
  server.put(sliceObject('payment', 'pods', [podEndpoint('p', '192.0.2.1')]));
  await site.client.deregister({ instance_id: 'vm-2' });
  await mirror.shows('198.18.0.1:15001 ready');
  server.endWatches({ type: 'ERROR', object: { code: 410 } });
  expect(await mirror.idleWrites()).toBe(0);
  await site.shows('k8s:payment:p HEALTHY, vm-1 HEALTHY', 'payment');
  expect([server.endpoints(), mirror.source.denial]).toEqual(['198.18.0.1:15001 ready', '']);
});

test('a removal waits for a replacement whose write has failed', async () => {
  await using mirror = await start();
  const { server, site } = mirror;
  server.intercept = ({ method }, response) => method === 'PATCH' && respond(response, 503, {});
  await site.put({ ...vm(1), port: 1 }, { ...vm(2), port: 1 });
  await until('a retry', () => server.writes >= 3);
  expect(server.endpoints()).toBe('198.18.0.1:8080 ready, 198.18.0.2:8080 ready');
  server.intercept = () => false;
  await mirror.shows('198.18.0.1:1 ready, 198.18.0.2:1 ready');
});

test('more Services than a connection may have watches are imported, and others left alone', async () => {
  await using mirror = await start();
  const { server, site } = mirror;
  const names = Array.from({ length: 70 }, (_, n) => `s${n}`);
  const labels = {
    'endpointslice.kubernetes.io/managed-by': 'rollcall',
    'rollcall/mirror': 'other',
  };
  server.put(sliceObject('s0', 'foreign', [podEndpoint('p', '192.0.2.1')], { labels }));
  await site.put(...names.map((name, n) => vm(10 + n, name)));
  for (const name of names) server.put(serviceObject(name, IMPORTED));
  await until('all slices', () => server.slices().length === 72);
  for (const name of names) server.put(serviceObject(name, IMPORTED), 'DELETED');
  await mirror.shows('192.0.2.1:8080 ready, 198.18.0.1:8080 ready, 198.18.0.2:8080 ready');
  expect(server.writes).toBe(1 + 2 * names.length);
});

test('slices stay while the token may not read their service', async () => {
  await using mirror = await start();
  const { server, site, source } = mirror;
  const { access } = site.client;
  await access.create({ name: 'local', proof: 'NETWORK', networks: ['any'], allow: ['all:*'] });
  const admin = { environment: { ROLLCALL_TOKEN: (await access.bootstrap({})).token } };
  await access.change({ name: 'local', allow: ['register,deregister:default/rollcall-mirror'] });
  await until('the denial', () => source.denial.includes('permission to read default/payment'));
  await until('the status', async () => (await site.mirror())?.state === 'lagging');
  // A service that the token may read is still imported.
  const allow = '--allow register,deregister:default/rollcall-mirror --allow all:default/ledger';
  await runAt(site.address, `token change local ${allow}`, admin);
  await site.put(vm(9, 'ledger'));
  server.put(serviceObject('ledger', IMPORTED));
  await until('the report', () => source.denial.includes('allow read:default/payment'));
  await until('the new slice', () => server.slices().length === 2);
  expect(server.writes).toBe(2);
});

test('slices stay while instances register again with an empty registry', async () => {
  await using mirror = await start();
  const { server, site, source } = mirror;
  await site.put(vm(3));
  await until('the third endpoint', () => server.endpoints().includes('.3:'));
  const before = server.endpoints();
  await mirror.restart(() =>
    Promise.all([1, 2, 3].map((n) => site.client.deregister({ instance_id: `vm-${n}` }))),
  );
  await until('the report', () => source.denial.includes('keeping 3 of 3'));
  await site.put(vm(4));
  await mirror.shows(`${before}, 198.18.0.4:8080 ready`);
  await site.put(vm(1));
  await mirror.shows('198.18.0.1:8080 ready, 198.18.0.4:8080 ready');
  expect(source.denial).toBe('');
});

test('held endpoints are removed if no instance returns', async () => {
  await using mirror = await start(1);
  await mirror.restart(() =>
    Promise.all([1, 2].map((n) => mirror.site.client.deregister({ instance_id: `vm-${n}` }))),
  );
  await mirror.shows('');
});

const pods = (ready: boolean) =>
  sliceObject('payment', 'pods', [podEndpoint('pod', numberedAddress(9), { ready })], {
    labels: { 'rollcall/export': 'false' },
  });

test('a last resort is ready only while the Service has no ready pod', async () => {
  await using mirror = await start();
  const { server, site } = mirror;
  server.put(pods(true));
  await site.client.deregister({ instance_id: 'vm-2' });
  await mirror.shows('198.18.0.1:8080 ready');
  await site.putOwn({ ...vm(1), ttl_ms: 500 });
  await mirror.shows('198.18.0.1:8080 unready');
  server.put(pods(false));
  await mirror.shows('198.18.0.1:8080 ready');
  await mirror.restart(async () => server.put(pods(true)));
  await mirror.shows('198.18.0.1:8080 unready');
  server.put(pods(true), 'DELETED');
  await mirror.shows('198.18.0.1:8080 ready');
});
