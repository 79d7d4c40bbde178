// A loopback port that drops connection attempts, like a lost host, without a firewall: its listener
// does not accept, and its accept queue is full.
import { once } from 'node:events';
import { connect } from 'node:net';
import { Worker } from 'node:worker_threads';

export interface SilentPort extends AsyncDisposable {
  readonly port: number;
  readonly address: string;
}

const LISTENER = `const server = require('node:net').createServer();
server.listen({ host: '127.0.0.1', port: 0, backlog: 1 }, () => {
  require('node:worker_threads').parentPort.postMessage(server.address().port);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
});`;

export async function silentPort(): Promise<SilentPort> {
  const worker = new Worker(LISTENER, { eval: true, execArgv: [] });
  const [port] = (await once(worker, 'message')) as [number];
  // Linux queues one more connection than the backlog, and other systems may not.
  const sockets = [1, 2, 3].map(() => connect(port, '127.0.0.1').on('error', () => undefined));
  await Promise.any(sockets.map((socket) => once(socket, 'connect')));
  return {
    port,
    address: `127.0.0.1:${port}`,
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy();
      await worker.terminate();
    },
  };
}
