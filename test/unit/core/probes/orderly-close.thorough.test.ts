// A check ends its connection like a well-behaved client: the service sees a FIN, never a reset.
import { once } from 'node:events';
import {
  createSecureServer,
  createServer as createHttp2Server,
  type ServerHttp2Stream,
} from 'node:http2';
import { createServer, type Socket } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import { promisify } from 'node:util';
import { describe, expect, test } from 'vitest';
import { EMPTY_GRPC_TARGET, EMPTY_HTTP_TARGET } from '../../../../src/core/registry/index.ts';
import { cert, key } from './certificate.ts';
import { listening } from './instances.ts';
import { probe } from './probe.ts';

/** A server whose side of the one connection is scripted by the test. */
async function scriptedServer(tls: boolean) {
  const accepted = Promise.withResolvers<Socket>();
  const closed = Promise.withResolvers<string>();
  const accept = (socket: Socket): void => {
    let ending = 'closed without a FIN';
    socket.on('end', () => (ending = 'FIN'));
    socket.on('error', (error: NodeJS.ErrnoException) => (ending = String(error.code)));
    socket.on('close', () => closed.resolve(ending));
    accepted.resolve(socket.resume());
  };
  const server = tls
    ? createTlsServer({ key, cert, allowHalfOpen: true }, accept)
    : createServer({ allowHalfOpen: true }, accept);
  server.on('tlsClientError', (error: Error) => closed.resolve(error.message));
  return { port: await listening(server), accepted: accepted.promise, closed: closed.promise };
}

/** One write at a time: a closed peer resets the first, which makes a later one fail. */
async function writeLines(socket: Socket, count = 20): Promise<void> {
  const write = promisify<string, void>(socket.write.bind(socket));
  for (let line = 0; line < count; line++) {
    await write(`${'x'.repeat(999)}\n`);
    await new Promise(setImmediate);
  }
}

async function peerFinished(socket: Socket): Promise<void> {
  if (!socket.readableEnded) await once(socket, 'end');
}

test('a TCP check sends a FIN, and reads what the service sends before and after it', async () => {
  const { port, accepted, closed } = await scriptedServer(false);
  const outcome = probe(port, { kind: 'tcp', port: 0 });
  const socket = await accepted;
  socket.write('220 ready\r\n');
  expect(await outcome).toMatchObject({ result: 'passed' });
  await peerFinished(socket);
  await writeLines(socket);
  socket.end();
  expect(await closed).toBe('FIN');
});

describe.for([false, true])('an HTTP check (TLS: %s)', (tls) => {
  const target = { ...EMPTY_HTTP_TARGET, tls };

  test.for([
    ['HTTP/1.0 200 OK\r\n\r\n', 'passed'],
    ['HTTP/1.1 503 Unavailable\r\nContent-Length: 20000\r\n\r\n', 'failed'],
  ] as const)('reads a body that arrives after the result: %j', async ([head, result]) => {
    const { port, accepted, closed } = await scriptedServer(tls);
    const outcome = probe(port, target);
    const socket = await accepted;
    socket.write(head);
    expect(await outcome).toMatchObject({ result });
    await writeLines(socket, 19);
    expect(socket.readableEnded, 'no FIN before the response is complete').toBe(false);
    await writeLines(socket, 1);
    socket.end();
    expect(await closed).toBe('FIN');
  });

  test.for([
    ['a response beyond the limit', `HTTP/1.0 200 OK\r\n\r\n${'x'.repeat(200_000)}`],
    ['a response that is not HTTP', '220 smtp.example ESMTP\r\n'],
    ['a keep-alive response', 'HTTP/1.1 204 No Content\r\nConnection: keep-alive\r\n\r\n'],
  ] as const)('closes without a reset after %s', async ([, response]) => {
    const { port, accepted, closed } = await scriptedServer(tls);
    const outcome = probe(port, target, 60_000);
    const socket = await accepted;
    socket.write(response);
    await outcome;
    await peerFinished(socket);
    await writeLines(socket);
    socket.end();
    expect(await closed).toBe('FIN');
  });

  test('accepts a response that comes after the timeout', async () => {
    const { port, accepted, closed } = await scriptedServer(tls);
    expect(await probe(port, target, 1000)).toMatchObject({ output: 'timed out after 1000 ms' });
    const socket = await accepted;
    await peerFinished(socket);
    await writeLines(socket, 3);
    socket.end();
    expect(await closed).toBe('FIN');
  });

  test('cuts off a response that never ends', async () => {
    const { port, accepted, closed } = await scriptedServer(tls);
    const outcome = probe(port, target, 60_000);
    const socket = await accepted;
    socket.write('HTTP/1.0 200 OK\r\n\r\n');
    await expect(writeLines(socket, 20_000)).rejects.toThrow();
    expect(await outcome).toMatchObject({ result: 'passed' });
    await closed;
  });
});

test('a connection that the service never closes is closed after the timeout', async () => {
  const { port, accepted, closed } = await scriptedServer(false);
  await probe(port, { kind: 'tcp', port: 0 }, 300);
  const socket = await accepted;
  // Only a write reveals that a half-closed peer is gone.
  await expect.poll(() => socket.write('x') && socket.writable).toBe(false);
  expect(await closed).toMatch(/EPIPE|ECONNRESET/);
});

test('a rejected certificate gets an orderly close and no request', async () => {
  const { port, accepted, closed } = await scriptedServer(true);
  await probe(port, { ...EMPTY_HTTP_TARGET, tls: true, tlsVerify: true });
  const socket = await accepted;
  await peerFinished(socket);
  expect(socket.bytesRead).toBe(0);
  socket.end();
  expect(await closed).toBe('FIN');
});

describe.for([false, true])('a gRPC check (TLS: %s)', (tls) => {
  async function healthServer(responds: boolean) {
    const server = tls ? createSecureServer({ key, cert }) : createHttp2Server();
    const events: string[] = [];
    const closed = Promise.withResolvers<readonly string[]>();
    server.on('session', (session) => {
      session.once('goaway', (code) => events.push(`GOAWAY ${code}`));
      session.on('error', (error) => events.push(error.message));
      session.on('close', () => closed.resolve(events));
    });
    server.on('stream', (stream: ServerHttp2Stream) => {
      stream.resume().on('close', () => events.push(`stream closed with ${stream.rstCode}`));
      if (!responds) return;
      stream.respond({ ':status': 200 }, { waitForTrailers: true });
      stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
      stream.write(Buffer.from([0, 0, 0, 0, 2, 0x08, 1]), () => stream.end());
    });
    return { port: await listening(server), closed: closed.promise };
  }

  test('waits for the trailers, and sends GOAWAY', async () => {
    const { port, closed } = await healthServer(true);
    expect(await probe(port, { ...EMPTY_GRPC_TARGET, tls })).toMatchObject({ result: 'passed' });
    expect((await closed).toSorted()).toEqual(['GOAWAY 0', 'stream closed with 0']);
  });

  test('cancels a call that times out, and sends GOAWAY', async () => {
    const { port, closed } = await healthServer(false);
    await probe(port, { ...EMPTY_GRPC_TARGET, tls }, 1000);
    expect((await closed).toSorted()).toEqual(['GOAWAY 0', 'stream closed with 8']);
  });
});
