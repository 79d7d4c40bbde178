// Deregister and SetStatus with `drain`: which watchers they wait for, and invalid requests.
import { connect } from 'node:http2';
import { type ClientDuplexStream, type ServiceError, status } from '@grpc/grpc-js';
import { beforeEach, describe, expect, test } from 'vitest';
import { clientConstructors } from '../../../../src/shared/schema/clients.ts';
import type { DeregisterResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/DeregisterResponse.ts';
import type { WatchRequest } from '../../../../src/shared/schema/gen/rollcall/v1/WatchRequest.ts';
import type { WatchResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/WatchResponse.ts';
import { rpc } from '../../../support/grpc-client.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { pollUntil } from '../../../support/poll.ts';
import { call, failure, instance, startFixture } from './server-fixture.ts';

type Fields = Record<string, unknown>;
type Stream = ClientDuplexStream<WatchRequest, WatchResponse__Output>;

const env = disposeAfterAll(await startFixture({ limits: { drainMinMs: 100 } }));
const client = env.registry();
beforeEach(() => rpc(client, 'register', { instance: instance() }));

const SHORT = { timeout_ms: 300 };
const deregister = (more: Fields = {}, deadline = Number.POSITIVE_INFINITY) =>
  call<DeregisterResponse__Output>((done) =>
    client.deregister({ instance_id: 'p1', drain: {}, ...more }, { deadline }, done as never),
  );
const setStatus = (more: Fields) =>
  rpc(client, 'setStatus', { instance_id: 'p1', drain: {}, ...more });

/** Opens a watch that has received and acknowledged the instance. */
async function openWatch(acknowledgeLater: (stream: Stream, revision: string) => void) {
  const stream = client.watch();
  stream.on('error', () => undefined);
  let received = 0;
  stream.on('data', ({ revision, changes, reset }: WatchResponse__Output) => {
    if (reset) stream.write({ acknowledge: revision });
    else if (changes.length > 0) acknowledgeLater(stream, revision);
    received++;
  });
  stream.write({ acknowledges: true });
  await pollUntil(() => received > 0, { what: 'the state', timeoutMs: 5000 });
  return stream;
}

const never = (): void => undefined;

describe('a drain', () => {
  test('completes once the watcher has acknowledged', async () => {
    let acknowledged = false;
    const stream = await openWatch((watcher, revision) => {
      setImmediate(() => {
        acknowledged = true;
        watcher.write({ acknowledge: revision });
      });
    });
    expect(await deregister()).toMatchObject({ existed: true, watchers_pending: 0 });
    expect(acknowledged).toBe(true);
    stream.cancel();
  });

  test("reports the pending watchers at its timeout or the call's deadline", async () => {
    const streams = [await openWatch(never), await openWatch(never)];
    expect(await deregister({ drain: SHORT })).toMatchObject({
      existed: true,
      watchers_pending: 2,
    });
    const again = await deregister({}, Date.now() + 500);
    expect(again, 'it waits for the same change').toMatchObject({
      existed: false,
      watchers_pending: 2,
    });
    for (const stream of streams) stream.cancel();
    expect(await deregister()).toMatchObject({ existed: false, watchers_pending: 0 });
  });

  test.for([
    [['a b'], /^partial\.in_use\[0\]: /],
    [Array.from({ length: 257 }, (_, at) => `i${at}`), /^partial\.in_use: 257 ids/],
  ] as const)('rejects an invalid list of instances in use (%#)', async ([ids, message]) => {
    const stream = client.watch();
    const failed = new Promise<ServiceError>((resolve) => stream.once('error', resolve));
    stream.write({ partial: { in_use: [...ids] } });
    expect((await failed).details).toMatch(message);
  });

  test('does not wait for a watcher that half-closed or cancelled', async () => {
    const [one, other] = [await openWatch(never), await openWatch(never)];
    one.end();
    other.cancel();
    expect(await deregister()).toMatchObject({ watchers_pending: 0 });
    one.cancel();
  });

  test.for([{ status: 'DRAINING' }, { status: 'STARTING' }, { maintenance: 'ON', force: true }])(
    'waits with SetStatus for %j',
    async (change) => {
      const stream = await openWatch(never);
      expect(await setStatus({ ...change, drain: SHORT })).toMatchObject({ watchers_pending: 1 });
      stream.cancel();
      await setStatus({ maintenance: 'OFF', status: 'HEALTHY', drain: null });
    },
  );

  test.for([
    [{ timeout_ms: 99 }, 'drain.timeout_ms: 99 ms is too short, limit 100'],
    [{ timeout_ms: 300_001 }, 'drain.timeout_ms: 300001 ms is too long, limit 300000'],
  ] as const)('of %j is rejected and changes nothing', async ([drain, message]) => {
    expect(await failure(deregister({ drain }))).toMatchObject({
      code: status.INVALID_ARGUMENT,
      message,
    });
    expect(env.node.registry.get('default', 'p1')).toBeDefined();
  });

  test.for([{}, { status: 'HEALTHY' }, { maintenance: 'OFF' }])(
    'is rejected with SetStatus %j, which leaves the instance in rotation',
    async (change) => {
      expect(await failure(setStatus(change))).toMatchObject({
        code: status.INVALID_ARGUMENT,
        field: 'drain',
      });
    },
  );

  // Runs last, because a broken watcher stays pending for 5 s.
  test('waits for a watcher whose connection broke, and not for one that reset its stream', async () => {
    const { Watch } = clientConstructors().Registry.service;
    const request = Watch.requestSerialize({ acknowledges: true });
    const head = Buffer.alloc(5);
    head.writeUInt32BE(request.length, 1);
    await rpc(client, 'register', { instance: instance({ instance_id: 'peer' }) });
    const pending: number[] = [];
    for (const mode of ['reset', 'break'] as const) {
      const session = connect(`http://${env.address}`);
      const headers = { ':method': 'POST', ':path': Watch.path, te: 'trailers' };
      const stream = session.request({ ...headers, 'content-type': 'application/grpc' });
      stream.on('error', never);
      stream.write(Buffer.concat([head, request]));
      await new Promise((resolve) => stream.once('data', resolve));
      if (mode === 'reset') stream.close(8);
      else session.destroy();
      await pollUntil(() => env.node.watches.count === 0, { what: 'the close', timeoutMs: 5000 });
      pending.push((await deregister({ drain: SHORT })).watchers_pending);
      session.destroy();
      await rpc(client, 'register', { instance: instance() });
    }
    expect(pending).toEqual([0, 1]);
  });
});
