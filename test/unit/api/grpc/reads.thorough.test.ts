// GetInstance, ListInstances and ListServices over gRPC: ordering, consistent pagination and
// freshness.
import { Metadata, status } from '@grpc/grpc-js';
import { describe, expect, test } from 'vitest';
import type { GetInstanceResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/GetInstanceResponse.ts';
import type { ListInstancesResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/ListInstancesResponse.ts';
import type { ListServicesResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/ListServicesResponse.ts';
import { revision as revisionOf } from '../../../../src/shared/lib/ids.ts';
import { systemClock } from '../../../../src/programs/server/system-clock.ts';
import { rpc } from '../../../support/grpc-client.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { call, failure, instance, newestLevel, startFixture } from './server-fixture.ts';

// The listener's timers never fire: on a busy host, its deadline timer could beat the node's
// response.
const clock = { ...systemClock, after: () => () => undefined };
const fixture = disposeAfterAll(await startFixture({ limits: { ringChanges: 150 }, clock }));
const client = fixture.registry();

type Fields = Record<string, unknown>;
const registerAll = (instances: readonly Fields[]) =>
  rpc(client, 'registerBatch', { instances: [...instances] });
const list = (request: Fields) => rpc(client, 'listInstances', request);
const services = (request: Fields) => rpc(client, 'listServices', request);
/** Sends the deadline as a header, so that the client has no timer to race the response. */
function get(request: Fields, timeoutMs = 20_000): Promise<GetInstanceResponse__Output> {
  const metadata = new Metadata();
  metadata.set('grpc-timeout', `${timeoutMs}m`);
  return call((done) => client.getInstance(request, metadata, done));
}
const idsOf = (reply: ListInstancesResponse__Output) =>
  reply.instances.map(({ instance_id }) => instance_id);

/** Reads all pages; `between` runs after each page but the last. */
async function allPages(
  request: Fields,
  between: () => Promise<unknown> = () => Promise.resolve(),
) {
  const pages: ListInstancesResponse__Output[] = [];
  for (let token = ''; ;) {
    const page = await list({ ...request, page_token: token });
    pages.push(page);
    token = page.next_page_token;
    if (token === '') return pages;
    await between();
  }
}

describe('GetInstance', () => {
  test('returns NOT_FOUND for an unknown instance', async () => {
    const error = await failure(get({ instance_id: 'nobody' }));
    expect(error).toMatchObject({ code: status.NOT_FOUND, reason: 'not_found' });
  });

  test('returns the exact last heartbeat if linearizable, and that of the last change if stale', async () => {
    await registerAll([instance({ namespace: 'get', instance_id: 'g1' })]);
    const request = { namespace: 'get', instance_id: 'g1' };
    const registered = await get(request);
    const before = Date.now();
    await rpc(client, 'heartbeat', { beats: [request] });
    const exact = await get(request);
    const stale = await get({ ...request, read: { consistency: 'STALE' } });
    expect(Number(exact.instance?.last_heartbeat_ms)).toBeGreaterThanOrEqual(before - 1);
    expect(stale.instance?.last_heartbeat_ms).toBe(stale.instance?.registered_at_ms);
    expect(exact.revision).toBe(registered.revision);
    expect(exact.age_ms).toBe(0);
    expect({ ...exact.instance, last_heartbeat_ms: '' }).toEqual({
      ...stale.instance,
      last_heartbeat_ms: '',
    });
  });

  test('waits for min_revision until the deadline, then fails with UNAVAILABLE behind (G11)', async () => {
    const { revision } = await registerAll([instance({ namespace: 'get', instance_id: 'g2' })]);
    const request = { namespace: 'get', instance_id: 'g2' };
    const read = { consistency: 'STALE', min_revision: revision };
    expect((await get({ ...request, read })).revision).toBe(revision);
    const ahead = { consistency: 'STALE', min_revision: String(Number(revision) + 1000) };
    const started = performance.now();
    const error = await failure(get({ ...request, read: ahead }, 600));
    expect(error).toMatchObject({ code: status.UNAVAILABLE, reason: 'behind' });
    expect(error.message).toMatch(/^behind: /);
    expect(performance.now() - started).toBeGreaterThan(300);
  });

  test('rejects an unknown consistency level', async () => {
    const error = await failure(get({ instance_id: 'a', read: { consistency: 7 } }));
    expect(error.message).toBe('read.consistency: 7 is not a Consistency');
  });
});

describe('ListInstances', () => {
  test('is sorted by service, then instance id, bytewise', async () => {
    const namespace = 'sorted';
    await registerAll(
      [
        ['web', 'b'],
        ['api', 'z'],
        ['web', 'B'],
        ['web', 'a:1'],
        ['web', 'a.1'],
        ['web', 'a'],
      ].map(([service, id]) => instance({ namespace, service_name: service, instance_id: id })),
    );
    const reply = await list({ selector: { namespace } });
    expect(idsOf(reply)).toEqual(['z', 'B', 'a', 'a.1', 'a:1', 'b']);
    expect(reply).toMatchObject({ next_page_token: '', age_ms: 0, all_unhealthy: false });
    expect(idsOf(await list({ selector: { namespace, services: ['web', 'api', 'web'] } }))).toEqual(
      idsOf(reply),
    );
  });

  test('of an unknown service is OK and empty', async () => {
    const reply = await list({ selector: { services: ['nowhere'] } });
    expect(reply).toMatchObject({ instances: [], next_page_token: '', all_unhealthy: false });
  });

  test('ANDs every part of a selector', async () => {
    const namespace = 'select';
    await registerAll([
      instance({ namespace, instance_id: 's1', tags: ['x', 'y'], metadata: { a: '1', b: '2' } }),
      instance({ namespace, instance_id: 's2', tags: ['x'], metadata: { a: '1' }, zone: 'z1' }),
      instance({ namespace, instance_id: 's3', tags: ['y'], status: 'STARTING', version: 'v2' }),
    ]);
    const ids = async (selector: Fields) =>
      idsOf(await list({ selector: { namespace, ...selector } }));
    expect(await ids({ tags: ['x'] })).toEqual(['s1', 's2']);
    expect(await ids({ tags: ['y', 'x'] })).toEqual(['s1']);
    expect(await ids({ metadata: { a: '1' }, zone: 'z1' })).toEqual(['s2']);
    expect(await ids({ metadata: { a: '1', b: '1' } })).toEqual([]);
    expect(await ids({ version: 'v2' })).toEqual(['s3']);
    expect(await ids({ healthy_only: true })).toEqual(['s1', 's2']);
    expect(await ids({ statuses: ['STARTING'] })).toEqual(['s3']);
    expect(await ids({ statuses: ['STARTING', 'HEALTHY'] })).toEqual(['s1', 's2', 's3']);
    expect(await ids({ region: 'nowhere' })).toEqual([]);
  });

  test('shows each change at once, because it invalidates the cached list (G2)', async () => {
    const namespace = 'fresh';
    const selector = { namespace, services: ['web'] };
    for (let at = 0; at < 5; at += 1) {
      const id = `f${at}`;
      const { revision } = await registerAll([
        instance({ namespace, service_name: 'web', instance_id: id }),
      ]);
      for (const wide of [selector, { namespace }]) {
        const reply = await list({ selector: wide });
        expect(idsOf(reply)).toContain(id);
        expect(reply.revision).toBe(revision);
      }
    }
    // An id that moves to another service leaves this one.
    const [first] = (await list({ selector })).instances;
    await rpc(client, 'register', {
      instance: instance({ namespace, service_name: 'api', instance_id: 'f0' }),
      if_generation: first?.generation ?? 0,
    });
    expect(idsOf(await list({ selector }))).toEqual(['f1', 'f2', 'f3', 'f4']);
    // An unrelated change advances the revision but leaves the list unchanged.
    const { revision } = await registerAll([instance({ namespace: 'elsewhere' })]);
    expect((await list({ selector })).revision).toBe(revision);
  });

  test('sets all_unhealthy and returns no instances if no match is healthy', async () => {
    const namespace = 'sick';
    await registerAll([
      instance({ namespace, instance_id: 'u1' }),
      instance({ namespace, instance_id: 'u2' }),
    ]);
    const selector = { namespace, healthy_only: true };
    expect(await list({ selector })).toMatchObject({ all_unhealthy: false });
    for (const id of ['u1', 'u2']) {
      await rpc(client, 'setStatus', {
        namespace,
        instance_id: id,
        maintenance: 'ON',
        force: true,
      });
    }
    expect(await list({ selector })).toMatchObject({ instances: [], all_unhealthy: true });
  });

  test.for([
    [{ page_size: 1001 }, 'page_size: is 1001, limit 1000'],
    [{ page_token: 'garbled' }, 'page_token: is malformed'],
    [{ selector: { namespace: 'A' } }, 'selector.namespace: has a capital letter; a DNS label'],
    [
      { selector: { services: ['a', 'B'] } },
      'selector.services[1]: has a capital letter; a DNS label',
    ],
    [{ selector: { services: labels(65) } }, 'selector.services: 65 services, limit 64'],
    [{ selector: { tags: labels(65) } }, 'selector.tags: 65 tags, limit 64'],
    [{ selector: { tags: [''] } }, 'selector.tags[0]: is empty'],
    [{ selector: { metadata: { '': 'v' } } }, 'selector.metadata: has an empty key'],
    [
      { selector: { metadata: Object.fromEntries(labels(65).map((key) => [key, 'v'])) } },
      'selector.metadata: 65 pairs, limit 64',
    ],
    [{ selector: { zone: 'z'.repeat(129) } }, 'selector.zone: 129 bytes, limit 128'],
    [{ selector: { region: 'z'.repeat(129) } }, 'selector.region: 129 bytes, limit 128'],
    [{ selector: { version: 'z'.repeat(129) } }, 'selector.version: 129 bytes, limit 128'],
    [{ selector: { statuses: [0] } }, 'selector.statuses[0]: 0 is not a Status'],
    [{ selector: { statuses: ['HEALTHY', 9] } }, 'selector.statuses[1]: 9 is not a Status'],
  ])('rejects %j', async ([request, message]) => {
    const error = await failure(list(request as Fields));
    expect(error.code).toBe(status.INVALID_ARGUMENT);
    expect(error.message.startsWith(message as string)).toBe(true);
  });

  test('accepts a selector of 64 services, 64 tags and 64 pairs', async () => {
    const selector = {
      services: labels(64),
      tags: labels(64),
      metadata: Object.fromEntries(labels(64).map((key) => [key, 'v'])),
    };
    expect((await list({ selector, page_size: 1000 })).instances).toEqual([]);
  });
});

function labels(count: number): string[] {
  return Array.from({ length: count }, (_, at) => `l${at}`);
}

describe('a paginated list', () => {
  const namespace = 'pages';
  const many = (count: number) =>
    Array.from({ length: count }, (_, at) =>
      instance({ namespace, instance_id: `i${String(at).padStart(3, '0')}` }),
    );

  test('stays at one revision despite concurrent changes', async () => {
    const { revision } = await registerAll(many(25));
    let step = 0;
    const pages = await allPages({ selector: { namespace }, page_size: 10 }, async () => {
      step += 1;
      await registerAll([instance({ namespace, instance_id: `i00${step}-new` })]);
      await rpc(client, 'deregister', { namespace, instance_id: `i02${step}` });
    });
    expect(pages.map((page) => page.instances.length)).toEqual([10, 10, 5]);
    expect(new Set(pages.map((page) => page.revision))).toEqual(new Set([revision]));
    expect(pages.flatMap(idsOf)).toEqual(many(25).map((fields) => fields['instance_id']));
    expect(pages.at(-1)?.age_ms).toBe(4_294_967_295);
  });

  test('continues after its revision has been evicted from memory', async () => {
    await newestLevel(fixture.node);
    await registerAll(many(25));
    const full = await list({ selector: { namespace } });
    const first = await list({ selector: { namespace }, page_size: 10 });
    for (const weight of [3, 4, 5]) {
      await registerAll(many(100).map((fields) => ({ ...fields, weight })));
    }
    expect(fixture.node.watches.changesAbove(revisionOf(Number(first.revision)))).toBeUndefined();
    const next = { selector: { namespace }, page_size: 1000, page_token: first.next_page_token };
    const { instances, revision: actual } = await list(next);
    expect(actual).toBe(first.revision);
    expect([...first.instances, ...instances]).toEqual(full.instances);
  });

  test('rejects a page token used with another selector', async () => {
    await registerAll(many(2));
    const first = await list({ selector: { namespace }, page_size: 1 });
    const error = await failure(
      list({ selector: { namespace, healthy_only: true }, page_token: first.next_page_token }),
    );
    expect(error.message).toBe('page_token: was made for another list');
  });

  test('ends a page before the message exceeds 3 MiB', async () => {
    const metadata = Object.fromEntries(labels(30).map((key) => [key, 'v'.repeat(500)]));
    for (let part = 0; part < 5; part += 1) {
      await registerAll(
        Array.from({ length: 60 }, (_, at) =>
          instance({ namespace: 'big', instance_id: `x${part}-${at}`, metadata }),
        ),
      );
    }
    const pages = await allPages({ selector: { namespace: 'big' } });
    expect(pages.length).toBe(2);
    expect(pages.flatMap(idsOf)).toHaveLength(300);
    expect(pages[0]?.instances.length).toBeGreaterThan(190);
  });
});

describe('ListServices', () => {
  test('returns counts, merged tags and the last change, sorted by name', async () => {
    const namespace = 'sums';
    await registerAll([
      instance({ namespace, service_name: 'web', instance_id: 'w1', tags: ['b', 'a'] }),
      instance({ namespace, service_name: 'web', instance_id: 'w2', tags: ['c', 'a'] }),
    ]);
    const { revision } = await registerAll([
      instance({ namespace, service_name: 'api', instance_id: 'a1', status: 'STARTING' }),
    ]);
    const web = { namespace, service_name: 'web', healthy: 2, total: 2, tags: ['a', 'b', 'c'] };
    const reply = await services({ namespace });
    expect(reply.services).toMatchObject([
      { namespace, service_name: 'api', healthy: 0, total: 1, tags: [], revision },
      { ...web, revision: String(Number(revision) - 1) },
    ]);
    expect(reply).toMatchObject({ revision, age_ms: 0, next_page_token: '' });
    await rpc(client, 'deregister', { namespace, instance_id: 'a1' });
    expect((await services({ namespace })).services).toMatchObject([web]);
  });

  test('paginates over all namespaces at one revision', async () => {
    for (const namespace of ['wa', 'wb']) {
      await registerAll(
        ['one', 'two'].map((service) =>
          instance({ namespace, service_name: service, instance_id: service }),
        ),
      );
    }
    const names: string[] = [];
    const revisions = new Set<string>();
    for (let token = ''; ;) {
      const page = await services({ namespace: '*', page_size: 1, page_token: token });
      names.push(...page.services.map((found) => `${found.namespace}/${found.service_name}`));
      revisions.add(page.revision);
      token = page.next_page_token;
      if (token === '') break;
      await registerAll([instance({ namespace: 'w0', instance_id: `late-${names.length}` })]);
    }
    expect(names).toEqual([...names].toSorted());
    expect(names).toEqual(expect.arrayContaining(['wa/one', 'wa/two', 'wb/one', 'wb/two']));
    expect(names).not.toContain('w0/payment');
    expect(revisions.size).toBe(1);
  });

  test('stays within the message limit however many tags a service has (G17)', async () => {
    await using small = await startFixture({ limits: { messageOutBytes: 64 * 1024 } });
    const registry = small.registry({ 'grpc.max_receive_message_length': 64 * 1024 });
    const tags = Array.from({ length: 20 * 64 }, (_, at) => `tag-${1000 + at}-${'é'.repeat(40)}`);
    const instances = Array.from({ length: 20 }, (_, at) =>
      instance({
        instance_id: `i${at}`,
        service_name: 'tagged',
        tags: tags.slice(at * 64, (at + 1) * 64),
      }),
    );
    await rpc(registry, 'registerBatch', { instances });
    await rpc(registry, 'register', { instance: instance({ service_name: 'zz' }) });
    const replies: ListServicesResponse__Output[] = [];
    for (let token = ''; ;) {
      const reply = await rpc(registry, 'listServices', { page_token: token });
      replies.push(reply);
      token = reply.next_page_token;
      if (token === '') break;
    }
    const [tagged, other] = replies.flatMap((reply) => reply.services);
    expect([tagged?.total, other?.service_name]).toEqual([20, 'zz']);
    expect(tagged?.tags.length).toBeGreaterThan(300);
    expect(tagged?.tags).toEqual(tags.slice(0, tagged?.tags.length));
  });

  test('of a namespace without services is empty', async () => {
    expect((await services({ namespace: 'void' })).services).toEqual([]);
  });
});
