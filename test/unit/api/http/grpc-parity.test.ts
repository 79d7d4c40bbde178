// Parity of the two APIs: each HTTP response is the JSON form of the gRPC response.
import { describe, expect, test } from 'vitest';
import { toApiJson } from '../../../../src/programs/cli/output/json-output.ts';
import { rpc } from '../../../support/grpc-client.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { instance, newestLevel } from '../grpc/server-fixture.ts';
import { readEvents } from './event-reader.ts';
import { startHttpFixture } from './http-fixture.ts';

const http = disposeAfterAll(await startHttpFixture());
await newestLevel(http.env.node);
const registry = http.env.registry();

const RICH = instance({
  metadata: { version: '1.10', __proto__x: 'a"b', ключ: '\u202e<b>' },
  tags: ['a', 'b'],
  ports: { admin: 9000 },
  zone: 'eu-1a',
  ttl_ms: 86_400_000,
  checks: [
    { http: { path: '/healthz', headers: { accept: 'a' } } },
    { name: 'port', tcp: {}, interval_ms: 5000 },
    { grpc: { service: 'x.Y', tls: true } },
  ],
  deregister_after_ms: 60_000,
});

/** The age of two reads always differs, so it is not compared. */
const get = async (path: string): Promise<object> => {
  const { json } = await http.fetch(`${path}?consistency=stale`);
  return { ...(json as object), age_ms: 0 };
};
const asJson = (message: unknown): object => ({ ...(toApiJson(message) as object), age_ms: 0 });

/** Repeats a failed comparison if the node appended an entry of its own between the reads. */
async function onOneState(compare: () => Promise<void>): Promise<void> {
  const { appliedIndex } = http.env.node.status();
  try {
    await compare();
  } catch (error) {
    if (http.env.node.status().lastIndex === appliedIndex) throw error;
    await onOneState(compare);
  }
}

describe('HTTP and gRPC return the same response', () => {
  test('to registrations, including one that replaces an instance', async () => {
    const byHttp = await http.send('POST', '/v1/register', RICH);
    const byGrpc = await rpc(registry, 'Register', { instance: RICH });
    expect(byHttp.status).toBe(200);
    expect(byHttp.json).toEqual(toApiJson(byGrpc));

    const moved = { ...RICH, port: 8081 };
    const replacing = await http.send('POST', '/v1/register', moved);
    expect(replacing.json).toMatchObject({ replaced: { instance_id: 'p1', port: 8080 } });
    const back = await rpc(registry, 'Register', { instance: RICH });
    expect(Object.keys(replacing.json)).toEqual(Object.keys(back as object));
  });

  test('to a batch', async () => {
    const instances = [instance({ instance_id: 'b1' }), instance({ instance_id: 'b2' })];
    const byHttp = await http.send('POST', '/v1/register/batch', { instances });
    const byGrpc = await rpc(registry, 'RegisterBatch', { instances });
    expect(byHttp.json).toEqual(toApiJson(byGrpc));
  });

  test('to a heartbeat', async () => {
    const byHttp = await http.send('PUT', '/v1/heartbeat/p1');
    const beats = [{ instance_id: 'p1' }];
    expect(byHttp.json).toEqual(toApiJson(await rpc(registry, 'Heartbeat', { beats })));
  });

  test('to reads', () =>
    onOneState(async () => {
      const stale = { consistency: 'STALE' } as const;
      expect(await get('/v1/instances/p1')).toEqual(
        asJson(await rpc(registry, 'GetInstance', { instance_id: 'p1', read: stale })),
      );
      expect(await get('/v1/services/payment/instances')).toEqual(
        asJson(
          await rpc(registry, 'ListInstances', {
            selector: { services: ['payment'] },
            read: stale,
          }),
        ),
      );
      expect(await get('/v1/services')).toEqual(
        asJson(await rpc(registry, 'ListServices', { read: stale })),
      );
    }));

  test('to a cluster status request', () =>
    onOneState(async () => {
      const byHttp = await http.fetch('/v1/cluster');
      const byGrpc = await rpc(http.env.cluster(), 'Status', {});
      expect({ ...(byHttp.json as object), age_ms: 0 }).toEqual(asJson(byGrpc));
    }));

  test('to a status change and a deregistration', async () => {
    const byHttp = await http.send('PUT', '/v1/instances/p1/status', { status: 'Draining' });
    const status = { instance_id: 'p1', status: 'DRAINING' } as const;
    expect(byHttp.json).toEqual(toApiJson(await rpc(registry, 'SetStatus', status)));

    const { json } = await http.send('DELETE', '/v1/instances/p1');
    const again = await rpc(registry, 'Deregister', { instance_id: 'p1' });
    expect(json).toEqual({ ...(toApiJson(again) as object), existed: true });
  });

  test('to a watch', async () => {
    await http.send('POST', '/v1/register', RICH);
    await using events = await readEvents(`${http.url}/v1/services/payment/watch`);
    const watch = registry.Watch();
    const messages = watch[Symbol.asyncIterator]();
    watch.on('error', () => undefined);
    watch.write({ selector: { services: ['payment'] } });
    for (const reason of ['', 'bye']) {
      const { value } = await messages.next();
      const expected = { ...asJson(value), age_ms: expect.any(Number) };
      expect((await events.next())?.data).toEqual(expected);
      if (reason === '') await http.send('DELETE', '/v1/instances/p1?reason=bye');
      else expect(value).toMatchObject({ changes: [{ kind: 'REMOVE', reason }] });
    }
    watch.cancel();
  });
});
