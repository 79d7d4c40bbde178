// What `leave` does to the connections and requests of a server, over real sockets.
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import http2 from 'node:http2';
import { type AddressInfo, connect, type Socket } from 'node:net';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { Connections } from '../../../../src/client/registration/connections.ts';
import { type RegisterOptions, rollcall, type Rollcall } from '../../../../src/client/sdk.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { startFixture } from '../../api/grpc/server-fixture.ts';
import { pollUntil } from '../../../support/poll.ts';
import { bodyOf } from '../../../support/spawned-program.ts';

let client: Rollcall;
const warnings: string[] = [];
const env = disposeAfterAll(await startFixture());
beforeAll(() => {
  const logger = { info: () => undefined, warn: (line: string) => warnings.push(line) };
  client = rollcall({ endpoints: env.address, logger });
});
afterAll(() => client.close());

const LOCAL = { host: '127.0.0.1', signals: false };
const GET = 'GET / HTTP/1.1\r\nHost: shop\r\n\r\n';
const until = (what: string, condition: () => boolean): Promise<void> =>
  pollUntil(condition, { what });
const deregistered = (id: string): Promise<void> =>
  until('the deregistration', () => env.node.registry.get('default', id) === undefined);

async function register(service: string, options: RegisterOptions = {}) {
  const server = createServer({ keepAliveTimeout: 600_000 }).listen(0, '127.0.0.1');
  return { server, me: await client.register(service, server, { ...LOCAL, ...options }) };
}

async function nextResponse(server: Server): Promise<ServerResponse> {
  const [, response] = (await once(server, 'request')) as [IncomingMessage, ServerResponse];
  return response;
}

async function exchange(server: Server, socket: Socket): Promise<string> {
  socket.write(GET);
  (await nextResponse(server)).end();
  return String(await once(socket, 'data'));
}

/** Holds the drain of a service open, as a TCP proxy does with a connection. */
async function holdDrain(service: string): Promise<Disposable> {
  await client.service(service).ready();
  return client.service(service).pick();
}

describe.concurrent('while a watcher holds the drain', () => {
  test('busy connections get Connection: close, and idle ones are closed', async ({ expect }) => {
    const { server, me } = await register('keep-alive', { drainMs: 600_000 });
    const open = (): Socket => connect(me.port, me.host).resume();
    const [busy, idle, unused] = [open(), open(), open()];
    for (const socket of [idle, busy])
      expect(await exchange(server, socket)).toContain('keep-alive');
    const hold = await holdDrain('keep-alive');
    const closed = Promise.all([busy, idle, unused].map((socket) => once(socket, 'close')));
    const left = me.leave();
    while (!(await exchange(server, busy)).includes('Connection: close'));
    await closed;
    expect(server.listening).toBe(true);
    hold[Symbol.dispose]();
    expect(await left).toEqual({ pending: 0 });
  });

  test('HTTP/2 sessions get GOAWAY and finish their streams', async ({ expect }) => {
    const server = http2.createServer().listen(0, '127.0.0.1');
    const me = await client.register('h2', server, LOCAL);
    const session = http2.connect(`http://127.0.0.1:${me.port}`);
    const request = session.request();
    const [stream] = (await once(server, 'stream')) as [http2.ServerHttp2Stream];
    const hold = await holdDrain('h2');
    const left = me.leave();
    await once(session, 'goaway');
    stream.respond();
    stream.end('ok');
    expect(String(await request.toArray())).toBe('ok');
    hold[Symbol.dispose]();
    expect(await left).toEqual({ pending: 0 });
  });
});

describe.concurrent('a request', () => {
  test('outlives graceMs within drainMs', async ({ expect }) => {
    const { server, me } = await register('long', { drainMs: 60_000, graceMs: 0 });
    const body = bodyOf(me.port, '/');
    const response = await nextResponse(server);
    const left = me.leave();
    await until('the server to close', () => !server.listening);
    setTimeout(() => response.end('ok'), 100);
    expect([await body, await left]).toEqual(['ok', { pending: 0 }]);
  });

  test('is aborted and reported after both', async ({ expect }) => {
    const { server, me } = await register('endless');
    const body = bodyOf(me.port, '/');
    await nextResponse(server);
    expect(await me.leave({ drainMs: 50, graceMs: 50 })).toEqual({ pending: 0, aborted: 1 });
    expect(await body).toBe('ECONNRESET');
    expect(warnings).toContainEqual(expect.stringContaining(`${me.id} aborted 1 open request`));
  });

  test('whose response has ended but is not yet read is not truncated', async ({ expect }) => {
    const { server, me } = await register('download');
    const socket = connect(me.port, me.host);
    socket.write(GET);
    const sizeBytes = 32 << 20;
    (await nextResponse(server)).end(Buffer.alloc(sizeBytes));
    // This one is closed as idle only after the download.
    const unused = connect(me.port, me.host).resume();
    await once(server, 'connection');
    const left = me.leave();
    setTimeout(() => socket.resume(), 800);
    await Promise.all([once(socket, 'close'), once(unused, 'close')]);
    expect(socket.bytesRead).toBeGreaterThan(sizeBytes);
    expect(await left).toEqual({ pending: 0 });
  });

  test('that follows its connection after a delay is served', async ({ expect }) => {
    await using server = createServer((_request, response) => response.end()).listen(
      0,
      '127.0.0.1',
    );
    await once(server, 'listening');
    const connections = new Connections(server);
    connections.drain(() => false);
    const socket = connect((server.address() as AddressInfo).port, '127.0.0.1');
    // The drain closes idle connections several times in between.
    setTimeout(() => socket.write(GET), 200);
    const response = String(await socket.toArray());
    connections.dispose();
    expect(response).toContain('200 OK');
  });

  test('is served for minDrainMs after the deregistration', async ({ expect }) => {
    const { server, me } = await register('polled', { minDrainMs: 600 });
    const startMs = performance.now();
    const closedAfterMs = once(server, 'close').then(() => performance.now() - startMs);
    await me.leave();
    expect(await closedAfterMs).toBeGreaterThan(590);
  });
});

describe.concurrent('the close option', () => {
  test('is called after requests, and an event stream delays it for graceMs', async (context) => {
    let wasFinished: boolean | undefined;
    const close = (): Promise<unknown> => {
      wasFinished = response.writableFinished;
      return once(server.close(), 'close');
    };
    const { server, me } = await register('events', { close, graceMs: 100, drainMs: 600_000 });
    const events = bodyOf(me.port, '/');
    (await nextResponse(server)).writeHead(200, { 'Content-Type': 'text/event-stream' }).write(':');
    const body = bodyOf(me.port, '/');
    const response = await nextResponse(server);
    const left = me.leave();
    setTimeout(() => response.end('ok'), 700);
    context.expect(await left).toEqual({ pending: 0, aborted: 1 });
    context.expect([wasFinished, await body, await events]).toEqual([true, 'ok', 'ECONNRESET']);
  });

  test('of a foreign server follows its drain, and is bounded', async ({ expect }) => {
    const calls: string[] = [];
    const close = (): Promise<never> => new Promise(() => calls.push('close'));
    const server = { port: 9, close, drain: () => calls.push('drain') };
    const me = await client.register('foreign', server, { ...LOCAL, graceMs: 50 });
    expect(await me.leave()).toEqual({ pending: 0, aborted: 1 });
    expect(calls).toEqual(['drain', 'close']);
  });
});

test('server.close() deregisters without waiting for requests', async ({ expect }) => {
  const { server, me } = await register('closing');
  const body = bodyOf(me.port, '/');
  const response = await nextResponse(server);
  server.close();
  await deregistered(me.id);
  response.end('ok');
  expect(await body).toBe('ok');
});
