// Graceful shutdown of the gRPC listener with active clients.
import { type ServiceError, status } from '@grpc/grpc-js';
import { describe, expect, test } from 'vitest';
import { rpc } from '../../../support/grpc-client.ts';
import { pollUntil } from '../../../support/poll.ts';
import { deregistration } from '../../../support/registration.ts';
import { type ServerFixture, failureOf, instance, startFixture } from './server-fixture.ts';

/** Longer than the test's timeout, so a stop that waits for its grace period fails the test. */
const ENDLESS = { graceMs: 3_600_000 };

interface Collected {
  readonly messages: unknown[];
  error: ServiceError | undefined;
}

function collect(stream: Pick<NodeJS.EventEmitter, 'on'>): Collected {
  const collected: Collected = { messages: [], error: undefined };
  stream.on('data', (message: unknown) => collected.messages.push(message));
  stream.on('error', (error: ServiceError) => {
    collected.error = error;
  });
  return collected;
}

function openStreams(fixture: ServerFixture) {
  const client = fixture.registry();
  const watch = client.watch();
  watch.write({});
  const silent = client.watch();
  const beats = client.heartbeatStream();
  beats.write({ beats: [] });
  const health = fixture.client('grpc.health.v1.Health');
  const healthWatch = (health['watch'] as (request: object) => NodeJS.EventEmitter).call(health, {
    service: '',
  });
  return {
    watch: collect(watch),
    silent: collect(silent),
    beats: collect(beats),
    health: collect(healthWatch),
  };
}

describe('a stopping listener', () => {
  test('reports NOT_SERVING, ends each stream with shutting_down, and stops at once', async () => {
    await using fixture = await startFixture();
    const streams = openStreams(fixture);
    await pollUntil(
      () =>
        streams.watch.messages.length > 0 &&
        streams.beats.messages.length > 0 &&
        streams.health.messages.length > 0,
      { what: 'the streams to be open' },
    );
    await fixture.listener.stop(ENDLESS);
    await pollUntil(() => Object.values(streams).every(({ error }) => error !== undefined), {
      what: 'every stream to end',
    });
    for (const { error } of Object.values(streams)) {
      const failure = failureOf(error as ServiceError);
      expect(failure).toMatchObject({ code: status.UNAVAILABLE, reason: 'shutting_down' });
      expect(failure.message).toMatch(/^shutting_down: /);
    }
    expect(streams.health.messages).toEqual([{ status: 'SERVING' }, { status: 'NOT_SERVING' }]);
    expect(streams.watch.messages.at(-1)).toMatchObject({
      resume_token: expect.stringMatching(/./),
    });
    await expect(
      rpc(fixture.registry(), 'register', { instance: instance() }),
    ).rejects.toMatchObject({ code: status.UNAVAILABLE });
  });

  test('lets a call in flight finish', async () => {
    await using fixture = await startFixture();
    const client = fixture.registry();
    await rpc(client, 'register', { instance: instance() });
    const waiting = rpc(client, 'getInstance', {
      instance_id: 'p1',
      read: { consistency: 'STALE', min_revision: '2' },
    });
    const other = fixture.registry();
    await rpc(other, 'listServices', {});
    const stopped = fixture.listener.stop(ENDLESS);
    await fixture.node.writes.execute(deregistration('p1'), { requestId: '', actor: '', from: '' });
    await expect(waiting).rejects.toMatchObject({ code: status.NOT_FOUND });
    await stopped;
  });

  test('aborts calls that outlast the grace period', async () => {
    await using fixture = await startFixture();
    const client = fixture.registry();
    const waiting = rpc(client, 'getInstance', {
      instance_id: 'p1',
      read: { consistency: 'STALE', min_revision: '9' },
    });
    const rejected = expect(waiting).rejects.toMatchObject({ code: expect.any(Number) });
    await rpc(client, 'listServices', {});
    const started = performance.now();
    await fixture.listener.stop({ graceMs: 300 });
    expect(performance.now() - started).toBeGreaterThan(250);
    expect(fixture.logged).toContainEqual(
      expect.objectContaining({ event: 'calls_cut_off', graceMs: 300 }),
    );
    await rejected;
  });

  test('rejects an address that it cannot bind', async () => {
    await using fixture = await startFixture();
    await using other = await startFixture();
    const port = Number(fixture.address.split(':')[1]);
    await expect(other.listener.listen({ host: '127.0.0.1', port })).rejects.toThrow();
  });
});
