// A service that uses the built SDK. GET /2000 takes 2000 ms. OPTIONS holds options of `register`
// as JSON, HANDLER names the application's SIGTERM handler, and WORKERS forks cluster workers.
// GET /block blocks the event loop for 10 ms.
import cluster from 'node:cluster';
import { createServer } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import { rollcall } from '../../../../../dist/client/sdk.js';

const { PORT, OPTIONS = '{}', HANDLER = '', WORKERS, SECOND_COPY, CLOSE } = process.env;

const server = createServer((request, response) => {
  console.log('request');
  if (request.url === '/close') server.close(() => process.exit(0));
  if (request.url === '/block') Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
  setTimeout(() => response.end('ok'), Number(request.url.slice(1)) || 0);
});

const handlers = {
  cleanup: () => setTimeout(() => console.log('saved'), 200),
  exit: () => process.exit(7),
  close: () => server.close((error) => console.log(error ?? 'saved')),
  async reraise(signal) {
    await delay(50);
    console.log('saved');
    process.off(signal, handler);
    process.kill(process.pid, signal);
  },
  hang: () => new Promise(() => setInterval(() => undefined, 1000)),
};
const [when, method, name] = HANDLER.split(' ');

function handler(signal) {
  console.log('handler');
  return handlers[name](signal);
}

if (WORKERS !== undefined && cluster.isPrimary) {
  const workers = Array.from({ length: Number(WORKERS) }, () => cluster.fork());
  cluster.on('listening', () => console.log('worker listens'));
  cluster.on('exit', () => console.log('worker exited'));
  process.on('SIGUSR2', () => workers.pop().process.kill('SIGTERM'));
  process.on('SIGHUP', () => workers.pop().disconnect());
} else {
  server.listen(Number(PORT), '127.0.0.1');
  if (when === 'before') process[method]('SIGTERM', handler);
  const close = () =>
    new Promise((resolve) => server.close(resolve)).then(() => console.log(CLOSE));
  const options = { ...JSON.parse(OPTIONS), ...(CLOSE === undefined ? {} : { close }) };
  await rollcall.register(process.env.SERVICE, server, options);
  if (SECOND_COPY !== undefined) {
    const copy = await import(SECOND_COPY);
    await copy.rollcall.register(process.env.SERVICE, server);
  }
  if (when === 'after') process[method]('SIGTERM', handler);
  if (when === 'removed') process[method]('SIGTERM', handler);
  await delay(0);
  if (when === 'removed') process.off('SIGTERM', handler);
  console.log('registered');
}
