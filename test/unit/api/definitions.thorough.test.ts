// Service definitions through the APIs: validation, pagination, copies in reads, writes, drains and
// watches, and what explain, history, the metrics and Prometheus discovery show.
import { status } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { Definition } from '../../../src/shared/schema/gen/rollcall/v1/Definition.ts';
import type { HistoryResponse__Output } from '../../../src/shared/schema/gen/rollcall/v1/HistoryResponse.ts';
import type { Selector } from '../../../src/shared/schema/gen/rollcall/v1/Selector.ts';
import type { WatchResponse__Output } from '../../../src/shared/schema/gen/rollcall/v1/WatchResponse.ts';
import { closing } from '../../support/disposable.ts';
import { definitionsClient, rpc } from '../../support/grpc-client.ts';
import { disposeAfterAll } from '../../support/hooks.ts';
import { pollUntil } from '../../support/poll.ts';
import { failure, instance, newestLevel, startFixture } from './grpc/server-fixture.ts';
import { startHttpFixture } from './http/http-fixture.ts';

const http = disposeAfterAll(
  await startHttpFixture({ limits: { drainMinMs: 100, maxDefinitionMembers: 4000 } }),
);
const registry = http.env.registry();
const client = definitionsClient(http.env.address);
afterAll(() => client.close());
beforeAll(() => newestLevel(http.env.node));

const put = (definition: Definition) => rpc(client, 'PutDefinition', { definition });
const register = (namespace: string, fields: Record<string, unknown> = {}) =>
  rpc(registry, 'Register', { instance: instance({ namespace, ...fields }) });
const FROM_PAYMENT = { name: 'web', selector: { services: ['payment'] } };

const received = (what: string, isDone: () => boolean) =>
  pollUntil(isDone, { what, timeoutMs: 20_000 });

const targets = async (query: string) =>
  JSON.parse((await http.fetch(`/v1/prometheus/sd?${query}`)).text) as unknown[];

const drain = async (namespace: string) =>
  (
    await rpc(registry, 'Deregister', {
      namespace,
      instance_id: 'p1',
      drain: { timeout_ms: 100 },
    })
  ).watchers_pending;

/** Opens a watch that has acknowledged its initial state. */
async function watch(selector: Selector, through = registry) {
  const stream = through.watch();
  const messages: WatchResponse__Output[] = [];
  stream
    .on('error', () => undefined)
    .on('data', (message: WatchResponse__Output) => {
      if (message.reset || message.changes.length > 0) messages.push(message);
    });
  stream.write({ selector, acknowledges: true });
  await received('the state', () => messages.at(-1)?.more === false);
  stream.write({ acknowledge: messages.splice(0).at(-1)?.revision ?? '0' });
  return { stream, messages, [Symbol.dispose]: () => stream.cancel() };
}

const v2 = { selector: { version: 'v2' } };

test.for<[Definition, string]>([
  [{ name: 'Web' }, 'definition.name: has'],
  [{ selector: {} }, 'definition.selector: is empty'],
  [{ selector: { version: 'v1', healthy_only: true } }, 'definition.selector.healthy_only:'],
  [{ selector: { version: 'v1', statuses: ['HEALTHY'] } }, 'definition.selector.statuses:'],
  [{ selector: { version: 'v1', namespace: '*' } }, 'definition.selector.namespace:'],
  [{ selector: { services: ['a_b'] } }, 'definition.selector.services[0]:'],
  [{ ports: [{ target_port: 1 }] }, 'definition.ports[0].port: is 0'],
  [{ ports: [{ port: 1 }, { port: 2 }] }, 'definition.ports[1].name: is empty'],
  [{ ports: [{ port: 1 }, { name: 'b', port: 1 }] }, 'definition.ports[1].port: appears twice'],
  [{ ports: [{ port: 1, target_port: 1, target_name: 'a' }] }, 'ports[0].target_name: conflicts'],
  [{ split: [{ percent: 10 }] }, 'definition.split[0].selector: is missing'],
  [{ split: [{ selector: { services: ['a'] } }] }, 'definition.split[0].selector.services:'],
  [{ split: [60, 41].map((percent) => ({ ...v2, percent })) }, '101 percent in total, limit 100'],
  [{ split: Array.from({ length: 9 }, () => v2) }, 'limit 8'],
  [{ failover: ['web'] }, 'definition.failover[0]: is the service itself'],
  [{ failover: ['a', 'a'] }, 'definition.failover[1]: appears twice'],
  [{ min_healthy: 1001 }, 'definition.min_healthy: is 1001, limit 1000'],
])('%j is rejected with "%s"', async ([fields, message]) => {
  const rejection = await failure(put({ name: 'web', ...fields }));
  expect(rejection).toMatchObject({
    code: status.INVALID_ARGUMENT,
    message: expect.stringContaining(message),
  });
  expect((await rpc(client, 'ListDefinitions', {})).definitions).toEqual([]);
});

test('a dry run and a retry return the result of the put, and what is read can be put', async () => {
  const namespace = 'retry';
  await register(namespace);
  const request = { definition: { namespace, ...FROM_PAYMENT }, request_id: 'r', if_absent: true };
  expect(await rpc(client, 'PutDefinition', { ...request, dry_run: true })).toMatchObject({
    healthy: 1,
    total: 1,
  });
  expect((await failure(rpc(client, 'GetDefinition', { namespace, name: 'web' }))).code).toBe(
    status.NOT_FOUND,
  );
  const first = await rpc(client, 'PutDefinition', request);
  await register(namespace, { instance_id: 'p2' });
  expect(await rpc(client, 'PutDefinition', request)).toEqual(first);
  const { definition } = await rpc(client, 'GetDefinition', { namespace, name: 'web' });
  expect(await put({ ...definition })).toMatchObject({ definition, total: 2 });
  expect((await failure(put({ ...definition, version: 7 }))).message).toContain(
    'version: does not match: the current version is 1',
  );
});

test('a delete with an outdated version is rejected', async () => {
  const target = { namespace: 'deleting', name: 'web' };
  await put(target);
  const remove = (version: number) => rpc(client, 'DeleteDefinition', { ...target, version });
  expect((await failure(remove(2))).code).toBe(status.FAILED_PRECONDITION);
  expect((await remove(1)).definition).toMatchObject({ ...target, version: '1' });
});

test('History has each change of a definition once, in order with the entries', async () => {
  const namespace = 'audited';
  await register(namespace, { version: 'v2' });
  await put({ namespace, name: 'payment', failover: ['west'] });
  await put({ namespace, name: 'payment', failover: ['west'] });
  const rules = { split: [{ ...v2, percent: 0 }], ports: [{ port: 80 }] };
  const definition = { namespace, name: 'payment', ...rules };
  await rpc(client, 'PutDefinition', { definition, force: true });
  await rpc(client, 'DeleteDefinition', { namespace, name: 'payment', force: true });
  for (const page_size of [1, 2, 100]) {
    const rows: string[] = [];
    let page_token = '';
    do {
      const page = await rpc(registry, 'History', { namespace, page_size, page_token });
      const texts = page.entries.map(({ what }) => what.split(' ', 2).join(' '));
      for (const { newer_entries, what } of page.definition_changes.toReversed())
        texts.splice(newer_entries, 0, what);
      rows.push(...texts);
      page_token = page.next_page_token;
    } while (page_token !== '');
    expect(rows).toEqual([
      'now healthy,',
      'definition 2 removed',
      'now at',
      'definition 2: split 0% to version v2; ports 80',
      'definition 1: failover to west (min_healthy 1)',
      'registered at',
    ]);
  }
  for (const filter of [{ service_name: 'other' }, { instance_id: 'p1' }]) {
    expect((await rpc(registry, 'History', { namespace, ...filter })).definition_changes).toEqual(
      [],
    );
  }
});

test('History fills its pages up to the message limit with both kinds of change', async () => {
  const messageOutBytes = 128 * 1024;
  await using env = await startFixture({ limits: { messageOutBytes } });
  await newestLevel(env.node);
  using definitions = closing(definitionsClient(env.address));
  const reader = env.registry();
  const registerFive = (prefix: string) =>
    rpc(reader, 'RegisterBatch', {
      instances: [1, 2, 3, 4, 5].map((n) => instance({ instance_id: `${prefix}${n}` })),
    });
  await registerFive('old');
  // Each description has about 900 bytes, so these changes exceed one message.
  const selector = { metadata: { a: '語'.repeat(150), b: '語'.repeat(150) } };
  const names = Array.from({ length: 150 }, (_, n) => `s${n}`);
  await Promise.all(
    names.map((name) => rpc(definitions, 'PutDefinition', { definition: { name, selector } })),
  );
  await registerFive('new');
  const pages: HistoryResponse__Output[] = [];
  do {
    pages.push(await rpc(reader, 'History', { page_token: pages.at(-1)?.next_page_token ?? '' }));
  } while (pages.at(-1)?.next_page_token !== '');
  expect(pages.map(({ entries }) => entries.length)).toEqual([5, 5]);
  for (const { definition_changes: changes } of pages) {
    expect(Buffer.byteLength(JSON.stringify(changes))).toBeLessThan(messageOutBytes);
  }
  const changed = pages.flatMap((page) => page.definition_changes.map((one) => one.service_name));
  expect(changed.toSorted()).toEqual(names.toSorted());
});

test('ListDefinitions pages through the namespaces', async () => {
  for (const namespace of ['page-b', 'page', 'page-a'])
    for (const name of ['y', 'x']) await put({ namespace, name });
  const names: string[] = [];
  let page_token = '';
  do {
    const page = await rpc(client, 'ListDefinitions', { namespace: '*', page_size: 1, page_token });
    names.push(...page.definitions.map(({ namespace, name }) => `${namespace}/${name}`));
    page_token = page.next_page_token;
  } while (page_token !== '');
  expect(names.filter((name) => name.startsWith('page')).join()).toBe(
    'page/x,page/y,page-a/x,page-a/y,page-b/x,page-b/y',
  );
});

describe('a copy', () => {
  const namespace = 'copies';
  const target = { namespace, instance_id: 'p1@web' };
  beforeAll(async () => {
    await register(namespace, { weight: 5 });
    await register(namespace, { instance_id: 'p2', version: 'v2' });
    await put({ namespace, ...FROM_PAYMENT, split: [{ ...v2, percent: 0 }], failover: ['west'] });
  });

  test('can be read but not written, and has no lease', async () => {
    const { instance: copy } = await rpc(registry, 'GetInstance', target);
    expect(copy).toMatchObject({ copy_of: 'p1', weight: 60_000, registered_weight: 5, ttl_ms: 0 });
    for (const write of [
      () => rpc(registry, 'Register', { instance: copy }),
      () => rpc(registry, 'Deregister', target),
      () => rpc(registry, 'SetStatus', { ...target, status: 'DRAINING' }),
    ]) {
      expect((await failure(write())).message).toMatch(
        /instance_id: .* write to its original, p1$/,
      );
    }
    const { node } = http.env;
    expect(node.metrics().leases).toBe(node.registry.instanceCount);
  });

  test('is explained with its definition', async () => {
    const summary = async (request: object) =>
      (await rpc(registry, 'Explain', { namespace, ...request })).summary;
    expect(await summary(target)).toBe(
      'p1@web gets traffic: its original is healthy. It is a copy of p1, which the definition of web selects. The split of web sets its weight to 60000 (registered: 5).',
    );
    expect(await summary({ instance_id: 'p2@web' })).toContain(
      'the split of web gives its subset 0%',
    );
    expect(await summary({ service_name: 'web' })).toMatch(
      /^0 registered and 2 copies: 1 at 0% of the split\. .* It sends 0% to version v2 .* It fails over to west when/,
    );
    const { entries } = await rpc(registry, 'History', target);
    expect(entries).toMatchObject([
      { reason: 'definition', what: expect.stringContaining('copied by the definition of web') },
    ]);
  });

  test('is a Prometheus target only if its service is named', async () => {
    expect(JSON.stringify(await targets(`namespace=${namespace}`))).not.toContain('@web');
    expect(await targets(`namespace=${namespace}&service=web`)).toHaveLength(2);
  });
});

test('a reweighted instance that is read and registered again keeps its own weight', async () => {
  const namespace = 'weights';
  const { generation } = await register(namespace, { weight: 5 });
  const definition = { namespace, name: 'payment', split: [{ ...v2, percent: 10 }] };
  await rpc(client, 'PutDefinition', { definition, force: true });
  const read = await rpc(registry, 'GetInstance', { namespace, instance_id: 'p1' });
  expect(read.instance?.weight).toBe(54_000);
  expect(await rpc(registry, 'Register', { instance: read.instance })).toMatchObject({
    generation,
  });
});

test('the metrics do not count the removal of a copy', async () => {
  const namespace = 'counted';
  await register(namespace);
  await put({ namespace, ...FROM_PAYMENT });
  const { deregistered } = http.env.node.metrics().removals;
  await rpc(registry, 'Deregister', { namespace, instance_id: 'p1' });
  expect(http.env.node.metrics().removals.deregistered).toBe(deregistered + 1);
});

test('explain and the metrics show an active failover', async () => {
  const namespace = 'failing';
  await register(namespace);
  await put({ namespace, name: 'web', failover: ['payment'] });
  expect((await rpc(registry, 'Explain', { namespace, service_name: 'web' })).summary).toContain(
    'Failover to payment is active.',
  );
  expect((await http.fetch('/metrics')).text).toMatch(
    /^rollcall_failover_active\{namespace="failing",service="web".*\} 1$/m,
  );
});

describe('a drain waits for a watcher of a copy', () => {
  test.for(['exists', 'was-removed'])('that %s', async (namespace) => {
    await register(namespace);
    await put({ namespace, ...FROM_PAYMENT });
    using watcher = await watch({ namespace, services: ['web'] });
    if (namespace === 'was-removed')
      await rpc(client, 'DeleteDefinition', { namespace, name: 'web', force: true });
    expect(await drain(namespace)).toBe(1);
    await received('the removal', () => watcher.messages.length > 0);
    const revision = watcher.messages.at(-1)?.revision ?? '0';
    watcher.stream.write({ partial: { revision, in_use: ['p1@web'] } });
    expect(await drain(namespace)).toBe(1);
    watcher.stream.write({ acknowledge: revision });
    await pollUntil(async () => (await drain(namespace)) === 0, {
      what: 'the drain',
      timeoutMs: 10_000,
    });
  });
});

test('a drain waits for a copy in use whose removal the node no longer knows', async () => {
  const namespace = 'forgotten';
  await register(namespace);
  using watcher = await watch({ namespace, services: ['web'] });
  watcher.stream.write({ partial: { revision: '0', in_use: ['p1@web'] } });
  await pollUntil(async () => (await drain(namespace)) === 1, {
    what: 'the drain to wait',
    timeoutMs: 5000,
  });
});

test('a drain waits for a watcher that lags behind the deletion of a definition', async () => {
  await using env = await startFixture({ limits: { drainMinMs: 100, ringChanges: 150 } });
  await newestLevel(env.node);
  const small = env.registry();
  using definitions = definitionsClient(env.address);
  await rpc(small, 'Register', { instance: instance({}) });
  await rpc(definitions, 'PutDefinition', { definition: FROM_PAYMENT });
  using _ = await watch({ services: ['web'] }, small);
  await rpc(definitions, 'DeleteDefinition', { name: 'web', force: true });
  // Evicts the removal of the copy from the ring buffer.
  for (const batch of ['a', 'b', 'c']) {
    const instances = Array.from({ length: 100 }, (_unused, at) =>
      instance({ service_name: 'other', instance_id: `${batch}${at}` }),
    );
    await rpc(small, 'RegisterBatch', { instances });
  }
  const response = await rpc(small, 'Deregister', {
    instance_id: 'p1',
    drain: { timeout_ms: 100 },
  });
  expect(response).toMatchObject({ existed: true, watchers_pending: 1 });
});

test('a revision that is too large for one message arrives as a reset', async () => {
  const namespace = 'large';
  await register(namespace);
  await Promise.all(
    Array.from({ length: 250 }, (_, at) => put({ namespace, ...FROM_PAYMENT, name: `s${at}` })),
  );
  using all = await watch({ namespace });
  using one = await watch({ namespace, services: ['s0'] });
  await register(namespace, {
    tags: Array.from({ length: 14 }, (_, at) => String(at).padEnd(1000, 'x')),
  });
  for (const { messages } of [all, one])
    await received('the change', () => messages.at(-1)?.more === false);
  expect(all.messages[0]?.reset).toBe(true);
  expect(all.messages.flatMap(({ changes }) => changes)).toHaveLength(251);
  expect(one.messages).toMatchObject([{ reset: false, changes: { length: 1 } }]);
});

test('a write returns once its follow-up entries are done, and History omits weights', async () => {
  const target = { namespace: 'fleet', name: 'payment' };
  for (const version of ['v1', 'v2']) {
    const instances = Array.from({ length: 900 }, (_, at) =>
      instance({ namespace: 'fleet', instance_id: `${version}-${at}`, version }),
    );
    await rpc(registry, 'RegisterBatch', { instances });
  }
  const split = (percent: number) =>
    put({ ...target, split: [{ selector: { version: 'v2' }, percent }] });
  const { revision } = http.env.node.registry;
  await split(10);
  const { entries } = await rpc(registry, 'History', { namespace: 'fleet', page_size: 5 });
  expect(entries[0]?.revision).toBe(String(revision));
  expect((await split(0)).definition?.status).toMatchObject({
    split_healthy: [0, 900],
    incomplete: false,
  });
  expect(await rpc(client, 'DeleteDefinition', { ...target, force: true })).toMatchObject({
    healthy: 1800,
  });
});
