// Lists over HTTP: selectors, pagination and the bare-array format.
import { beforeAll, describe, expect, test } from 'vitest';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { startHttpFixture } from './http-fixture.ts';

const http = disposeAfterAll(await startHttpFixture());
beforeAll(async () => {
  const instances = [
    { instance_id: 'a', zone: 'eu', tags: ['x', 'y'], metadata: { Tier: 'gold' } },
    { instance_id: 'b', zone: 'eu', tags: ['x'], status: 'draining' },
    { instance_id: 'c', zone: 'us', version: '1.10' },
  ].map((one, at) => ({ ...one, service_name: 'payment', host: '10.0.0.1', port: 8080 + at }));
  await http.send('POST', '/register/batch', instances);
});

interface Listed {
  readonly instance_id: string;
}
const idsIn = (json: unknown): string =>
  (json as readonly Listed[]).map(({ instance_id: id }) => id).join('');

describe('query string selectors', () => {
  test.for([
    ['', 'abc'],
    ['?status=healthy', 'ac'],
    ['?status=HEALTHY&status=draining', 'abc'],
    ['?tag=x', 'ab'],
    ['?tag=x&tag=y', 'a'],
    ['?zone=eu&status=healthy', 'a'],
    ['?version=1.10', 'c'],
    ['?metadata.Tier=gold', 'a'],
    ['?metadata.Tier=silver', ''],
    ['?consistency=STALE&min_revision=1', 'abc'],
    ['?namespace=other', ''],
  ])('%s', async ([query, ids]) => {
    for (const path of ['/services/payment/instances', '/registry/services/payment/instances/']) {
      const { status, json } = await http.fetch(`${path}${query}`);
      expect([status, status === 200 ? idsIn(json) : json]).toEqual([200, ids]);
    }
  });

  test.for([
    ['?status=up', 'status', 'status: "up" is not one of starting, healthy, unhealthy, draining'],
    ['?tags=x', 'tags', 'tags: no such field: use tag'],
    ['?min_revision=-1', 'min_revision', 'min_revision: is -1; must not be negative'],
    ['?page_size=1001', 'page_size', 'page_size: is 1001, limit 1000'],
    ['?page_token=x', 'page_token', 'page_token: is malformed'],
    ['?tag=', 'tag', 'tag: is empty'],
  ])('rejects %s', async ([query, field, message]) => {
    const { status, json } = await http.fetch(`/v1/services/payment/instances${query}`);
    expect([status, json]).toMatchObject([400, { error: { field, message } }]);
  });

  test('an invalid service name is rejected', async () => {
    const { json } = await http.fetch('/v1/services/Payment/instances');
    expect(json).toMatchObject({ error: { field: 'service_name' } });
  });
});

test('the bare-array format returns the revision and the next page in headers', async () => {
  const first = await http.fetch('/services/payment/instances?page_size=2&zone=eu&tag=x');
  expect([idsIn(first.json), first.headers.get('link')]).toEqual(['ab', null]);
  const page = await http.fetch('/services/payment/instances?page_size=2');
  expect(idsIn(page.json)).toBe('ab');
  const next = /^<(\/services\/payment\/instances\?.*)>; rel="next"$/.exec(
    page.headers.get('link') ?? '',
  );
  const rest = await http.fetch(next?.[1] ?? '');
  expect([idsIn(rest.json), rest.headers.get('link')]).toEqual(['c', null]);
  expect(rest.headers.get('x-rollcall-revision')).toBe(page.headers.get('x-rollcall-revision'));
});

test('both formats of a list are correct, whichever is requested first', async () => {
  const plain = await http.fetch('/services/payment/instances?zone=us');
  const message = await http.fetch('/v1/services/payment/instances?zone=us');
  expect(message.json).toMatchObject({ instances: plain.json, all_unhealthy: false });
  expect((await http.fetch('/services/payment/instances?zone=us')).text).toBe(plain.text);
});

test('Prometheus gets all instances in one response, regardless of the page size', async () => {
  await using small = await startHttpFixture({ limits: { pageSize: 2 } });
  const one = { service_name: 'payment', host: '::1', port: 1, metadata: { 'a-b': '1' } };
  const many = Array.from({ length: 5 }, (_, at) => ({ ...one, instance_id: `i${at}` }));
  expect((await small.fetch('/v1/prometheus/sd')).json).toEqual([]);
  await small.send('POST', '/register/batch?namespace=prod', many);
  const { headers, json } = await small.fetch('/v1/prometheus/sd');
  expect(headers.get('content-type')).toBe('application/json; charset=utf-8');
  const labels = (json as readonly { labels: Record<string, string> }[]).map(
    (group) => group.labels,
  );
  expect(labels.map((group) => group['__meta_rollcall_instance_id'])).toEqual(
    many.map((instance) => instance.instance_id),
  );
  expect(json).toContainEqual({
    targets: ['[::1]:1'],
    labels: expect.objectContaining({
      __meta_rollcall_namespace: 'prod',
      __meta_rollcall_metadata_a_b: '1',
    }),
  });
  expect((await small.fetch('/v1/prometheus/sd?service=orders')).json).toEqual([]);
});

test('Prometheus gets IPv4 for a mapped address, and the last of the keys of a label', async () => {
  await using own = await startHttpFixture();
  const keys = ['app.name', 'app_name', 'app-name'];
  const instances = [keys, keys.toReversed(), keys.toSorted()].map((order, at) => ({
    service_name: 'payment',
    instance_id: `i${at}`,
    host: '::ffff:127.0.0.9',
    port: 8080,
    metadata: Object.fromEntries(order.map((key) => [key, key])),
  }));
  await own.send('POST', '/register/batch', instances);
  expect((await own.fetch('/v1/prometheus/sd')).json).toMatchObject(
    instances.map(() => ({
      targets: ['127.0.0.9:8080'],
      labels: { __meta_rollcall_metadata_app_name: 'app_name' },
    })),
  );
});

test('a route without parameters names the fix for an unexpected one', async () => {
  const { status, text } = await http.send('GET', '/metrics?x=1');
  expect(status).toBe(400);
  expect(text).toContain('x: no such field; remove it');
});
