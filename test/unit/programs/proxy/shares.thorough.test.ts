// No service's hang or restart fails a request of another.
import { once } from 'node:events';
import { describe, expect, test } from 'vitest';
import type { ListenAddress } from '../../../../src/programs/proxy/events.ts';
import { Hold, MAX_HELD_BYTES } from '../../../../src/programs/proxy/hold.ts';
import type { ProxyOptions } from '../../../../src/programs/proxy/proxy.ts';
import { Route } from '../../../../src/programs/proxy/route.ts';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { dialTo, readUntil, tcpInstance } from './proxy-fixture.ts';
import { ok, post, restartFixture, until, webInstance } from './restart-fixture.ts';

const NOWHERE = { host: '127.0.0.1', port: 1 };
const MIB = 1 << 20;

/** A proxy for `payment`, and for a healthy service `cart`. */
async function twoServices(payment: ListenAddress, options: Partial<ProxyOptions>) {
  const env = await restartFixture(payment, options);
  const cart = await webInstance('cart');
  env.registry.put('cart', { host: cart.host, port: cart.port });
  const [port = 0] = await freePorts(1);
  const name = { namespace: 'default', service: 'cart', port: undefined };
  await env.proxy.open(name, { host: '127.0.0.1', port }).firstAttempt;
  return {
    ...env,
    cartRoute: defined(
      env.proxy.routes.findLast((one) => one instanceof Route),
      'the route',
    ),
    /** On a new connection, which stays open. */
    callCart(): Promise<string> {
      const client = dialTo(port);
      client.write(post('a'));
      return readUntil(client, ok('cart').length);
    },
    async [Symbol.asyncDispose]() {
      await env[Symbol.asyncDispose]();
      await cart[Symbol.asyncDispose]();
    },
  };
}

describe.each([
  ['HTTP', true],
  ['TCP', false],
])('in %s mode', (_mode, http) => {
  const EXCESS = http ? /^HTTP\/1.1 503 .*payment already uses its share/s : /^$/;

  test('held requests use half of the connections', async () => {
    await using env = await twoServices(NOWHERE, { http, maxConnections: 20 });
    await env.leave();
    for (let count = 0; count < 10; count++) env.send(post('a'));
    await env.untilHeld(10);
    for (let count = 0; count < 12; count++)
      expect(await readUntil(env.send(post('a')))).toMatch(EXCESS);
    expect(await env.callCart()).toBe(ok('cart'));
    expect(env.route.held).toBe(10);
  });

  test('callers that have left a hanging service give way to those that wait', async () => {
    await using hanging = await tcpInstance((socket) => socket.resume());
    await using env = await twoServices(hanging, { http, maxConnections: 20 });
    const patient = env.send(post('a'));
    await until(() => hanging.sockets.length === 1, 'the first request');
    for (let count = 2; count <= 40; count++) {
      const client = env.send(post('a'));
      await until(() => hanging.sockets.length === count, `request ${count}`);
      await once(client.end(), 'finish');
    }
    // With the waiting caller, 9 is the whole share of `cart`.
    for (let count = 0; count < 9; count++) expect(await env.callCart()).toBe(ok('cart'));
    expect(env.proxy.openConnections).toBe(20);
    hanging.sockets[0]?.write(ok('late'));
    await env.expectResponse(patient, 'late');
  });
});

const hold = (route: Route): Hold => new Hold(route, () => undefined);

test("held input is limited for each request, and to its service's share", async () => {
  await using env = await twoServices(NOWHERE, { http: true });
  await env.leave();
  const [large, small, other] = [hold(env.route), hold(env.route), hold(env.cartRoute)];
  const [largePick, smallPick] = [large.pick(undefined, false), small.pick(undefined, false)];
  large.setInput(MIB, 0);
  small.setInput(1, 0);
  expect([large.mayRead, small.mayRead]).toEqual([false, true]);
  const others = Array.from({ length: 31 }, () => hold(env.route));
  for (const one of others) one.setInput(MIB / 2, 0);
  expect(others.filter(({ mayRead }) => mayRead)).toHaveLength(29);
  for (const one of others) one.cancel();
  large.setInput(MAX_HELD_BYTES / 2 - 2, 0);
  small.setInput(3, 0);
  await expect(smallPick).rejects.toThrow('already use their share of 128 MiB');
  other.setInput(20_000, 1);
  expect([other.isActive, other.mayRead]).toEqual([true, true]);
  large.cancel();
  await expect(largePick).rejects.toThrow('closed its connection');
});
