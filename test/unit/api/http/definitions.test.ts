// Service definitions over HTTP.
import { expect, test } from 'vitest';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { newestLevel } from '../grpc/server-fixture.ts';
import { startHttpFixture } from './http-fixture.ts';

const http = disposeAfterAll(await startHttpFixture());
await newestLevel(http.env.node);

test('a definition is put, listed, read, modified with its version and deleted', async () => {
  const path = '/v1/definitions/web?namespace=shop';
  const definition = {
    selector: { metadata: { app: 'web' } },
    ports: [{ port: 80, target_port: 8080 }],
    split: [{ selector: { version: 'v2' }, percent: 10 }],
  };
  expect((await http.send('PUT', `${path}&dry_run=true`, definition)).status).toBe(200);
  expect((await http.fetch(path)).status).toBe(404);
  expect((await http.send('PUT', path, definition)).json).toMatchObject({ definition });
  expect((await http.send('PUT', `${path}&if_absent=true`, definition)).status).toBe(409);
  expect((await http.fetch('/v1/definitions?namespace=*')).json).toMatchObject({
    definitions: [{ ...definition, namespace: 'shop', name: 'web', version: '1' }],
  });
  const edited = (await http.fetch(path)).text.replace('"percent":10', '"percent":20');
  expect((await http.send('PUT', path, edited)).json).toMatchObject({
    definition: { ...definition, split: [{ percent: 20 }], version: '2' },
  });
  expect((await http.send('PUT', path, edited)).status).toBe(409);
  expect((await http.send('DELETE', path)).status).toBe(200);
  expect((await http.fetch(path)).status).toBe(404);
});

test.for([
  [undefined, 'is empty: send a definition'],
  [{ name: 'other', failover: ['a'] }, 'name: differs from the name in the path'],
  [{ namespace: 'other', failover: ['a'] }, 'namespace: conflicts with'],
  [{ selector: { app: 'web' } }, 'selector.app: no such field'],
  [{ ports: [{ port: 80 }, { port: 81 }] }, 'ports[1].name: '],
  [{ kind: 'Service' }, 'is a Kubernetes manifest'],
] as const)('the body %j is rejected', async ([body, message]) => {
  const { status, json } = await http.send('PUT', '/v1/definitions/bad?namespace=shop', body);
  expect(status).toBe(400);
  expect(json).toMatchObject({ error: { message: expect.stringContaining(message) } });
});
