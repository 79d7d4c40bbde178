// A worker thread that listens but never accepts. Once its backlog is full, Linux drops every SYN,
// so a connection attempt times out.
import { type AddressInfo, createServer } from 'node:net';
import { parentPort } from 'node:worker_threads';

const server = createServer().listen({ host: '0.0.0.0', port: 0, backlog: 1 }, () => {
  parentPort?.postMessage((server.address() as AddressInfo).port, []);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
});
