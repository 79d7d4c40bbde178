// When a connection to an instance counts as established.
import { once } from 'node:events';
import { Socket } from 'node:net';
import { expect, test } from 'vitest';
import { testRegistry } from '../../../../src/client/testing/test-registry.ts';
import { connectTo, dial } from '../../../../src/programs/proxy/dial.ts';
import { ADDRESS_OWNER_KEY } from '../../../../src/shared/model/health/address-owner.ts';
import { tcpInstance } from './proxy-fixture.ts';

const CONNECT_MS = 20;

/** Blocks the event loop, as an overloaded host or a GC pause does. */
const block = (ms: number): void => {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
};

test('a connection established during a process pause does not time out', async () => {
  await using instance = await tcpInstance();
  const registry = testRegistry();
  registry.put('payment', instance);
  await using client = registry.client();
  await client.service('payment').ready();
  const dialling = dial(client.caller('payment'), CONNECT_MS, undefined, () => expect.fail());
  // Run only microtasks, so that the connect starts but the event loop does not poll for it.
  for (let tick = 0; tick < 20; tick += 1) await Promise.resolve();
  block(3 * CONNECT_MS);
  const { socket, picked } = await dialling;
  expect(socket.remotePort).toBe(instance.port);
  socket.destroy();
  picked[Symbol.dispose]();
});

test.for([
  ['end', 'end'],
  ['resetAndDestroy', 'error'],
] as const)(
  'a container that calls %s during the lookup of its address has refused',
  async ([close, event]) => {
    const accepted = Promise.withResolvers<Socket>();
    await using instance = await tcpInstance(accepted.resolve);
    const registry = testRegistry();
    const { host, port } = instance;
    registry.put('payment', { host, port, metadata: { [ADDRESS_OWNER_KEY]: '0123456789ab' } });
    await using client = registry.client();
    const picked = await client.caller('payment').first();
    const socket = new Socket({ allowHalfOpen: true });
    const failure = await connectTo(socket, picked, 60_000, async () => {
      (await accepted.promise)[close]();
      await once(socket, event);
      return 'resolves';
    });
    expect(failure).toMatchObject({ code: 'ECONNREFUSED' });
    expect(socket.destroyed).toBe(true);
    picked.cancel();
  },
);
