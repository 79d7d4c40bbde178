// Reads that wait behind long ones are dropped when their clients give up, in every API.
import { once } from 'node:events';
import { get } from 'node:http';
import { json } from 'node:stream/consumers';
import { status } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import { systemClock } from '../../../src/programs/server/system-clock.ts';
import { Slicer, type Steps } from '../../../src/shared/scheduling/time-slicing.ts';
import { rpc } from '../../support/grpc-client.ts';
import { pollUntil } from '../../support/poll.ts';
import { bodyOf } from '../../support/spawned-program.ts';
import { startConsulFixture } from '../integrations/consul/api/consul-fixture.ts';
import { failure, instance, newestLevel, startFixture } from './grpc/server-fixture.ts';
import { startHttpFixture } from './http/http-fixture.ts';

const TIMEOUT_MS = 600_000;

class ObservedSlicer extends Slicer {
  readonly queries: Promise<unknown>[] = [];

  override runQuery<T>(
    steps: Steps<T>,
    abortReason: () => Error | undefined,
    kind?: 'read' | 'watch',
  ): Promise<T> {
    const result = super.runQuery(steps, abortReason, kind);
    this.queries.push(result);
    return result;
  }
}

const until = (what: string, condition: () => boolean): Promise<void> =>
  pollUntil(condition, { what, timeoutMs: 60_000 });

/** A node with the services `large` and `small`, where long queries wait until `isBusy` is false. */
async function startBusyNode() {
  const state = { skippedMs: 0, isBusy: true };
  const clock = { ...systemClock, now: () => systemClock.now() + state.skippedMs };
  const slicer = new ObservedSlicer({ now: () => 0, defer: setImmediate });
  const env = await startFixture({ clock, slicer });
  onTestFinished(async () => {
    state.isBusy = false;
    await env[Symbol.asyncDispose]();
  });
  await newestLevel(env.node);
  const client = env.registry();
  const instances = Array.from({ length: 900 }, (_, at) =>
    instance({
      service_name: at === 0 ? 'small' : 'large',
      instance_id: `i${at}`,
      ttl_ms: 3_600_000,
    }),
  );
  await rpc(client, 'RegisterBatch', { instances }, TIMEOUT_MS);
  function* scan(): Steps<void> {
    while (state.isBusy) yield 1024;
  }
  for (let count = 0; count < 4; count++) void slicer.runQuery(scan(), () => undefined);
  const { queries } = slicer;
  queries.length = 0;
  return {
    env,
    client,
    state,
    queries,
    queued: () => until('a query', () => queries.length > 0),
    list: (service: string) =>
      rpc(client, 'ListInstances', { selector: { services: [service] } }, TIMEOUT_MS),
  };
}

test('a short gRPC list overtakes a long one, which is rejected before its deadline', async () => {
  const { state, queued, list } = await startBusyNode();
  const rejected = failure(list('large'));
  await queued();
  expect((await list('small')).instances).toHaveLength(1);
  state.skippedMs = TIMEOUT_MS - 50;
  expect(await rejected).toMatchObject({ code: status.RESOURCE_EXHAUSTED, retryAfterMs: 500 });
  state.isBusy = false;
  expect((await list('large')).instances).toHaveLength(899);
});

test.each([
  ['/v1/services/large/instances', startHttpFixture],
  ['/v1/prometheus/sd', startHttpFixture],
  ['/v1/health/service/large', startConsulFixture],
])('GET %s is dropped when its client disconnects', async (path, startListener) => {
  const { env, state, queries, queued } = await startBusyNode();
  await using http = await startListener({ env });
  const request = new AbortController();
  void http.fetch(path, { signal: request.signal }).catch(() => undefined);
  await queued();
  request.abort();
  await expect(queries[0]).rejects.toMatchObject({ code: 'resourceExhausted' });
  state.isBusy = false;
  expect((await http.fetch(path)).text).toContain('i899');
});

test('a shared Consul query continues for the client that stays', async () => {
  const { env, state, queries, queued } = await startBusyNode();
  await using consul = await startConsulFixture({ env });
  const path = '/v1/health/service/large';
  const leaving = get(consul.url + path, { agent: false }).on('error', () => undefined);
  await queued();
  const staying = get(consul.url + path, { agent: false });
  await once(staying, 'finish');
  // A new connection is served after the events of the earlier ones.
  const roundTrip = () => bodyOf(consul.port, '/v1/health/service/small');
  await roundTrip();
  leaving.destroy();
  await roundTrip();
  state.isBusy = false;
  const [response] = await once(staying, 'response');
  expect(await json(response)).toHaveLength(899);
  await expect(queries[0]).resolves.toBeDefined();
});

test('a woken Consul query is dropped when its client disconnects', async () => {
  const { env, client, queries } = await startBusyNode();
  await using consul = await startConsulFixture({ env });
  const url = `${consul.url}/v1/health/service/large?index=${env.node.registry.revision + 1}`;
  const blocked = get(url, { agent: false }).on('error', () => undefined);
  await once(blocked, 'finish');
  await bodyOf(consul.port, '/v1/health/service/small');
  expect(queries).toHaveLength(1);
  await rpc(client, 'Deregister', { instance_id: 'i1' }, TIMEOUT_MS);
  await until('the woken query', () => queries.length > 1);
  blocked.destroy();
  await expect(queries[1]).rejects.toMatchObject({ code: 'resourceExhausted' });
});
