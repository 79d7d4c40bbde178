// Responds with its first argument after 50 ms. After SIGTERM, it finishes its requests and exits.
import { createServer } from 'node:http';

const server = createServer((_request, response) => {
  setTimeout(() => {
    if (!server.listening) response.setHeader('connection', 'close');
    response.end(process.argv[2]);
  }, 50);
}).listen(80);

process.on('SIGTERM', () => server.close());
