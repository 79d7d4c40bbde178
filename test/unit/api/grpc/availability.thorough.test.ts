// Errors and remaining functionality without a quorum, with three real nodes on an in-memory
// network.
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { status } from '@grpc/grpc-js';
import { beforeAll, describe, expect, test } from 'vitest';
import { rpc } from '../../../support/grpc-client.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import type { HealthCheckResponse } from './health-messages.ts';
import type { WatchResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/WatchResponse.ts';
import { pollUntil, until } from '../../../support/poll.ts';
import { call, failure, instance, newestLevel, startFixture } from './server-fixture.ts';

const fixture = disposeAfterAll(await startFixture({ members: 3 }));
const client = fixture.registry();
beforeAll(async () => {
  await rpc(client, 'register', { instance: instance() });
  await newestLevel(fixture.node);
  await rpc(client, 'setStatus', { instance_id: 'p1', status: 'DRAINING' });
  fixture.network.partition('n1 | n2 n3');
  await until('n1 to miss its leader', () => fixture.node.status().leaderId === '');
});

const health = async (service: string) => {
  const checker = fixture.client('grpc.health.v1.Health');
  const response = await call<HealthCheckResponse>((done) =>
    (checker['check'] as (request: object, done: unknown) => unknown).call(
      checker,
      { service },
      done,
    ),
  );
  return response.status;
};

const waiting = (): number => fixture.node.metrics().waiting.heartbeats;

describe('without a quorum', () => {
  const calls = {
    Register: (deadline: number) =>
      call((done) =>
        client.register({ instance: instance({ instance_id: 'lost' }) }, { deadline }, done),
      ),
    Deregister: (deadline: number) =>
      call((done) => client.deregister({ instance_id: 'p1' }, { deadline }, done)),
    Heartbeat: (deadline: number) =>
      call((done) => client.heartbeat({ beats: [{ instance_id: 'p1' }] }, { deadline }, done)),
    GetInstance: (deadline: number) =>
      call((done) => client.getInstance({ instance_id: 'p1' }, { deadline }, done)),
    ListInstances: (deadline: number) =>
      call((done) => client.listInstances({}, { deadline }, done)),
    ListServices: (deadline: number) => call((done) => client.listServices({}, { deadline }, done)),
    Explain: (deadline: number) =>
      call((done) => client.explain({ instance_id: 'p1' }, { deadline }, done)),
    History: (deadline: number) => call((done) => client.history({}, { deadline }, done)),
  };

  test('every write and linearizable read fails with no_quorum within 2 s', async () => {
    const started = performance.now();
    const deadline = Date.now() + 60_000;
    const errors = await Promise.all(Object.values(calls).map((start) => failure(start(deadline))));
    expect(performance.now() - started).toBeLessThan(2600);
    for (const { code, reason, message } of errors) {
      expect({ code, reason }).toEqual({ code: status.UNAVAILABLE, reason: 'no_quorum' });
      expect(message).toMatch(/^no_quorum: /);
    }
  });

  test('a call with a shorter deadline fails in time, with a reason', async () => {
    for (const name of ['Register', 'ListInstances'] as const) {
      let error: Awaited<ReturnType<typeof failure>> | undefined;
      // The node responds 100 ms before the deadline, unless the host pauses this process.
      await until('a call without a pause', async () => {
        const delays = monitorEventLoopDelay();
        delays.enable();
        error = await failure(calls[name](Date.now() + 500));
        delays.disable();
        return error.code !== status.DEADLINE_EXCEEDED || delays.max / 1e6 < 50;
      });
      expect(error).toMatchObject({ code: status.UNAVAILABLE, reason: 'no_quorum' });
    }
  });

  test('stale reads and watches keep working and report their age', async () => {
    const read = { consistency: 'STALE' } as const;
    const response = await rpc(client, 'listInstances', { read });
    expect(response.instances).toHaveLength(1);
    expect(response.age_ms).toBeGreaterThan(0);
    const watch = client.watch();
    const messages: WatchResponse__Output[] = [];
    watch.on('data', (message: WatchResponse__Output) => messages.push(message));
    watch.on('error', () => {});
    watch.write({ read });
    await until('the state', () => messages.length > 0, 3000);
    expect(messages[0]?.changes).toHaveLength(1);
    watch.cancel();
  });

  test('Explain works from local state and history', async () => {
    const read = { consistency: 'STALE' } as const;
    for (const request of [{ instance_id: 'p1' }, { service_name: 'payment' }]) {
      const response = await rpc(client, 'explain', { ...request, read });
      expect(response.reasons).toMatchObject([{ instance_id: 'p1', status: 'DRAINING' }]);
    }
    expect(await rpc(client, 'history', { read, page_size: 1 })).toMatchObject({
      entries: [{ what: 'reported draining, now draining' }],
    });
  });

  test('a stream keeps many small heartbeats in flight, because concurrent ones share a round', async () => {
    const stream = client.heartbeatStream();
    stream.on('error', () => undefined);
    for (let at = 0; at < 200; at++) stream.write({ beats: [{ instance_id: 'p1' }] });
    // Both the message and its beat are counted.
    await pollUntil(() => waiting() === 400, {
      what: 'all of them to wait for a quorum',
      timeoutMs: 1500,
      explain: () => `${waiting()}`,
    });
    stream.cancel();
  });

  test('health "" is SERVING, the Registry is not', async () => {
    expect(await health('')).toBe('SERVING');
    expect(await health('rollcall.v1.Registry')).toBe('NOT_SERVING');
  });
});
