// Protection against misbehaving clients: rapid resets, deadlines and connection limits.
import { connect } from 'node:http2';
import { createConnection } from 'node:net';
import { status } from '@grpc/grpc-js';
import { describe, expect, test } from 'vitest';
import { timeoutMs } from '../../../../src/shared/net/grpc/deadline.ts';
import type { WatchResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/WatchResponse.ts';
import { clientConstructors } from '../../../../src/shared/schema/clients.ts';
import { rpc } from '../../../support/grpc-client.ts';
import { framed, RawSession } from '../../shared/net/grpc/raw-call.ts';
import { pollUntil } from '../../../support/poll.ts';
import { call, instance, startFixture } from './server-fixture.ts';

describe('rapid resets', () => {
  test('of 1500 calls do not affect a watch on the same connection', async () => {
    await using fixture = await startFixture();
    const client = fixture.registry();
    const watch = client.watch();
    const messages: WatchResponse__Output[] = [];
    let error: Error | undefined;
    watch.on('data', (message: WatchResponse__Output) => messages.push(message));
    watch.on('error', (failed: Error) => {
      error = failed;
    });
    watch.write({});
    await pollUntil(() => messages.length > 0, { what: 'the state', timeoutMs: 5000 });
    const read = { consistency: 'STALE', min_revision: '1000000' } as const;
    for (let sent = 0; sent < 1500; sent += 100) {
      const calls = Array.from({ length: 100 }, () =>
        client.getInstance({ instance_id: 'p1', read }, () => {}),
      );
      await new Promise((resolve) => setImmediate(resolve));
      await rpc(client, 'listServices', {});
      for (const waiting of calls) waiting.cancel();
    }
    await rpc(client, 'register', { instance: instance() });
    // Progress notifications may arrive first.
    const gotPut = (): boolean => messages.some(({ changes }) => changes.length === 1);
    await pollUntil(() => gotPut() || error !== undefined, { what: 'the change', timeoutMs: 5000 });
    expect(error).toBeUndefined();
  });
});

describe('deadlines', () => {
  test.for([
    ['1S', 1000],
    ['5m', 5],
    ['99999999H', 99_999_999 * 3_600_000],
    ['1000u', 1],
    ['2M', 120_000],
  ] as const)('%s is %d ms', ([header, expected]) => {
    expect(timeoutMs(header)).toBeCloseTo(expected, 6);
  });
  test.for(['', 'S', '1', '1x', '123456789S', '-1S'])('%j is invalid', (header) => {
    expect(timeoutMs(header)).toBeNaN();
  });

  test('of 30 days do not overflow', async () => {
    await using fixture = await startFixture();
    const client = fixture.registry();
    const deadline = Date.now() + 30 * 24 * 3_600_000;
    await expect(
      call((done) => client.register({ instance: instance() }, { deadline }, done)),
    ).resolves.toMatchObject({ revision: '1' });
  });

  test('are enforced by the node', async () => {
    await using fixture = await startFixture();
    // This client has no timer of its own, which could fire first on a busy host.
    using raw = new RawSession(fixture.address);
    const { GetInstance } = clientConstructors().Registry.service;
    const read = { consistency: 'STALE', min_revision: '77' } as const;
    const request = framed(GetInstance.requestSerialize({ instance_id: 'a', read }));
    const headers = { 'grpc-timeout': '500m' };
    expect(await raw.send(GetInstance.path, request, headers)).toBe(status.UNAVAILABLE);
  });
});

test('an HTTP/1 client learns that this is the gRPC port, however much it sends', async () => {
  await using fixture = await startFixture();
  for (const body of ['{}', 'x'.repeat(3_000_000)]) {
    const response = await fetch(`http://${fixture.address}/v1/register`, { method: 'POST', body });
    expect(response.status).toBe(400);
    expect(await response.json()).toMatchObject({
      error: { message: expect.stringMatching(/this port serves gRPC.* --listen-http/) },
    });
  }
});

describe('a connection', () => {
  test('limits concurrent calls; further calls wait or are rejected', async () => {
    await using fixture = await startFixture({ limits: { streamsPerConnection: 100 } });
    const session = connect(`http://${fixture.address}`);
    await new Promise((resolve) => session.once('remoteSettings', resolve));
    expect(session.remoteSettings.maxConcurrentStreams).toBe(100);
    session.destroy();
  });

  test('over the limit is closed without affecting the others (G17)', async () => {
    await using fixture = await startFixture({ limits: { connections: 10 } });
    const port = Number(fixture.address.split(':')[1]);
    const sockets = Array.from({ length: 14 }, () => createConnection(port, '127.0.0.1'));
    let closed = 0;
    for (const socket of sockets) {
      socket.on('error', () => {});
      socket.on('close', () => {
        closed += 1;
      });
      socket.resume();
    }
    await pollUntil(() => closed === 4, { what: 'four to be closed', timeoutMs: 5000 });
    for (const socket of sockets) socket.destroy();
    await pollUntil(() => closed === 14, { what: 'all to close', timeoutMs: 5000 });
    await expect(rpc(fixture.registry(), 'listServices', {})).resolves.toBeDefined();
  });
});
