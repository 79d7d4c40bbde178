// Held requests go to the successor in order, and at the pace at which it takes them.
import { expect, test } from 'vitest';
import type { Picked } from '../../../../src/client/index.ts';
import { testRegistry } from '../../../../src/client/testing/test-registry.ts';
import { until } from '../../../support/poll.ts';

const RESTART_MS = 10_000;

/** Holds `count` requests, and lists a successor after `gapMs`. */
async function release(count: number, gapMs = 0) {
  const registry = testRegistry();
  const client = registry.client();
  const caller = client.caller('pay');
  const id = registry.put('pay', { host: '127.0.0.1', port: 1, restartTimeoutMs: RESTART_MS });
  await caller.ready();
  registry.remove(id);
  await until('the wait', () => caller.isWaiting);
  const released = new Map<number, Picked>();
  const cancels = Array.from({ length: count }, (_, number) => {
    const cancel = new AbortController();
    void caller.first(cancel.signal).then(
      (picked) => released.set(number, picked),
      () => undefined,
    );
    return cancel;
  });
  await registry.advance(gapMs);
  registry.put('pay', { host: '127.0.0.1', port: 2 });
  await until('the release', () => released.size > 0);
  return {
    caller,
    cancels,
    released,
    /** The numbers of the requests that have been released after another `ms`. */
    async after(ms: number): Promise<readonly number[]> {
      await registry.advance(ms);
      return [...released.keys()];
    },
    [Symbol.asyncDispose]: () => client.close(),
  };
}

test('four requests go at once, and each response lets the next go', async () => {
  await using env = await release(8);
  expect(await env.after(0)).toEqual([0, 1, 2, 3]);
  env.cancels[4]?.abort();
  env.released.get(2)?.answered();
  env.released.get(0)?.cancel();
  expect(await env.after(0)).toEqual([0, 1, 2, 3, 5, 6]);
});

test('a slow response delays the next request for 20 ms, and a slow connection for 2 s', async () => {
  await using env = await release(20);
  env.released.get(0)?.connected();
  expect(await env.after(19)).toHaveLength(4);
  expect(await env.after(1)).toHaveLength(5);
  expect(await env.after(1979)).toHaveLength(5);
  expect(await env.after(1)).toHaveLength(8);
});

test('after a failed connection, the request goes first again, 100 ms later', async () => {
  await using env = await release(8);
  env.released.get(1)?.fail();
  env.released.get(1)?.[Symbol.dispose]();
  void env.caller.successor().then((picked) => env.released.set(-1, picked));
  expect(await env.after(99)).toEqual([0, 1, 2, 3]);
  expect(await env.after(1)).toEqual([0, 1, 2, 3, -1]);
});

test('a new request does not wait for the held ones', async () => {
  await using env = await release(8);
  (await env.caller.first()).answered();
  expect([env.caller.held, env.caller.isWaiting]).toEqual([4, true]);
});

test('the wait ends with the response to the last held request', async () => {
  await using env = await release(2);
  env.released.get(0)?.answered();
  expect(env.caller.isWaiting).toBe(true);
  env.released.get(1)?.answered();
  expect(env.caller.isWaiting).toBe(false);
});

test('past the restart timeout, the pace holds until a connection fails', async () => {
  await using env = await release(20, RESTART_MS - 1);
  expect(await env.after(1000)).toHaveLength(4);
  env.released.get(0)?.answered();
  expect(await env.after(0)).toHaveLength(5);
  env.released.get(1)?.fail();
  expect(await env.after(100)).toHaveLength(20);
});
