// Large responses are sliced; large requests are authenticated and size-checked before parsing.
import { once } from 'node:events';
import { request } from 'node:http';
import { describe, expect, test } from 'vitest';
import { revision } from '../../../../src/shared/lib/ids.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { itemOf } from '../../core/registry/fixtures.ts';
import { adminContext } from '../contexts.ts';
import { newestLevel } from '../grpc/server-fixture.ts';
import { bootstrap } from '../../../../src/api/handlers/grants.ts';
import { callerWith } from '../../../support/caller-with.ts';
import { startHttpFixture } from './http-fixture.ts';

const plain = { service_name: 'web', instance_id: 'w', host: '10.0.0.1', port: 80 };
const numbered = (count: number) =>
  Array.from({ length: count }, (_, index) => ({ ...plain, instance_id: `w${index}` }));
const pairs = (count: number) =>
  Object.fromEntries(Array.from({ length: count }, (_, index) => [`k${index}`, 'v']));

const http = disposeAfterAll(await startHttpFixture());

test('Prometheus service discovery reads one revision without blocking writes', async () => {
  await using large = await startHttpFixture({ limits: { pageSize: 250 } });
  const { node } = large.env;
  const count = 5000;
  for (let from = 0; from < count; from += 1000) {
    const items = Array.from({ length: 1000 }, (_, at) => itemOf({ instanceId: `i${from + at}` }));
    await node.writes.execute(
      { kind: 'registerBatch', items },
      { requestId: '', actor: '', from: '' },
    );
  }
  const warnings: Error[] = [];
  const onWarning = (warning: Error): void => void warnings.push(warning);
  process.on('warning', onWarning);
  const response = await fetch(`${large.url}/v1/prometheus/sd`);
  // The last target in the order of the response.
  const removal = { namespace: 'default', instanceId: 'i999', generation: revision(0), reason: '' };
  await node.writes.execute(
    { kind: 'deregister', ...removal },
    { requestId: '', actor: '', from: '' },
  );
  const targets = (await response.json()) as readonly { labels: Record<string, string> }[];
  process.off('warning', onWarning);
  expect(new Set(targets.map(({ labels }) => labels['__meta_rollcall_instance_id'])).size).toBe(
    count,
  );
  expect(warnings).toEqual([]);
});

describe('a batch of more than 64 KiB', () => {
  const instances = numbered(999).map((one) => ({ ...one, metadata: { note: '],"\\{' } }));
  const list = JSON.stringify(instances);

  test.for([
    ['a list', list],
    ['a pretty-printed mapping', JSON.stringify({ revision: 7, instances, age_ms: 0 }, null, 1)],
  ])('is registered from %s', async ([, body]) => {
    expect((await http.send('POST', '/v1/register/batch', body)).status).toBe(200);
    expect((await http.fetch('/v1/instances/w998')).json).toMatchObject({
      instance: { metadata: { note: '],"\\{' } },
    });
  });

  test.for([
    ['truncated', list.slice(0, -1), /^body: is not valid JSON: /],
    ['with a trailing comma', `${list.slice(0, -1)},]`, /^body: is not valid JSON: /],
    ['with trailing text', `${list}x`, new RegExp(`position ${list.length}$`)],
    ['with a bad element', `${list.slice(0, -1)},x]`, new RegExp(`position ${list.length}$`)],
    ['with two lists', `{"instances":${list},"instances":[]}`, /^instances: is given twice/],
    ['with a condition', `{"instances":${list},"if_absent":true}`, /^if_absent: /],
    ['too long', JSON.stringify(numbered(1001)), /^instances: 1001 instances, limit 1000$/],
  ] as const)('is rejected when %s', async ([, body, message]) => {
    const { status, json } = await http.send('POST', '/v1/register/batch', body);
    expect([status, json]).toMatchObject([
      400,
      { error: { message: expect.stringMatching(message) } },
    ]);
  });
});

test.for([
  [
    'a form of 140 KB',
    'tags=a&'.repeat(20_000),
    'body: is form data with 140000 characters, limit',
  ],
  [
    'a form of many fields',
    'tags=a&'.repeat(9000),
    'body: is form data with 9000 fields, limit 1000',
  ],
  ['60,000 pairs', [{ ...plain, metadata: pairs(60_000) }], 'instances[0]: has '],
  ['5,000 checks', [{ ...plain, checks: Array(5000).fill('tcp') }], '5000 checks, limit 32'],
  ['5,000 other keys', { instances: [plain], ...pairs(5000) }, 'body: has 5001 keys, limit 64'],
  ['a long duration', [{ ...plain, ttl_ms: `${'1'.repeat(60_000)}!` }], 'instances[0].ttl_ms: '],
] as const)('%s is rejected by its size', async ([, body, message]) => {
  const { status, text } = await http.send('POST', '/v1/register/batch', body);
  expect([status, text]).toEqual([400, expect.stringContaining(message)]);
});

test('a client without a token gets 401 before its body is read or its query parsed', async () => {
  await using secured = await startHttpFixture();
  const { node } = secured.env;
  await newestLevel(node);
  const context = adminContext({ node });
  await bootstrap(context, { proof: '', requestId: '', secret: '' }, callerWith(''));
  for (const headers of [
    { 'content-length': 140_000 },
    { 'content-length': 140_000, expect: '100-continue' },
    { 'transfer-encoding': 'chunked' },
  ]) {
    // The body is never sent.
    const post = request(`${secured.url}/v1/register/batch`, { method: 'POST', headers });
    post.on('continue', () => expect.unreachable('the body was requested')).flushHeaders();
    const [response] = await once(post, 'response');
    expect(response).toMatchObject({ statusCode: 401, headers: { connection: 'close' } });
    post.on('error', () => undefined).destroy();
  }
  expect((await secured.fetch('/v1/history?since=never')).status).toBe(401);
  expect((await secured.fetch('/v1/cluster?')).status).toBe(200);
});
