// The handler wrapper always responds, so a bug never makes a client wait for its deadline.
import { credentials, makeGenericClientConstructor, status } from '@grpc/grpc-js';
import { describe, expect, test } from 'vitest';
import { type UnaryHandler, deadlineOf, unary } from '../../../../src/api/grpc/call.ts';
import { RegistryError } from '../../../../src/shared/model/protocol/registry-error.ts';
import type { CallOptions } from '../../../../src/core/ports/registry-node.ts';
import { serviceNames } from '../../../../src/shared/schema/service-names.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { rawService } from '../../../support/raw-service.ts';
import { serveMethods } from '../../shared/net/grpc/serve-methods.ts';
import { pollUntil } from '../../../support/poll.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { listenerContext } from '../contexts.ts';
import { call, failure, startFixture } from './server-fixture.ts';

const fixture = disposeAfterAll(await startFixture());

/** Starts a server with this handler as Check, and makes one call to it. */
async function serve(handler: UnaryHandler, logged: string[] = []) {
  const context = listenerContext(fixture.node, (line) => logged.push(line));
  const server = await serveMethods({ '/grpc.health.v1.Health/Check': unary(context, handler) });
  const Client = makeGenericClientConstructor(rawService(serviceNames.health), 'Health');
  const client = new Client(`127.0.0.1:${server.port}`, credentials.createInsecure());
  const start = (options: { deadline?: number } = {}) => {
    type Check = (bytes: Buffer, options: object, done: unknown) => { cancel(): void };
    let started: { cancel(): void } | undefined;
    const response = call<Buffer>((done) => {
      started = (client['Check'] as unknown as Check).call(client, Buffer.alloc(0), options, done);
      return started;
    });
    return { response, cancel: () => started?.cancel() };
  };
  return {
    start,
    [Symbol.dispose]() {
      client.close();
      server.stop();
    },
  };
}

describe('a handler', () => {
  test.for([
    ['rejects', () => Promise.reject(new TypeError('a secret'))],
    [
      'throws synchronously',
      () => {
        throw new TypeError('a secret');
      },
    ],
    // oxlint-disable-next-line prefer-promise-reject-errors
    ['rejects with a non-Error', () => Promise.reject('a secret')],
  ] as const)('that %s is logged and returns INTERNAL without details', async ([, handler]) => {
    const logged: string[] = [];
    using server = await serve(handler, logged);
    const error = await failure(server.start({ deadline: Date.now() + 20_000 }).response);
    expect(error).toMatchObject({ code: status.INTERNAL, message: 'internal error' });
    expect(logged).toHaveLength(1);
    expect(JSON.parse(logged[0] ?? '')).toMatchObject({
      event: 'call_failed',
      method: '/grpc.health.v1.Health/Check',
    });
  });

  test('that rejects with a RegistryError returns its status and is not logged', async () => {
    const logged: string[] = [];
    using server = await serve(
      () => Promise.reject(new RegistryError('behind', 'far away')),
      logged,
    );
    const error = await failure(server.start().response);
    expect(error).toMatchObject({ code: status.UNAVAILABLE, message: 'behind: far away' });
    expect(logged).toEqual([]);
  });

  test('is aborted only when its client cancels', async () => {
    const seen: CallOptions[] = [];
    using server = await serve((_, caller) => {
      seen.push(caller.cancellable());
      return seen.length === 1 ? Promise.resolve(Buffer.alloc(0)) : new Promise(() => {});
    });
    await server.start().response;
    const second = server.start();
    const cancelled = failure(second.response);
    await pollUntil(() => seen.length === 2, { what: 'the second call' });
    second.cancel();
    expect((await cancelled).code).toBe(status.CANCELLED);
    await pollUntil(() => seen[1]?.signal?.aborted === true, { what: 'abort' });
    expect(seen[0]?.signal?.aborted).toBe(false);
  });
});

describe('a deadline', () => {
  test('reserves time for the response', () => {
    const clock = new FakeClock();
    const nowMs = clock.now();
    expect(deadlineOf({ deadlineMs: nowMs + 10_000 }, clock)).toBe(nowMs + 9900);
    expect(deadlineOf({ deadlineMs: nowMs + 100 }, clock)).toBe(nowMs + 80);
    expect(deadlineOf({ deadlineMs: nowMs - 5 }, clock)).toBe(nowMs - 5);
    expect(deadlineOf({ deadlineMs: undefined }, clock)).toBeUndefined();
  });
});
