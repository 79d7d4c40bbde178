// What a node serves while its time slices are used up, and what becomes of the calls that wait.
import { once } from 'node:events';
import { status } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import { systemClock } from '../../../src/programs/server/system-clock.ts';
import { Slicer, type Steps } from '../../../src/shared/scheduling/time-slicing.ts';
import { rpc } from '../../support/grpc-client.ts';
import { startConsulFixture } from '../integrations/consul/api/consul-fixture.ts';
import { failure, instance, newestLevel, startFixture } from './grpc/server-fixture.ts';
import { startHttpFixture } from './http/http-fixture.ts';

const HOUR_MS = 3_600_000;

/** A node with the instance p1. Between `hold` and `release`, its listeners get no time slice. */
async function startNode() {
  let held: (() => void)[] | undefined;
  let skippedMs = 0;
  const clock = { ...systemClock, now: () => systemClock.now() + skippedMs };
  const slicer = new Slicer({
    now: () => 0,
    defer: (callback) => {
      if (held === undefined) setImmediate(callback);
      else held.push(callback);
    },
  });
  const env = await startFixture({ clock, slicer });
  onTestFinished(async () => env[Symbol.asyncDispose]());
  await newestLevel(env.node);
  const client = env.registry();
  await rpc(client, 'Register', { instance: instance({ ttl_ms: HOUR_MS }) });
  return {
    env,
    client,
    /** Once it resolves, the node has read the client's earlier calls. */
    heartbeat: () => rpc(client, 'Heartbeat', { beats: [{ instance_id: 'p1' }] }),
    has: (id: string): boolean => env.node.registry.get('default', id) !== undefined,
    async hold(this: void): Promise<void> {
      slicer.postpone();
      held = [];
      await new Promise(setImmediate);
    },
    /** Runs one event loop iteration of the held scheduler. */
    step(this: void, afterMs: number): void {
      skippedMs = afterMs;
      for (const callback of held?.splice(0) ?? []) callback();
    },
    release(this: void, afterMs = skippedMs): void {
      skippedMs = afterMs;
      for (const callback of held ?? []) setImmediate(callback);
      held = undefined;
    },
  };
}

test('gRPC heartbeats and status calls overtake registrations and watches', async () => {
  const { env, client, heartbeat, has, hold, release } = await startNode();
  await hold();
  const registered = rpc(client, 'Register', { instance: instance({ instance_id: 'p2' }) });
  const watch = client.watch().on('error', () => undefined);
  watch.end({});
  expect((await heartbeat()).failures).toEqual([]);
  expect((await rpc(env.cluster(), 'Status', {})).leader_id).toBe('n1');
  expect([has('p2'), env.node.watches.count]).toEqual([false, 0]);
  release();
  await Promise.all([registered, once(watch, 'data')]);
  expect([has('p2'), env.node.watches.count]).toEqual([true, 1]);
});

test('a call that has waited until shortly before its deadline is rejected, and writes nothing', async () => {
  const { client, heartbeat, has, hold, release } = await startNode();
  await hold();
  const register = (id: string, timeoutMs: number) =>
    rpc(client, 'Register', { instance: instance({ instance_id: id }) }, timeoutMs);
  const [late, patient] = [failure(register('late', HOUR_MS)), register('patient', 2 * HOUR_MS)];
  await heartbeat();
  release(HOUR_MS - 100);
  expect(await late).toMatchObject({ code: status.RESOURCE_EXHAUSTED, retryAfterMs: 500 });
  await patient;
  expect([has('late'), has('patient')]).toEqual([false, true]);
});

test('while calls wait long, only a connection with waiting calls has a new one rejected', async () => {
  const { env, client, heartbeat, hold, step, release } = await startNode();
  const other = env.registry();
  await rpc(other, 'ListServices', {});
  await hold();
  const calls = Array.from({ length: 200 }, () => rpc(client, 'ListServices', {}));
  await heartbeat();
  step(HOUR_MS / 2);
  const rejected = await failure(rpc(client, 'ListServices', {}, HOUR_MS));
  expect(rejected.message).toContain('this node is overloaded');
  calls.push(rpc(other, 'ListServices', {}, HOUR_MS));
  await rpc(other, 'Heartbeat', { beats: [{ instance_id: 'p1' }] });
  release();
  for (const { services } of await Promise.all(calls)) expect(services).toHaveLength(1);
});

test('HTTP heartbeats, Consul check updates and probes overtake registrations', async () => {
  const { env, has, hold, release } = await startNode();
  await using http = await startHttpFixture({ env });
  await using consul = await startConsulFixture({ env });
  const service = { Name: 'web', Port: 80, Check: { TTL: '1h' } };
  await consul.send('PUT', '/v1/agent/service/register', service);
  await hold();
  const registered = http.send('POST', '/v1/register', instance({ instance_id: 'p2' }));
  const urgent = [
    await http.send('PUT', '/v1/heartbeat/p1', {}),
    await http.fetch('/readyz'),
    await consul.send('PUT', '/v1/agent/check/pass/service:web'),
    await consul.send('PUT', '/v1/agent/check/update/service:web', { Status: 'warning' }),
  ];
  expect(urgent.map((response) => response.status)).toEqual([200, 200, 200, 200]);
  expect(has('p2')).toBe(false);
  release();
  await registered;
  expect(has('p2')).toBe(true);
});

/** Whether the request is still waiting after some later heartbeats have been acknowledged. */
async function isWaiting(
  request: Promise<unknown>,
  heartbeat: () => Promise<unknown>,
): Promise<boolean> {
  const heartbeats = async (): Promise<boolean> => {
    for (let n = 0; n < 10; n++) await heartbeat();
    return true;
  };
  const later = heartbeats();
  const result = await Promise.race([request.then(() => false), later]);
  await later;
  return result;
}

test.each([
  ['GET', '/healthz', 128, 200],
  ['GET', '/', 16, 200],
  ['GET', '/v1/definitions', 16, 200],
  ['GET', '/no-such-path', 0, 404],
  ['PATCH', '/metrics', 0, 405],
])(
  'a flood of %s %s waits, and heartbeats and status do not',
  async (method, path, limit, code) => {
    const { env, hold, release } = await startNode();
    await using http = await startHttpFixture({ env });
    const send = () => http.fetch(path, { method });
    await hold();
    for (let n = 0; n < limit; n++) await send();
    const excess = send();
    expect(await isWaiting(excess, () => http.send('PUT', '/v1/heartbeat/p1'))).toBe(true);
    expect((await http.fetch('/v1/cluster')).status).toBe(200);
    release();
    expect((await excess).status).toBe(code);
  },
);

test('a flood of unsupported Consul requests waits', async () => {
  const { env, heartbeat, hold, release } = await startNode();
  await using consul = await startConsulFixture({ env });
  await hold();
  for (let n = 0; n < 128; n++) await consul.fetch('/v1/agent/metrics');
  const excess = consul.fetch('/v1/agent/metrics');
  expect(await isWaiting(excess, heartbeat)).toBe(true);
  release();
  expect((await excess).status).toBe(501);
});

test('a flood of one administrative gRPC method delays no other', async () => {
  const { env, heartbeat, hold, release } = await startNode();
  const cluster = env.cluster();
  const send = () => failure(rpc(cluster, 'Diagnostics', {}));
  await hold();
  for (let n = 0; n < 16; n++) await send();
  const excess = send();
  expect(await isWaiting(excess, heartbeat)).toBe(true);
  expect((await rpc(cluster, 'Status', {})).leader_id).toBe('n1');
  release();
  expect((await excess).code).toBe(status.UNIMPLEMENTED);
});

test('scrapes wait for a slice and share a rendering', async () => {
  const { env, hold, release } = await startNode();
  await using http = await startHttpFixture({ env });
  await hold();
  const scrapes = [http.fetch('/metrics'), http.fetch('/metrics')];
  expect(await isWaiting(Promise.race(scrapes), () => http.send('PUT', '/v1/heartbeat/p1'))).toBe(
    true,
  );
  release();
  const [first, second] = await Promise.all(scrapes);
  expect(first?.text).toContain('rollcall_heartbeats_total 10\n');
  expect(second?.text).toBe(first?.text);
});

/** Starts jobs that keep their places in a queue until the returned function is called. */
function occupy(count: number, run: (steps: Steps<void>) => Promise<void>): () => void {
  let isDone = false;
  function* steps(): Steps<void> {
    // oxlint-disable-next-line no-unmodified-loop-condition -- it changes between steps
    while (!isDone) yield 1024;
  }
  const finish = (): void => void (isDone = true);
  onTestFinished(finish);
  for (let n = 0; n < count; n++) void run(steps());
  return finish;
}

test('a scrape does not wait for long jobs', async () => {
  const { env } = await startNode();
  await using http = await startHttpFixture({ env });
  occupy(8, (steps) => env.node.slicer.run(steps));
  expect((await http.fetch('/metrics')).text).toContain('rollcall_service_instances{');
});

test('a page of Prometheus targets waits only once among the long reads', async () => {
  const { env, client } = await startNode();
  await using http = await startHttpFixture({ env });
  const instances = Array.from({ length: 900 }, (_, n) => instance({ instance_id: `i${n}` }));
  await rpc(client, 'RegisterBatch', { instances });
  const scan = (steps: Steps<void>) => env.node.slicer.runQuery(steps, () => undefined);
  occupy(3, scan);
  const freePlace = occupy(1, scan);
  const targets = http.fetch('/v1/prometheus/sd?consistency=stale');
  expect(await isWaiting(targets, () => http.send('PUT', '/v1/heartbeat/p1'))).toBe(true);
  // These take the place as soon as the page gives it up.
  occupy(2, scan);
  freePlace();
  expect((await targets).json).toHaveLength(901);
});

test('the lookup of an uncached Consul check id waits for no other kind of work', async () => {
  const { env } = await startNode();
  await using first = await startConsulFixture({ env });
  await using second = await startConsulFixture({ env });
  const service = { Name: 'web', Port: 80, Check: { CheckID: 'custom', TTL: '1h' } };
  await first.send('PUT', '/v1/agent/service/register', service);
  const { slicer } = env.node;
  occupy(8, (steps) => slicer.run(steps));
  occupy(8, (steps) => slicer.run(steps, { isUrgent: true }));
  occupy(4, (steps) => slicer.runQuery(steps, () => undefined));
  expect((await second.send('PUT', '/v1/agent/check/pass/custom')).status).toBe(200);
});
