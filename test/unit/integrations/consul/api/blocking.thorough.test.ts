// Blocking queries: indexes, wake-ups, permissions, limits, shutdown and the loss of a quorum.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { bootstrap } from '../../../../../src/api/handlers/grants.ts';
import { callerWith } from '../../../../support/caller-with.ts';
import { until } from '../../../../support/poll.ts';
import { adminContext } from '../../../api/contexts.ts';
import { newestLevel } from '../../../api/grpc/server-fixture.ts';
import { type HttpFixture, startHttpFixture } from '../../../api/http/http-fixture.ts';
import { startConsulFixture } from './consul-fixture.ts';
import { blocked, idsOf, indexOf, put } from './read-fixture.ts';

let native: HttpFixture;
let api: HttpFixture;
beforeAll(async () => {
  native = await startHttpFixture({ limits: { maxWatches: 20, ringChanges: 10 } });
  api = await startConsulFixture({ env: native.env });
  await newestLevel(api.env.node);
});
afterAll(async () => {
  await api[Symbol.asyncDispose]();
  await native[Symbol.asyncDispose]();
});

const service = (name: string, query = '') => api.fetch(`/v1/health/service/${name}?${query}`);
const add = (serviceName: string, instanceId: string) => put(api, { serviceName, instanceId });

test('the index grows as a service appears, changes and disappears', async () => {
  let index = indexOf(await service('life'));
  const changes = [
    [() => add('life', 'l1'), ['l1']],
    [() => put(api, { serviceName: 'life', instanceId: 'l1', port: 9 }), ['l1']],
    [() => native.send('DELETE', '/v1/instances/l1'), []],
  ] as const;
  for (const [change, ids] of changes) {
    const waiting = service('life', `index=${index}`);
    await blocked(api, 1);
    await add('unrelated', `u${index}`);
    await change();
    const reply = await waiting;
    expect([idsOf(reply), indexOf(reply)]).toEqual([ids, api.env.node.registry.revision + 1]);
    // A client that missed the change is not blocked.
    expect(indexOf(await service('life', `index=${index}`))).toBe(indexOf(reply));
    index = indexOf(reply);
  }
});

test('a query returns its own index after the wait, whatever other services do', async () => {
  await add('quiet', 'q1');
  const index = indexOf(await service('quiet'));
  await add('unrelated', 'u');
  const startMs = performance.now();
  expect(indexOf(await service('quiet', `index=${index}&wait=60ms`))).toBe(index);
  expect(performance.now() - startMs).toBeGreaterThan(55);
});

test('an absent service blocks only while the ring buffer covers the index', async () => {
  const index = indexOf(await service('absent'));
  await add('unrelated', 'u1');
  const abort = new AbortController();
  const waiting = api
    .fetch(`/v1/health/service/absent?index=${index}`, abort)
    .catch(() => 'aborted');
  await blocked(api, 1);
  for (let at = 0; at < 11; at++) await add('unrelated', `ring-${at}`);
  expect((await service('absent', `index=${index}`)).json).toEqual([]);
  abort.abort();
  expect(await waiting).toBe('aborted');
  await blocked(api, 0);
});

test('an index from the future returns without the full wait', async () => {
  const index = indexOf(await service('quiet'));
  expect(indexOf(await service('quiet', 'index=18446744073709551615'))).toBe(index);
});

test('blocked queries count against the watch limit, and one change wakes them all', async () => {
  const path = `/v1/catalog/services?index=${indexOf(await api.fetch('/v1/catalog/services'))}`;
  const waiting = Array.from({ length: 20 }, () => api.fetch(path));
  await blocked(api, 20);
  expect((await api.fetch(path)).status).toBe(429);
  await add('fresh', 'f1');
  for (const { json } of await Promise.all(waiting)) expect(json).toHaveProperty('fresh');
  await blocked(api, 0);
});

test('a blocked query gets a response at shutdown', async () => {
  const second = await startConsulFixture({ env: api.env });
  const waiting = second.fetch(`/v1/health/service/quiet?index=${indexOf(await service('quiet'))}`);
  await blocked(api, 1);
  await second[Symbol.asyncDispose]();
  expect(idsOf(await waiting)).toEqual(['q1']);
});

test('a client sees only its own services, and nothing once its token is revoked', async () => {
  const input = { proof: '', requestId: '', secret: '' };
  const { token: admin } = await bootstrap(adminContext(api.env), input, callerWith(''));
  const asAdmin = { authorization: `Bearer ${admin}` };
  const grant = { name: 'reader', allow: 'read:default/qu*' };
  const token = (await native.send('POST', '/v1/tokens', grant, asAdmin)).json['token'] as string;
  const anonymous = await api.fetch('/v1/catalog/services?token=');
  expect([anonymous.status, anonymous.json]).toEqual([200, {}]);
  expect((await service('quiet')).status).toBe(403);
  expect((await service('fresh', `token=${token}`)).status).toBe(403);
  expect((await service('quiet', 'token=wrong&stale')).text).toBe('ACL not found');
  const headers = { 'x-consul-token': token };
  const listed = await api.fetch('/v1/catalog/services', { headers });
  expect(Object.keys(listed.json)).toEqual(['quiet']);

  const index = `index=${indexOf(listed)}`;
  const waiting = [
    api.fetch(`/v1/catalog/services?${index}`, { headers }),
    service('queued', `${index}&token=${token}`),
  ];
  await blocked(api, 2);
  const hidden = { service_name: 'fresh', instance_id: 'f2', host: '127.0.0.2', port: 1 };
  expect((await native.send('POST', '/v1/register', hidden, asAdmin)).status).toBe(200);
  const revoked = await native.send('DELETE', '/v1/tokens/reader', undefined, asAdmin);
  const watches = ['*', 'queued'].map((name) => ({
    namespace: 'default',
    service: name,
    count: 1,
    names: ['127.0.0.1'],
  }));
  expect(revoked.json).toMatchObject({ impact: { watches, unchecked_nodes: [] } });
  for (const reply of await Promise.all(waiting)) {
    expect([reply.status, reply.text]).toEqual([403, 'ACL not found']);
  }
  expect(JSON.stringify(api.logged)).not.toContain(token);

  const created = await native.send('POST', '/v1/tokens', grant, asAdmin);
  const narrowed = created.json['token'] as string;
  const before = await service('quiet', `token=${narrowed}`);
  const blocking = service('quiet', `index=${indexOf(before)}&token=${narrowed}`);
  await blocked(api, 1);
  await native.send('PUT', '/v1/tokens/reader', { allow: 'read:default/other' }, asAdmin);
  for (const { status, text } of [await blocking, await service('quiet', `token=${narrowed}`)]) {
    expect([status, text]).toEqual([403, expect.stringContaining('to read default/quiet')]);
  }
  expect((await service('fresh', `token=${narrowed}`)).status, 'never visible').toBe(403);
});

test('without a quorum, reads use local state unless they are consistent or ahead of it', async () => {
  await using cluster = await startConsulFixture({ members: 3 });
  await put(cluster, { serviceName: 'web', instanceId: 'w1' });
  const index = indexOf(await cluster.fetch('/v1/health/service/web'));
  cluster.env.network.partition('n1 | n2 n3');
  await until('no leader', async () => (await cluster.fetch('/v1/status/leader')).json === '');
  const [local, ...failed] = await Promise.all([
    cluster.fetch('/v1/health/service/web'),
    cluster.fetch('/v1/health/service/web?consistent'),
    cluster.fetch(`/v1/health/service/web?stale&index=${index + 50}`),
  ]);
  expect([idsOf(local), local.headers.get('x-consul-knownleader')]).toEqual([['w1'], 'false']);
  for (const { status, text } of failed) expect([status, text]).toEqual([500, 'No cluster leader']);
});
