// Requests wait for the successor of a last instance that has left on purpose or crashed.
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { request as httpRequest, type IncomingMessage, type RequestOptions } from 'node:http';
import { text } from 'node:stream/consumers';
import { describe, expect, test } from 'vitest';
import { Picker } from '../../../../src/client/balancer/picker.ts';
import { FilteredView } from '../../../../src/client/discovery/filtered-view.ts';
import { instanceFrom } from '../../../../src/client/discovery/instance.ts';
import { WatchedService } from '../../../../src/client/discovery/watched-service.ts';
import { NoInstanceError, rollcall, type Rollcall } from '../../../../src/client/sdk.ts';
import { ManualClock } from '../../../../src/client/testing/manual-clock.ts';
import { testRegistry } from '../../../../src/client/testing/test-registry.ts';
import {
  RESTART_TIMEOUT_KEY,
  restartTimeoutOf,
} from '../../../../src/shared/model/lifecycle/restart-timeout.ts';
import type { Instance__Output } from '../../../../src/shared/schema/gen/rollcall/v1/Instance.ts';
import { rpc } from '../../../support/grpc-client.ts';
import { instanceMessage } from '../../../support/instance-message.ts';
import { until } from '../../../support/poll.ts';
import { instance, startFixture } from '../../api/grpc/server-fixture.ts';
import { deadPort, named, serve } from '../adapters/http-instances.ts';

const OLD = { id: 'old', host: '127.0.0.1', port: 1, restartTimeoutMs: 10_000 };
const at = (address: string) => ({ host: '127.0.0.1', port: Number(address.split(':')[1]) });

async function setUp(old: object = OLD, options = {}) {
  const registry = testRegistry();
  const client = registry.client();
  registry.put('pay', { id: 'old', host: '127.0.0.1', port: 1, ...old });
  const service = client.service('pay', options);
  const caller = client.caller('pay', options);
  await service.ready();
  const leave = async (): Promise<void> => {
    registry.remove('old');
    await until('the departure', () => service.instances.length === 0);
  };
  const holds = (count: number): Promise<void> =>
    until(`${count} held requests`, () => service.heldRequests === count);
  return {
    registry,
    client,
    service,
    caller,
    leave,
    holds,
    [Symbol.asyncDispose]: () => client.close(),
  };
}

type Post = (client: Rollcall, signal?: AbortSignal, timeoutMs?: number) => Promise<string>;

function agentRequest(client: Rollcall, options: RequestOptions, timeoutMs?: number) {
  const agent = client.httpAgent({ timeoutMs });
  return httpRequest('http://pay/', { method: 'POST', agent, ...options }).end('x');
}

const ADAPTERS: Readonly<Record<string, Post>> = {
  async fetch(client, signal, timeoutMs) {
    const init = { method: 'POST', body: 'x', signal: signal ?? null };
    return (await client.service('pay', { timeoutMs }).fetch('/', init)).text();
  },
  async httpAgent(client, signal, timeoutMs) {
    const [response] = await once(agentRequest(client, { signal }, timeoutMs), 'response');
    return text(response as IncomingMessage);
  },
};

/** The only instance has responded once, and its port is now closed. */
async function afterDeath(post: Post, restartTimeoutMs = 30_000) {
  const old = await serve((_request, response) => response.setHeader('connection', 'close').end());
  const env = await setUp({ ...at(old.address), restartTimeoutMs });
  await post(env.client);
  await old[Symbol.asyncDispose]();
  return env;
}

describe.for(Object.entries(ADAPTERS))('a POST through %s', ([, post]) => {
  test('waits for the successor, unless it is cancelled', async () => {
    await using env = await setUp();
    await using successor = await named('new');
    await env.leave();
    const cancel = new AbortController();
    const [kept, cancelled] = [post(env.client), post(env.client, cancel.signal)];
    await env.holds(2);
    cancel.abort();
    await expect(cancelled).rejects.toMatchObject({ name: 'AbortError' });
    expect(env.service.heldRequests).toBe(1);
    env.registry.put('pay', at(successor.address));
    expect(await kept).toBe('new');
    expect(successor.seen).toEqual(['POST /']);
  });

  test('fails at the restart timeout, counted from the departure', async () => {
    await using env = await setUp();
    await env.leave();
    await env.registry.advance(9000);
    const held = post(env.client).catch((error: unknown) => error);
    await env.holds(1);
    await env.registry.advance(999);
    expect(env.service.heldRequests).toBe(1);
    await env.registry.advance(1);
    expect(await held).toBeInstanceOf(NoInstanceError);
    await expect(post(env.client)).rejects.toBeInstanceOf(NoInstanceError);
  });

  test('keeps the time limit of the call', async () => {
    await using env = await setUp(OLD, { timeoutMs: 20 });
    await env.leave();
    await expect(post(env.client, undefined, 20)).rejects.toMatchObject({ name: 'TimeoutError' });
  });

  test('waits too if it was refused by an instance that has left meanwhile', async () => {
    await using successor = await named('new');
    await using env = await setUp({ ...OLD, ...at(await deadPort()) });
    // The change arrives between the pick and the refusal.
    const onDial = (): void => {
      unsubscribe('net.client.socket', onDial);
      env.registry.remove('old');
    };
    subscribe('net.client.socket', onDial);
    const sent = post(env.client);
    await env.holds(1);
    env.registry.put('pay', at(successor.address));
    expect(await sent).toBe('new');
  });

  describe('to an instance that has just died', () => {
    test('is held until the crash is reported, and then for the successor', async () => {
      await using successor = await named('new');
      await using env = await afterDeath(post);
      const sent = post(env.client);
      await env.holds(1);
      env.registry.remove('old', { reason: 'crashed' });
      await env.registry.advance(9999);
      expect(env.service.heldRequests).toBe(1);
      env.registry.put('pay', at(successor.address));
      expect(await sent).toBe('new');
    });

    test('fails after 1 s without a report, and the next one fails at once', async () => {
      await using env = await afterDeath(post);
      const sent = post(env.client).catch((error: Error) => error.cause ?? error);
      await env.holds(1);
      await env.registry.advance(999);
      await env.holds(1);
      await env.registry.advance(1);
      expect(await sent).toMatchObject({ code: 'ECONNREFUSED' });
      await expect(post(env.client)).rejects.toThrow();
      expect(env.caller.isWaiting).toBe(false);
    });

    test('fails at once with a restart timeout of 0', async () => {
      await using env = await afterDeath(post, 0);
      await expect(post(env.client)).rejects.toThrow();
    });

    test('starts no wait if another instance is left', async () => {
      await using other = await named('other');
      await using env = await afterDeath(post);
      env.registry.put('pay', at(other.address));
      await env.service.ready({ min: 2 });
      await until(
        'a refusal',
        async () =>
          (await post(env.client)) === 'other' && env.service.explain().includes('breaker'),
      );
      expect(env.caller.isWaiting).toBe(false);
    });
  });

  test('is tried again until a successor that is already listed opens its port', async () => {
    await using env = await setUp();
    await env.leave();
    const sent = post(env.client);
    await env.holds(1);
    const address = at(await deadPort());
    env.registry.put('pay', address);
    await until('the refusal', () => env.service.explain().includes('breaker'));
    await env.holds(1);
    await using successor = await named('new', address.port);
    await env.registry.advance(100);
    expect(await sent).toBe('new');
    expect([successor.seen, env.caller.isWaiting]).toEqual([['POST /'], false]);
  });

  test('waits if the first connection to the only instance is refused', async () => {
    await using successor = await named('new');
    await using env = await setUp({ ...OLD, ...at(await deadPort()) });
    const sent = post(env.client);
    await env.holds(1);
    await env.leave();
    env.registry.put('pay', at(successor.address));
    expect(await sent).toBe('new');
  });
});

test.for([
  ['crashed', 30_000, 10_000],
  ['crashed: the program exited with code 137', 30_000, 10_000],
  ['crashed', 4000, 4000],
  ['crashed into a wall', 30_000, 30_000],
] as const)(
  'after the reason "%s", a timeout of %i ms holds for %i ms',
  async ([reason, restartTimeoutMs, waitMs]) => {
    await using env = await setUp({ ...OLD, restartTimeoutMs });
    env.registry.remove('old', { reason });
    await until('the wait', () => env.caller.isWaiting);
    await env.registry.advance(waitMs - 1);
    expect(env.caller.isWaiting).toBe(true);
    await env.registry.advance(1);
    expect(env.caller.isWaiting).toBe(false);
  },
);

test.for(['healthy', 'last_resort'])(
  'a crash of a %s record starts a wait, and its return closes the breaker',
  (condition) => {
    const runtime = new ManualClock();
    const closed = new AbortController().signal;
    const service = new WatchedService({
      namespace: 'default',
      name: 'pay',
      runtime,
      closed,
      fetchChecks: () => Promise.resolve([]),
    });
    const view = new FilteredView(service, { tags: [], port: undefined }, runtime);
    const picker = new Picker({ view, runtime, policy: 'round-robin', zone: undefined });
    const put = (revision: number, fields: Partial<Instance__Output>): void => {
      const record = instanceMessage({ status: 'HEALTHY', revision: String(revision), ...fields });
      service.apply(revision, [{ kind: 'PUT', instance: record, reason: '', actor: '' }]);
    };
    put(1, { condition, metadata: { [RESTART_TIMEOUT_KEY]: '5000' } });
    picker.pick()?.fail(Object.assign(new Error('refused'), { code: 'EHOSTUNREACH' }));
    expect([view.restart.isOn, picker.leftOut.length]).toEqual([false, 1]);
    put(2, { status: 'UNHEALTHY', condition: 'crashed' });
    expect(view.restart.isOn).toBe(true);
    put(3, { condition: 'healthy' });
    expect(picker.leftOut).toEqual([]);
    picker.pick()?.answered();
    expect(view.restart.isOn).toBe(false);
  },
);

test.for([
  [true, 0, true],
  [true, 30_000, false],
  [false, 0, false],
] as const)(
  'an empty first list replaces the cached one (start expected: %s, after %i ms)',
  ([isExpected, elapsedMs, waits]) => {
    let nowMs = 0;
    const runtime = Object.assign(new ManualClock(), {
      defaultRestartTimeoutMs: 30_000,
      now: () => nowMs,
    });
    const service = new WatchedService({
      namespace: 'default',
      name: 'pay',
      runtime,
      closed: new AbortController().signal,
      fetchChecks: () => Promise.resolve([]),
    });
    const view = new FilteredView(service, { tags: [], port: undefined }, runtime);
    if (isExpected) view.expectStart();
    service.restore([instanceFrom(instanceMessage({ status: 'HEALTHY' }))], 0);
    view.restart.reached(0);
    expect(view.restart.isOn).toBe(false);
    nowMs = elapsedMs;
    service.applySnapshot(1, []);
    expect(view.restart.isOn).toBe(waits);
  },
);

const reset = (syscall: string): Error =>
  Object.assign(new Error(), { code: 'ECONNRESET', syscall });

test('a connection that a closing port resets counts as refused', async () => {
  await using env = await setUp();
  env.caller.pick().fail(reset('read'));
  expect(env.caller.isWaiting).toBe(false);
  env.caller.pick().fail(reset('connect'));
  expect(env.caller.isWaiting).toBe(true);
});

test('a held request of node:http gets the event of its timeout option', async () => {
  await using env = await setUp();
  await env.leave();
  const request = agentRequest(env.client, { timeout: 10 });
  await once(request, 'timeout');
  request.destroy();
  await once(request, 'error');
  expect(env.service.heldRequests).toBe(0);
});

test('at most 10,000 requests are held, and closing the client fails them', async () => {
  await using env = await setUp();
  await env.leave();
  const held = Promise.allSettled(Array.from({ length: 10_000 }, () => env.caller.first()));
  await expect(env.caller.first()).rejects.toBeInstanceOf(NoInstanceError);
  expect(env.service.heldRequests).toBe(10_000);
  await env.client.close();
  expect(new Set((await held).map(({ status }) => status))).toEqual(new Set(['rejected']));
});

test('a view waits for an instance that matches its filter', async () => {
  await using env = await setUp({ ...OLD, tags: ['eu'] }, { tags: ['eu'] });
  env.registry.put('pay', { host: '127.0.0.1', port: 2 });
  await env.leave();
  expect([env.caller.isWaiting, env.client.caller('pay').isWaiting]).toEqual([true, false]);
});

test('the test registry holds requests only for a stated timeout', async () => {
  await using env = await setUp({});
  await env.leave();
  await expect(env.caller.first()).rejects.toBeInstanceOf(NoInstanceError);
});

test.for([
  [undefined, 30_000],
  ['10s', 30_000],
  ['3600001', 30_000],
  ['0', 0],
  ['3600000', 3_600_000],
] as const)('the stored value %s counts as %i ms', ([value, timeoutMs]) => {
  expect(restartTimeoutOf(value === undefined ? {} : { [RESTART_TIMEOUT_KEY]: value })).toBe(
    timeoutMs,
  );
});

describe('no wait starts', () => {
  test('at an expiry', async () => {
    await using env = await setUp({ ...OLD, ttlMs: 2000 });
    await env.registry.advance(3000);
    await until('the expiry', () => env.service.instances.length === 0);
    expect(env.caller.isWaiting).toBe(false);
  });

  test('at a failed check, or at the deregistration that follows it', async () => {
    await using env = await setUp({ ...OLD, check: '/healthz' });
    env.registry.fail('old');
    await until('the failure', () => env.service.explain().includes('/healthz'));
    expect(env.caller.isWaiting).toBe(false);
    await env.leave();
    expect(env.caller.isWaiting).toBe(false);
  });
});

test.for([
  [{ status: 'DRAINING' }, {}, true],
  [{ status: 'DRAINING' }, { [RESTART_TIMEOUT_KEY]: '0' }, false],
  [{ maintenance: 'ON', force: true }, {}, false],
] as const)(
  'setStatus with %j and the metadata %j on a real node',
  async ([change, metadata, waits]) => {
    await using node = await startFixture();
    const record = instance({ instance_id: 'old', service_name: 'pay', metadata });
    await rpc(node.registry(), 'register', { instance: record });
    await using client = rollcall({ endpoints: node.address });
    await client.service('pay').ready();
    await rpc(node.registry(), 'setStatus', { instance_id: 'old', ...change, drain: {} });
    expect(client.caller('pay').isWaiting).toBe(waits);
  },
);
