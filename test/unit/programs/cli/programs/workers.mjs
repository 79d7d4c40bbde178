// A cluster primary that stops its worker gracefully on the first SIGTERM, SIGINT or SIGUSR2. The
// worker has no signal handler, and takes 1000 ms for a request.
import cluster from 'node:cluster';
import { createServer } from 'node:http';

if (cluster.isPrimary) {
  cluster.fork();
  for (const signal of ['SIGTERM', 'SIGINT', 'SIGUSR2']) {
    process.once(signal, () => {
      console.log(`primary got ${signal}`);
      cluster.disconnect();
    });
  }
} else {
  createServer((_request, response) => {
    console.log('request');
    setTimeout(() => response.end('ok'), 1000);
  }).listen(Number(process.env.PORT), '127.0.0.1');
}
