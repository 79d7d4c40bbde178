// Which handshakes a listener starts when connections have queued up.
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { connect as connectPlain } from 'node:net';
import { Duplex } from 'node:stream';
import { connect, createServer, type Server } from 'node:tls';
import { Worker } from 'node:worker_threads';
import { expect, onTestFinished, test } from 'vitest';
import { Slicer } from '../../../../../src/shared/scheduling/time-slicing.ts';
import { type AcceptorRules, createAcceptor } from '../../../../../src/shared/net/tls/acceptor.ts';
import { createTlsServer } from '../../../../../src/shared/net/tls/secure-server.ts';
import { Certificates } from '../../../../support/certificates.ts';
import { listenLocally } from '../../../../support/free-ports.ts';
import { until } from '../../../../support/poll.ts';

const clientHello = (servername: string): Promise<Buffer> =>
  new Promise((resolve) => {
    const socket = new Duplex({ read: () => undefined, write: resolve });
    connect({ socket, servername });
  });

/** `started` has the server name of each handshake, in order. */
async function listen(): Promise<{ port: number; started: readonly string[] }> {
  const started: string[] = [];
  const server = createServer({ SNICallback: (name) => started.push(name) });
  return { port: await accept(server), started };
}

function accept(
  server: Server,
  slicer = new Slicer({ now: () => 0, defer: setImmediate }),
): Promise<number> {
  const rules: AcceptorRules = {
    onPlaintext: (socket) => socket.destroy(),
    verify: () => undefined,
    onRejected: () => undefined,
    timeoutMs: 60_000,
  };
  const acceptor = createAcceptor(server, rules, slicer);
  onTestFinished(async () => {
    acceptor.closeAll();
    await once(server.close(), 'close');
  });
  return listenLocally(server);
}

function send(port: number, hello: Buffer): void {
  const socket = connectPlain(port, '127.0.0.1').on('error', () => undefined);
  socket.resume().write(hello);
}

test('clients that have given up cost no handshake', async () => {
  const { port, started } = await listen();
  const [gone, live] = await Promise.all([clientHello('gone'), clientHello('live')]);
  const giveUp = `for (let n = 0; n < 10; n++) {
    const socket = net.connect(${port}, '127.0.0.1');
    socket.end('${gone.toString('hex')}', 'hex', () => socket.destroy());
  }`;
  // The listener accepts nothing until the other process has exited.
  execFileSync(process.execPath, ['-e', giveUp]);
  send(port, live);
  await until('the live client', () => started.includes('live'));
  // The end of the last connection may be read after its handshake has started.
  expect(started.filter((name) => name === 'gone').length).toBeLessThanOrEqual(1);
});

test('the newest clients of a burst go first, and all get their turn', async () => {
  const { port, started } = await listen();
  const names = Array.from({ length: 40 }, (_, at) => `client${at}`);
  for (const hello of await Promise.all(names.map(clientHello))) send(port, hello);
  await until('all handshakes', () => started.length === names.length);
  expect(started.toSorted()).toEqual(names.toSorted());
  expect(started.indexOf('client39')).toBeLessThan(started.indexOf('client5'));
});

test('waiting handshakes count as unread input until the queue is empty (lease rule 4)', async () => {
  const waits: number[] = [];
  // Each handshake takes a millisecond.
  const slicer = new Slicer({ now: () => waits.length, defer: setImmediate });
  const server = createServer({ SNICallback: () => waits.push(slicer.inputWait.takeLongestMs()) });
  const [port, hello] = await Promise.all([accept(server, slicer), clientHello('client')]);
  for (let count = 0; count < 60; count++) send(port, hello);
  await until('all handshakes', () => waits.length === 60);
  expect(Math.max(...waits)).toBeGreaterThan(40);
  expect(slicer.inputWait.takeLongestMs()).toBe(0);
});

test('a rejected client gets the alert, even if it responds before the listener polls again', async () => {
  using certificates = new Certificates();
  certificates.issue('n1');
  const files = certificates.files('n1');
  const server = createTlsServer(files, 60_000, (socket) => socket.destroy());
  const responded = new Int32Array(new SharedArrayBuffer(4));
  // Blocks this thread after its first flight, as the scheduler of a busy host does.
  server.once('keylog', () => process.nextTick(() => Atomics.wait(responded, 0, 0, 60_000)));
  const options = { host: '127.0.0.1', port: await accept(server), ca: files.content.ca };
  const client = new Worker(
    `const { parentPort, workerData: { options, responded } } = require('node:worker_threads');
    const notify = () => Atomics.notify(responded.fill(1), 0);
    require('node:tls').connect(options, () => setImmediate(notify)).resume()
      .on('error', ({ message }) => parentPort.postMessage(message))
      .on('close', () => parentPort.postMessage('closed without an alert'));`,
    { eval: true, workerData: { options, responded } },
  );
  onTestFinished(async () => {
    await client.terminate();
  });
  expect(String(await once(client, 'message'))).toContain('alert certificate required');
});
