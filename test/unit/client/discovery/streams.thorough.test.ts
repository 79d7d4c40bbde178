// Watch multiplexing against a real node: few streams, one connection, and lossless merges.
import { once } from 'node:events';
import { get } from 'node:http';
import { describe, expect, test } from 'vitest';
import { status } from '@grpc/grpc-js';
import { rollcall, type Service } from '../../../../src/client/sdk.ts';
import { rpc } from '../../../support/grpc-client.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { instance, newestLevel, startFixture } from '../../api/grpc/server-fixture.ts';
import { runAt } from '../../programs/cli/live-cli.ts';
import { pollUntil, until } from '../../../support/poll.ts';
import { type Reply, ScriptedRegistry } from '../../../support/scripted-registry.ts';
import { startSocketRelay } from '../../../support/socket-relay.ts';

const env = disposeAfterAll(await startFixture());

const tick = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
const watches = (): number => env.node.watches.count;
const untilWatches = (count: number): Promise<void> =>
  pollUntil(() => watches() === count, {
    what: `${count} watches`,
    timeoutMs: 20_000,
    explain: () => `${watches()} are open`,
  });

describe('services', () => {
  test('requested together share a watch per 64, and a later one is merged soon', async () => {
    await using client = rollcall({ endpoints: env.address });
    for (let nth = 0; nth < 130; nth++) client.service(`s${nth}`);
    await untilWatches(3);
    client.service('later');
    await untilWatches(4);
    await untilWatches(3);
  });

  test('requested one by one, by the hundred, use one connection and few watches', async () => {
    await untilWatches(0);
    const relay = await startSocketRelay(env.address);
    const client = rollcall({ endpoints: relay.address });
    let peak = 0;
    const services: Service[] = [];
    for (let nth = 0; nth < 400; nth++) {
      services.push(client.service(`t${nth}`));
      await tick();
      peak = Math.max(peak, watches());
    }
    // 7 full watches would be enough.
    await until('few watches', () => watches() <= 10, 20_000);
    await until('all lists to be live', () => services.every(({ freshness }) => freshness.live));
    expect(relay.accepted()).toBe(1);
    expect(peak).toBeLessThan(64);
    await client.close();
    await relay[Symbol.asyncDispose]();
  });

  test('that only requests have named are limited to the 1024 most recent', async () => {
    await untilWatches(0);
    await using client = rollcall({ endpoints: env.address });
    const agent = client.httpAgent();
    const held = client.service('u0');
    const call = (nth: number) => once(get(`http://u${nth}/`, { agent }), 'error');
    for (let from = 0; from < 2048; from += 128)
      await Promise.all(Array.from({ length: 128 }, (_, nth) => call(from + nth)));
    await untilWatches(1024 / 64 + 1);
    expect(client.service('u0')).toBe(held);
    await client.service('u1').ready({ min: 0 });
    await until('a live list', () => held.freshness.live);
  });

  test('keep the list of one that may no longer be read, while the others follow', async () => {
    await using own = await startFixture();
    await newestLevel(own.node);
    const admin = {
      environment: { ROLLCALL_TOKEN: (await runAt(own.address, 'token bootstrap')).out },
    };
    const command = async (line: string) => (await runAt(own.address, line, admin)).out;
    await command('register --service pay --host 127.0.0.1 --port 1');
    const token = await command('token create shop --allow read:default/*');
    await using client = rollcall({ endpoints: own.address, token });
    const [pay, ledger] = [client.service('pay'), client.service('ledger')];
    await until('both lists', () => pay.freshness.live && ledger.freshness.live);
    await command('token change shop --allow read:default/ledger');
    await command('register --service ledger --host 127.0.0.1 --port 2');
    await until('the change', () => ledger.instances.length === 1);
    expect([pay.instances.length, pay.freshness.live]).toEqual([1, false]);
  });

  test('miss no change during a merge', async () => {
    await untilWatches(0);
    await using client = rollcall({ endpoints: env.address });
    const writer = env.registry();
    const names = ['m0', 'm1', 'm2', 'm3'];
    const services: Service[] = [];
    const sizes: number[] = [];
    for (const name of names) {
      const service = client.service(name);
      services.push(service);
      await until('live data', () => service.freshness.live, 5000);
    }
    expect(watches()).toBe(4);
    let nth = 0;
    for (; watches() !== 1 || nth < 50; nth++) {
      const named = { service_name: names[nth % 4], instance_id: `m-${nth}` };
      await rpc(writer, 'register', { instance: instance(named) });
      sizes.push(services.reduce((sum, { instances }) => sum + instances.length, 0));
    }
    await pollUntil(() => services.reduce((sum, one) => sum + one.instances.length, 0) === nth, {
      what: `all ${nth} instances`,
      timeoutMs: 5000,
    });
    expect(sizes, 'the list never shrank').toEqual(sizes.toSorted((a, b) => a - b));
  });
});

const noCalls = (): Reply => ({ kind: 'error', code: status.UNIMPLEMENTED, details: '' });
const record = (name: string, revision: number) => ({
  kind: 'PUT',
  instance: { ...instance({ service_name: name }), status: 'HEALTHY', generation: 1, revision },
});
const state = (revision: number, ...changes: readonly object[]) => ({
  revision,
  resume_token: `t${revision}`,
  reset: true,
  changes,
});

test('a rejected service reports the reason and does not block others', async () => {
  await using registry = await ScriptedRegistry.start(noCalls, ({ request }) => {
    const { services } = request['selector'] as { services: readonly string[] };
    const end = { code: status.PERMISSION_DENIED, details: 'secret: not for you' };
    if (services.includes('secret')) return { messages: [], end };
    return { messages: [state(1, ...services.map((name) => record(name, 1)))] };
  });
  await using client = rollcall({ endpoints: registry.endpoint });
  const [secret, ...others] = ['secret', 'a', 'b', 'c', 'd'].map((name) => client.service(name));
  await Promise.all(others.map((service) => service.ready()));
  await expect(secret?.ready()).rejects.toMatchObject({ status: 'PERMISSION_DENIED' });
  expect(secret?.explain()).toBe('the registry rejected the watch: secret: not for you');
});

test('a list is not live after its watch is rejected', async () => {
  await using registry = await ScriptedRegistry.start(noCalls, ({ request }) => {
    const end = { code: status.UNAUTHENTICATED, details: 'unauthenticated: it was revoked' };
    const { services } = request['selector'] as { services: readonly string[] };
    return { messages: services.map((name) => state(1, record(name, 1))), end };
  });
  await using client = rollcall({ endpoints: registry.endpoint });
  const service = client.service('a');
  await service.ready();
  await until('a rejection', () => !service.freshness.live, 5000);
  expect(service.instances).toHaveLength(1);
  expect(service.explain()).toMatch(/^the registry rejected the watch/);
});

const stateOf = (cluster: number, revision: number) => ({
  ...state(revision, record('a', revision)),
  resume_token: Buffer.alloc(40, cluster).toString('base64url'),
});

test('a new cluster that rejects the token at first is followed from its lower revision', async () => {
  let opened = 0;
  await using registry = await ScriptedRegistry.start(noCalls, () => {
    const end = { code: status.UNAUTHENTICATED, details: 'unauthenticated: another cluster' };
    return ++opened === 1 ? { messages: [stateOf(1, 100)], end } : { messages: [stateOf(2, 3)] };
  });
  await using client = rollcall({ endpoints: registry.endpoint });
  const service = client.service('a');
  await until('the new cluster', () => service.freshness.revision === '3', 20_000);
});

test('an unchanged instance keeps its identity across snapshots', async () => {
  let opened = 0;
  await using registry = await ScriptedRegistry.start(noCalls, () => {
    opened++;
    const other = {
      ...record('a', 1),
      instance: { ...record('a', 1).instance, instance_id: 'p2' },
    };
    const end = { code: status.UNAVAILABLE, details: 'shutting_down: bye' };
    if (opened === 1) return { messages: [state(1, record('a', 1), other)], end };
    return { messages: [state(9, record('a', 1))] };
  });
  await using client = rollcall({ endpoints: registry.endpoint });
  const service = client.service('a');
  await service.ready({ min: 2 });
  const [before] = service.instances;
  await until('the new list', () => service.instances.length === 1, 5000);
  expect(service.instances[0]).toBe(before);
});

const named = (id: string, revision: number) => {
  const { kind, instance: one } = record('a', revision);
  return { kind, instance: { ...one, instance_id: id } };
};
const change = (revision: number, ...changes: readonly object[]) => ({
  ...state(revision, ...changes),
  reset: false,
});

test('a lagging merged watch does not roll back the list', async () => {
  await using registry = await ScriptedRegistry.start(noCalls, ({ request }) => {
    const { services } = request['selector'] as { services: readonly string[] };
    if (services.length === 1) return { messages: [state(10, named('p1', 1), named('p2', 8))] };
    const gone = { ...named('p1', 1), kind: 'REMOVE', reason: 'deregistered' };
    return { messages: [state(5, named('p1', 1)), change(8, named('p2', 8)), change(11, gone)] };
  });
  await using client = rollcall({ endpoints: registry.endpoint });
  const service = client.service('a');
  await service.ready({ min: 2 });
  const [, second] = service.instances;
  client.service('b');
  await until('the change', () => service.instances.length === 1);
  expect(service.instances[0]).toBe(second);
});

test.for([
  {
    name: 'keeps its instances on probation if the registry lost its state',
    revision: 3,
    left: 1,
  },
  { name: 'is empty if all instances deregistered', revision: 200, left: 0 },
])('after a new snapshot, the list $name', async ({ revision, left }) => {
  let opened = 0;
  await using registry = await ScriptedRegistry.start(noCalls, () => {
    const end = { code: status.UNAVAILABLE, details: 'shutting_down: bye' };
    if (++opened === 1) return { messages: [state(100, record('a', 9))], end };
    return { messages: [state(revision)] };
  });
  await using client = rollcall({ endpoints: registry.endpoint });
  const service = client.service('a');
  await service.ready();
  const isNew = () => service.freshness.revision === String(revision);
  await until('the new list', isNew, 5000);
  expect(service.instances.map(({ probation }) => probation)).toEqual(left === 1 ? [true] : []);
});

const handles = (): number => process.getActiveResourcesInfo().length;
async function makeAndClose(): Promise<void> {
  await using client = rollcall({ endpoints: env.address });
  const service = client.service('leak');
  await pollUntil(() => service.freshness.live, { what: 'live data', timeoutMs: 5000, everyMs: 1 });
}

test('closed clients leak nothing', async () => {
  await makeAndClose();
  const before = handles();
  for (let made = 0; made < 40; made++) await makeAndClose();
  await untilWatches(0);
  expect(handles()).toBeLessThan(before + 10);
});

test('services of a merged watch that is rejected later get new watches', async () => {
  let merges = 0;
  await using registry = await ScriptedRegistry.start(noCalls, ({ request }) => {
    const { services } = request['selector'] as { services: readonly string[] };
    const messages = [state(1 + merges, ...services.map((name) => record(name, 1)))];
    if (services.length === 1 || ++merges > 1) return { messages };
    return { messages, end: { code: status.UNAUTHENTICATED, details: 'unauthenticated: revoked' } };
  });
  await using client = rollcall({ endpoints: registry.endpoint });
  const service = client.service('a');
  await service.ready();
  client.service('b');
  const isWatchedAgain = (): boolean =>
    service.freshness.live && service.freshness.revision === '2';
  await until('a new watch', isWatchedAgain, 20_000);
  expect(service.instances).toHaveLength(1);
});
