// Root-level pages: the OpenAPI document, the web console and the health probes.
import { expect, test } from 'vitest';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { pollUntil, until } from '../../../support/poll.ts';
import { startHttpFixture } from './http-fixture.ts';

const http = disposeAfterAll(await startHttpFixture());

interface Parameter {
  readonly name: string;
  readonly in: string;
}
interface Operation {
  readonly operationId?: string;
  readonly parameters: readonly Parameter[];
  readonly requestBody?: object;
}
interface Document {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: { readonly schemas: Readonly<Record<string, object>> };
}

test('/openapi.json lists every path with its inputs and has no dangling references', async () => {
  const { json, text } = await http.fetch('/openapi.json');
  const { paths, components } = json as Document;
  const operations = Object.entries(paths).flatMap(([path, methods]) =>
    Object.keys(methods).map((method) => `${method} ${path}`),
  );
  expect(operations.toSorted()).toEqual([
    'delete /agents/{agent}/maintenance',
    'delete /definitions/{name}',
    'delete /empty-services/{service_name}',
    'delete /instances/{instance_id}',
    'delete /last-resorts/{name}',
    'delete /tokens/{name}',
    'get /agents/maintenance',
    'get /callers',
    'get /cluster',
    'get /cluster/hour',
    'get /definitions',
    'get /definitions/{name}',
    'get /empty-services',
    'get /explain/{instance_id}',
    'get /history',
    'get /instances/{instance_id}',
    'get /prometheus/sd',
    'get /protection',
    'get /services',
    'get /services/{service_name}/explain',
    'get /services/{service_name}/instances',
    'get /services/{service_name}/watch',
    'get /tokens',
    'get /tokens/history',
    'post /protection/preview',
    'post /register',
    'post /register/batch',
    'post /tokens',
    'post /tokens/{name}/rotate',
    'put /definitions/{name}',
    'put /heartbeat/{instance_id}',
    'put /instances/{instance_id}/checks/{check}',
    'put /instances/{instance_id}/status',
    'put /protection',
    'put /tokens/{name}',
  ]);
  const ids = Object.values(paths).flatMap((methods) =>
    Object.values(methods).map(({ operationId }) => operationId),
  );
  expect(ids).toEqual([...new Set(ids)].map(() => expect.stringMatching(/^[a-z][A-Za-z]+$/)));
  const references = [...text.matchAll(/"#\/components\/schemas\/(\w+)"/g)].map(([, name]) => name);
  expect(references.length).toBeGreaterThan(20);
  expect(Object.keys(components.schemas)).toEqual(expect.arrayContaining(references));
  const register = paths['/register']?.['post'];
  expect(register?.parameters.map((one) => `${one.in} ${one.name}`)).toEqual([
    'query namespace',
    'query if_absent',
    'query if_generation',
    'header Idempotency-Key',
  ]);
  expect(register?.requestBody).toMatchObject({
    content: {
      'application/json': {
        schema: {
          required: ['instance_id', 'service_name', 'host', 'port'],
          properties: { port: { type: 'integer', minimum: 0, maximum: 65_535 } },
        },
      },
    },
  });
});

test('/ returns an API index as text, or as JSON on request', async () => {
  const { headers, text } = await http.fetch('/');
  expect(headers.get('content-type')).toBe('text/plain; charset=utf-8');
  for (const [, path = ''] of text.matchAll(/^ +(\/[a-z0-9/.]+) /gm)) {
    expect((await http.fetch(path)).status, path).toBe(200);
  }
  const { json } = await http.fetch('/', { headers: { accept: 'application/json' } });
  expect(json).toEqual({
    cluster_id: expect.any(String),
    node_id: 'n1',
    version: '9.9.9',
    dns_zone: '',
    paths: '/openapi.json',
  });
});

test('members share their HTTP addresses and allow each other as origins', async () => {
  await using three = await startHttpFixture({ members: 3 });
  const headers = { origin: 'http://n3.example:7402' };
  await pollUntil(async () => (await three.fetch('/v1/services', { headers })).status === 200, {
    what: 'n1 to learn the HTTP address of n3',
  });
  const { json } = await three.fetch('/v1/cluster');
  const names = ['n1', 'n2', 'n3'];
  expect(json).toMatchObject({
    members: names.map((name) => ({ node_id: name, http_address: `${name}.example:7402` })),
  });
  // The console fails over to this node when the node that served it stops.
  await three.env.network.at('memory:n3')?.stop();
  await until('n1 to lose n3', () => three.env.logged.some(isBroken));
  expect((await three.fetch('/v1/services', { headers })).status).toBe(200);
});

const isBroken = ({ event, peer }: Record<string, unknown>): boolean =>
  event === 'peer_broken' && peer === 'n3';
