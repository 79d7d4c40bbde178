// The Node back end of the differential suite. argv: the port. backend.py has the same routes.
import { createHash } from 'node:crypto';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import { setTimeout as delay } from 'node:timers/promises';

/** Fields that a proxy may add or remove. */
const PER_HOP = /^(connection|keep-alive|te|upgrade|http2-settings|cdn-loop|x-forwarded-.*)$/i;

async function serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const { method, url = '', httpVersion, rawHeaders } = request;
  if (url.startsWith('/refuse')) return void response.writeHead(413, { Connection: 'close' }).end();
  const hash = createHash('sha256');
  for await (const part of request) hash.update(part as Buffer);
  if (url.startsWith('/raw/')) return sendRaw(request.socket, url);
  const fields = rawHeaders.flatMap((name, at) =>
    at % 2 === 0 && !PER_HOP.test(name) ? `${name}: ${rawHeaders[at + 1]}` : [],
  );
  const lines = [`${method} ${url} ${httpVersion}`, ...fields, ...request.rawTrailers];
  response.end(Buffer.from([...lines, hash.digest('hex')].join('\n'), 'latin1'));
}

/** `/raw/A.B` sends the base64url parts A and B in separate writes, then closes. */
async function sendRaw(socket: Duplex, url: string): Promise<void> {
  for (const part of url.slice('/raw/'.length).split('.')) {
    socket.write(Buffer.from(part, 'base64url'));
    await delay(2);
  }
  socket.end();
}

/** Echoes the bytes that follow the request. */
function tunnel(socket: Duplex, head: Buffer, response: string): void {
  socket.on('error', () => undefined).write(response);
  socket.write(head);
  socket.pipe(socket);
}

const server = createServer({ maxHeaderSize: 1 << 20 }, (request, response) => {
  serve(request, response).catch(() => response.destroy());
});
server.maxHeadersCount = 0;
server.on('connect', (_request, socket, head) => tunnel(socket, head, 'HTTP/1.1 200 OK\r\n\r\n'));
server.on('upgrade', ({ url = '' }, socket, head) => {
  if (url.startsWith('/raw/'))
    return void sendRaw(
      socket.on('error', () => undefined),
      url,
    );
  tunnel(socket, head, 'HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n');
});
server.listen(Number(process.argv[2]), '127.0.0.1');
