// The wait in an accept queue that is never empty (lease rule 4).
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { expect, test } from 'vitest';
import { monitorAcceptQueue } from '../../../src/api/listener/accept-queue.ts';
import { InputWaitMeter } from '../../../src/shared/scheduling/input-wait-meter.ts';

const ACCEPT_MS = 100;
const CONNECTIONS = 600;

/** Each client connects again when its connection ends. */
async function longestWaitMs(clients: number, response: string): Promise<number> {
  let accepted = 0;
  const meter = new InputWaitMeter(() => accepted * ACCEPT_MS);
  const server = createServer((socket) => {
    accepted++;
    socket.on('error', () => undefined).once('data', () => socket.end(response));
  });
  monitorAcceptQueue(server, meter);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const runClient = async (): Promise<void> => {
    for (let count = 0; count < CONNECTIONS / clients; count++) {
      const socket = connect(port, '127.0.0.1').resume();
      socket.write('request');
      await once(socket, 'close');
    }
  };
  await Promise.all(Array.from({ length: clients }, runClient));
  server.close();
  return meter.takeLongestMs();
}

test('the wait is that of one connection, not the length of the busy period (G8)', async () => {
  const waitMs = await longestWaitMs(30, 'x'.repeat(200));
  expect(waitMs).toBeGreaterThan(20 * ACCEPT_MS);
  expect(waitMs).toBeLessThan(60 * ACCEPT_MS);
});

test.for([
  ['clients get no response', 30, ''],
  ['the queue may overflow', 150, 'x'.repeat(200)],
] as const)(
  'if %s, the wait lasts until the queue is empty (G9)',
  async ([, clients, response]) => {
    expect(await longestWaitMs(clients, response)).toBeGreaterThan((CONNECTIONS / 2) * ACCEPT_MS);
  },
);
