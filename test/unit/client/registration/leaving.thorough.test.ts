// A rolling deployment under keep-alive traffic, in which no request may fail.
import { Agent, createServer, get, type Server } from 'node:http';
import { expect, test } from 'vitest';
import {
  type OwnInstance,
  rollcall,
  type Rollcall,
  type Service,
} from '../../../../src/client/sdk.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { startFixture } from '../../api/grpc/server-fixture.ts';
import { pollUntil } from '../../../support/poll.ts';

const env = disposeAfterAll(await startFixture());

const register = async (client: Rollcall): Promise<OwnInstance> => {
  const server: Server = createServer((_request, response) => {
    setTimeout(() => response.end('ok'), 2);
  });
  server.listen(0, '127.0.0.1');
  return client.register('shop', server, { host: '127.0.0.1', signals: false });
};

const request = (agent: Agent, host: string, port: number): Promise<number | undefined> =>
  new Promise((resolve, reject) => {
    get({ agent, host, port }, (response) => {
      response.resume().once('end', () => resolve(response.statusCode));
    }).once('error', reject);
  });

/** Calls the instances in turn, as fast as they respond. */
async function call(shop: Service, stop: AbortSignal): Promise<number> {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  let served = 0;
  for (; !stop.aborted; served++) {
    const instance = shop.instances[served % shop.instances.length];
    if (instance === undefined) throw new Error(shop.explain());
    await request(agent, instance.host, instance.port);
  }
  agent.destroy();
  return served;
}

test('instances are replaced under traffic without a failed request', async () => {
  const callers = Array.from({ length: 4 }, () => rollcall({ endpoints: env.address }));
  await using client = rollcall({ endpoints: env.address });
  let current = [await register(client), await register(client)];
  const shops = callers.map((caller) => caller.service('shop'));
  await Promise.all(shops.map((shop) => shop.ready({ min: 2 })));
  const stop = new AbortController();
  const traffic = Promise.all(shops.map((shop) => call(shop, stop.signal)));
  for (let round = 0; round < 5; round++) {
    const next = await register(client);
    const isPropagated = () => shops.every(({ instances }) => instances.length === 3);
    await pollUntil(isPropagated, { what: 'the new one', timeoutMs: 5000 });
    const [oldest, ...others] = current;
    expect(await oldest?.leave()).toEqual({ pending: 0 });
    current = [...others, next];
  }
  stop.abort();
  const served = await traffic;
  expect(Math.min(...served)).toBeGreaterThan(0);
  await Promise.all([...current.map((one) => one.leave()), ...callers.map((one) => one.close())]);
});

test('a leaving instance waits for in-flight requests, while watch updates continue', async () => {
  await using client = rollcall({ endpoints: env.address });
  const [leaving, staying] = [await register(client), await register(client)];
  const shop = client.service('shop');
  await shop.ready({ min: 2 });
  const picked = [shop.pick(), shop.pick(), shop.pick(), shop.pick()];
  const inFlight = picked.filter(({ port }) => port === leaving.port);
  expect(inFlight.length).toBeGreaterThan(0);
  let hasLeft = false;
  const left = leaving.leave().finally(() => {
    hasLeft = true;
  });
  const ports = (): readonly number[] => shop.instances.map(({ port }) => port);
  await pollUntil(() => !ports().includes(leaving.port), { what: 'removal', timeoutMs: 5000 });
  const next = await register(client);
  await pollUntil(() => ports().includes(next.port), { what: 'the new one', timeoutMs: 4000 });
  expect(hasLeft).toBe(false);
  for (const one of picked) one[Symbol.dispose]();
  expect(await left).toEqual({ pending: 0 });
  await Promise.all([staying.leave(), next.leave()]);
});

test('with a drainMs of 0 an instance leaves without waiting for its callers', async () => {
  await using client = rollcall({ endpoints: env.address });
  const leaving = await register(client);
  const shop = client.service('shop');
  await shop.ready();
  // A drain would report this call as pending.
  const pending = shop.pick();
  expect(await leaving.leave({ drainMs: 0 })).toEqual({ pending: undefined });
  pending[Symbol.dispose]();
  await expect(leaving.leave({ drainMs: -1 })).rejects.toThrow('drainMs: -1 is not from 0 to');
});
