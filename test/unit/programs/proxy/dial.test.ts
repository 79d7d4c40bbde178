// The connect timeout must not fail an instance that accepted while this process was paused.
import { expect, test } from 'vitest';
import { testRegistry } from '../../../../src/client/testing/test-registry.ts';
import { dial } from '../../../../src/programs/proxy/dial.ts';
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
