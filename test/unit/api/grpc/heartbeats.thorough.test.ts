// Heartbeat and HeartbeatStream over gRPC.
import { status } from '@grpc/grpc-js';
import { describe, expect, test } from 'vitest';
import type { HeartbeatResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/HeartbeatResponse.ts';
import { rpc } from '../../../support/grpc-client.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { pollUntil } from '../../../support/poll.ts';
import { failure, failureOf, instance, startFixture } from './server-fixture.ts';

const fixture = disposeAfterAll(
  await startFixture({ limits: { beats: 5, heartbeatStreamPending: 2 } }),
);
const client = fixture.registry();
const unlimited = disposeAfterAll(await startFixture());

type Fields = Record<string, unknown>;
const register = (overrides: Fields) => rpc(client, 'register', { instance: instance(overrides) });
const heartbeat = (beats: readonly Fields[]) => rpc(client, 'heartbeat', { beats: [...beats] });

describe('Heartbeat', () => {
  test('accepts an empty request', async () => {
    const { revision } = await register({ instance_id: 'h0' });
    expect(await heartbeat([])).toEqual({
      revision,
      failures: [],
      membership_index: expect.stringMatching(/^[1-9]/) as string,
      heartbeat_interval_ms: 10_000,
    });
  });

  test('renews, and returns an interval of a third of the smallest TTL', async () => {
    const short = await register({ instance_id: 'short', ttl_ms: 9000 });
    await register({ instance_id: 'long', ttl_ms: 60_000 });
    const reply = await heartbeat([
      { instance_id: 'long' },
      { instance_id: 'short', generation: short.generation, namespace: 'default' },
    ]);
    expect(reply).toMatchObject({ failures: [], heartbeat_interval_ms: 3000 });
  });

  test('reports failures in request order', async () => {
    const old = await register({ instance_id: 'h1' });
    await register({ instance_id: 'h1', weight: 2 });
    const reply = await heartbeat([
      { instance_id: 'not/possible' },
      { instance_id: 'h1', generation: old.generation },
      { instance_id: 'h1' },
      { instance_id: 'nobody' },
      { instance_id: 'h1', namespace: 'Not-A-Label' },
    ]);
    expect(reply.failures).toEqual([
      { namespace: '', instance_id: 'not/possible', reason: 'UNKNOWN' },
      { namespace: '', instance_id: 'h1', reason: 'FENCED' },
      { namespace: '', instance_id: 'nobody', reason: 'UNKNOWN' },
      { namespace: 'Not-A-Label', instance_id: 'h1', reason: 'UNKNOWN' },
    ]);
    expect(reply.heartbeat_interval_ms).toBe(10_000);
  });

  test('decodes and encodes a large message in steps without changing it', async () => {
    const ids = Array.from({ length: 5000 }, (_, at) => `unknown-instance-${at}`);
    const beats = ids.map((instance_id) => ({ instance_id }));
    const reply = await rpc(unlimited.registry(), 'heartbeat', { beats });
    expect(reply.failures.map(({ instance_id }) => instance_id)).toEqual(ids);
    expect(reply.heartbeat_interval_ms).toBe(10_000);
  });

  test('reports an overlong id as unknown and truncates it', async () => {
    const reply = await heartbeat([{ instance_id: 'x'.repeat(100_000) }, { instance_id: '' }]);
    expect(reply.failures.map(({ reason }) => reason)).toEqual(['UNKNOWN', 'UNKNOWN']);
    expect(reply.failures[0]?.instance_id.length).toBeLessThanOrEqual(128);
  });

  test('truncates at a character boundary, so that strict clients can decode the response', async () => {
    // The limit falls inside an emoji, and half a surrogate pair is not valid UTF-8.
    const id = `${'x'.repeat(41)}${'😀'.repeat(100)}`;
    const reply = await heartbeat([{ instance_id: id }]);
    expect(reply.failures[0]?.instance_id).toBe('x'.repeat(41));
  });

  test('accepts beats up to the limit and rejects one more (G17)', async () => {
    const beats = Array.from({ length: 6 }, () => ({ instance_id: 'nobody' }));
    expect((await heartbeat(beats.slice(1))).failures).toHaveLength(5);
    const error = await failure(heartbeat(beats));
    expect(error.code).toBe(status.INVALID_ARGUMENT);
    expect(error.message).toBe('beats: 6 beats, limit 5');
  });
});

describe('HeartbeatStream', () => {
  test('responds to each message once and in order, then ends after the half-close', async () => {
    const stream = client.heartbeatStream();
    const replies: HeartbeatResponse__Output[] = [];
    stream.on('data', (reply: HeartbeatResponse__Output) => replies.push(reply));
    const ended = new Promise<void>((resolve, reject) => {
      stream.on('end', resolve);
      stream.on('error', reject);
    });
    // Sends ten at once, although only two are in flight at a time.
    for (let at = 0; at < 10; at += 1) stream.write({ beats: [{ instance_id: `absent-${at}` }] });
    stream.end();
    await ended;
    expect(replies.map(({ failures }) => failures[0]?.instance_id)).toEqual(
      Array.from({ length: 10 }, (_, at) => `absent-${at}`),
    );
  });

  test('stays open while the client is idle', async () => {
    const stream = client.heartbeatStream();
    const replies: HeartbeatResponse__Output[] = [];
    stream.on('data', (reply: HeartbeatResponse__Output) => replies.push(reply));
    stream.on('error', () => {});
    for (const count of [1, 2]) {
      stream.write({ beats: [] });
      await pollUntil(() => replies.length === count, { what: 'a response' });
    }
    stream.cancel();
  });

  test('ends with the error of a rejected message, after the earlier responses', async () => {
    const stream = client.heartbeatStream();
    const replies: HeartbeatResponse__Output[] = [];
    stream.on('data', (reply: HeartbeatResponse__Output) => replies.push(reply));
    const failed = new Promise<Error>((resolve) => stream.on('error', resolve));
    stream.write({ beats: [] });
    stream.write({ beats: Array.from({ length: 6 }, () => ({ instance_id: 'a' })) });
    const error = failureOf((await failed) as Parameters<typeof failureOf>[0]);
    expect(error.message).toBe('beats: 6 beats, limit 5');
    expect(replies).toHaveLength(1);
  });
});
