// The audit log over gRPC and HTTP: filters, pagination, and its use by Explain for removed
// instances.
import { beforeAll, describe, expect, test } from 'vitest';
import { toApiJson } from '../../../src/programs/cli/output/json-output.ts';
import type { HistoryRequest } from '../../../src/shared/schema/gen/rollcall/v1/HistoryRequest.ts';
import type { HistoryResponse__Output } from '../../../src/shared/schema/gen/rollcall/v1/HistoryResponse.ts';
import { rpc } from '../../support/grpc-client.ts';
import { disposeAfterAll } from '../../support/hooks.ts';
import { instance, newestLevel } from './grpc/server-fixture.ts';
import { startHttpFixture } from './http/http-fixture.ts';

const startedMs = Date.now();
const http = disposeAfterAll(await startHttpFixture());
const registry = http.env.registry();
const register = (fields: Record<string, unknown>) =>
  rpc(registry, 'Register', { instance: instance(fields) });
beforeAll(async () => {
  const { node } = http.env;
  await newestLevel(node);
  for (let weight = 1; weight <= 5; weight++) {
    await register({ instance_id: 'p1', weight });
    await register({ instance_id: 'o1', service_name: 'orders', weight });
  }
  await register({ instance_id: 'b1', namespace: 'blue' });
  await http.send('DELETE', '/v1/instances/o1?reason=scaled+in');
});

const history = (request: HistoryRequest): Promise<HistoryResponse__Output> =>
  rpc(registry, 'History', request);
const revisions = async (request: HistoryRequest): Promise<readonly number[]> =>
  (await history(request)).entries.map(({ revision }) => Number(revision));

const summary = async (request: object): Promise<string> =>
  (await rpc(registry, 'Explain', request)).summary;

test('gRPC and HTTP return the state at a past revision', async () => {
  const read = { at_revision: 3 };
  const selector = { services: ['payment'] };
  const listed = await rpc(registry, 'ListInstances', { selector, read });
  expect(listed).toMatchObject({ revision: '3', instances: [{ instance_id: 'p1', weight: 2 }] });
  const { json } = await http.fetch('/v1/services/payment/instances?at_revision=3');
  expect(json).toMatchObject({ revision: '3', instances: [{ instance_id: 'p1', weight: 2 }] });
  expect((await http.fetch('/v1/instances/o1?at_revision=3')).json).toMatchObject({
    instance: { instance_id: 'o1', weight: 1 },
  });
  expect((await http.fetch('/v1/instances/o1?at_revision=1')).status).toBe(404);
  const { status, text } = await http.fetch('/v1/services?at_revision=4711');
  expect([status, text]).toEqual([
    expect.any(Number),
    expect.stringContaining('is a future revision'),
  ]);
  expect((await http.fetch('/v1/history?at_revision=1')).status).toBe(400);
});

describe('the history', () => {
  test('is the same over gRPC and HTTP, with actor, address, change and reason', async () => {
    const byGrpc = await history({ service_name: 'orders', page_size: 2 });
    expect(byGrpc.entries).toMatchObject([
      {
        revision: '12',
        actor: '',
        from: '127.0.0.1',
        reason: 'scaled in',
        change: { kind: 'REMOVE', instance: { instance_id: 'o1', weight: 5, port: 8080 } },
        what: 'removed, was healthy at 10.0.0.1:8080',
      },
      {
        revision: '10',
        change: { kind: 'PUT', instance: { instance_id: 'o1', weight: 5, revision: '10' } },
        what: 'weight 5, was 4',
      },
    ]);
    const byHttp = await http.fetch('/v1/history?service=orders&page_size=2');
    expect(byHttp.json).toEqual(toApiJson(byGrpc));
    // The plus sign of a time zone offset decodes to a space in a URL.
    const since = await http.fetch(
      '/v1/history?service=orders&since=2024-12-01T14:05+01:00&page_size=2',
    );
    expect(since.json).toEqual(byHttp.json);
    for (const time of ['Tue%20Dec%201%2014:05:06%202024', '01/Dec/2024:14:05:06%20+0100']) {
      const copied = await http.fetch(`/v1/history?service=orders&since=${time}&page_size=2`);
      expect(copied.json).toEqual(byHttp.json);
    }
    const all = await http.fetch('/v1/history?service=orders&since_ms=0&page_size=2');
    expect(all.json, 'the default of gRPC').toEqual(byHttp.json);
    const aliased = await http.fetch('/v1/history?service_name=orders&PageSize=2&since_ms=1h');
    expect(aliased.json).toEqual(byHttp.json);
  });

  test('filters by namespace, service, id and time', async () => {
    expect(await revisions({})).toEqual([12, 10, 9, 8, 7, 6, 5, 4, 3, 2, 1]);
    expect(await revisions({ namespace: '*' })).toHaveLength(12);
    expect(await revisions({ namespace: '*', instance_id: 'b1' })).toEqual([11]);
    expect(await revisions({ instance_id: 'p1' })).toEqual([9, 7, 5, 3, 1]);
    expect(await revisions({ instance_id: 'p1', service_name: 'orders' })).toEqual([]);
    expect(await revisions({ since_ms: Date.now() + 60_000 })).toEqual([]);
    expect(await revisions({ since_ms: -1, instance_id: 'b1' })).toEqual([]);
    const { oldest_ms: oldest } = await history({ since_ms: Date.now() + 60_000 });
    expect(Number(oldest)).toBeGreaterThanOrEqual(startedMs);
    expect(Number(oldest)).toBeLessThanOrEqual(Date.now());
  });

  test('paginates, and rejects the page token of another query', async () => {
    const seen: number[] = [];
    let page: HistoryResponse__Output | undefined;
    while (page?.next_page_token !== '') {
      page = await history({ page_size: 3, page_token: page?.next_page_token ?? '' });
      seen.push(...page.entries.map(({ revision }) => Number(revision)));
    }
    expect(seen).toEqual(await revisions({}));
    const { next_page_token: page_token } = await history({ page_size: 3 });
    await expect(history({ instance_id: 'p1', page_token })).rejects.toThrow('for another list');
    const listed = await rpc(registry, 'ListServices', { namespace: '*', page_size: 1 });
    const foreign = (listed as { readonly next_page_token: string }).next_page_token;
    await expect(history({ page_token: foreign })).rejects.toThrow('page_token');
  });

  test.for([
    ['/v1/history?since=soon', '"soon" is not a valid time: use 10m'],
    ['/v1/history?service=Orders', 'service_name: has a capital letter'],
    ['/v1/history?page_size=1001', 'page_size: is 1001, limit 1000'],
    ['/v1/history?instance=p1', 'no such field'],
  ])('%s is rejected: %s', async ([path, expected]) => {
    const { status, text } = await http.fetch(path ?? '');
    expect(status).toBe(400);
    expect(JSON.parse(text).error.message).toContain(expected);
  });
});

describe('Explain', () => {
  const when = /\d+ (?:s|min) ago \(\d\d:\d\d:\d\d UTC\)/;

  test('reports who removed an instance, even if its service is now empty', async () => {
    const removal = 'o1 was deregistered by a client at 127.0.0.1 WHEN: "scaled in"';
    expect((await summary({ instance_id: 'o1' })).replace(when, 'WHEN')).toBe(`${removal}.`);
    expect((await summary({ service_name: 'orders' })).replace(when, 'WHEN')).toBe(
      `0 instances registered as orders in namespace default: ${removal}`,
    );
  });

  test('reports who put an instance into maintenance', async () => {
    const on = { instance_id: 'p1', maintenance: 'ON', reason: 'disk swap' } as const;
    await rpc(registry, 'SetStatus', { ...on, force: true });
    await rpc(registry, 'SetStatus', { instance_id: 'p1', status: 'STARTING' });
    expect((await summary({ instance_id: 'p1' })).replaceAll(new RegExp(when, 'g'), 'WHEN')).toBe(
      'p1 gets no traffic: it is in maintenance, set by a client at 127.0.0.1 WHEN: "disk swap". To end maintenance, run rollcall maintenance off p1. Also, it is starting, set by a client at 127.0.0.1 WHEN. It gets traffic once it reports healthy, or after rollcall set-status p1 healthy.',
    );
  });
});
