// A drain waits for the last byte of the SDK's requests to the instance, and for nothing else.
import { once } from 'node:events';
import { request, type ServerResponse } from 'node:http';
import { connect, type Socket } from 'node:net';
import { expect, test } from 'vitest';
import { rollcall, type Rollcall, type Service } from '../../../../src/client/sdk.ts';
import { MAX_IN_USE } from '../../../../src/shared/model/protocol/instances-in-use.ts';
import { rpc } from '../../../support/grpc-client.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { instance, startFixture } from '../../api/grpc/server-fixture.ts';
import { pollUntil } from '../../../support/poll.ts';
import { serve } from '../adapters/http-instances.ts';

/** The timeout of a drain that is expected to end with a pending watcher. */
const SHORT_MS = 200;
const LONG_MS = 20_000;

const node = disposeAfterAll(await startFixture({ limits: { drainMinMs: 100 } }));
const registry = node.registry();

const until = (what: string, holds: () => boolean): Promise<void> =>
  pollUntil(holds, { what, timeoutMs: LONG_MS });

async function register(service: string, id: string, address = '127.0.0.1:9'): Promise<void> {
  const [host, port] = address.split(':');
  const record = instance({ service_name: service, instance_id: id, host, port, ttl_ms: 300_000 });
  await rpc(registry, 'register', { instance: record });
}

/** Deregisters the instance, or repeats that, and returns the number of pending watchers. */
async function drain(id: string, timeoutMs: number): Promise<number> {
  const sent = { instance_id: id, drain: { timeout_ms: timeoutMs } };
  const response = await rpc(registry, 'deregister', sent);
  return response.watchers_pending;
}

async function watched(client: Rollcall, name: string, min = 1): Promise<Service> {
  const service = client.service(name, { policy: 'round-robin' });
  await service.ready({ min });
  return service;
}

/** Starts a drain, and expects it to be pending after the client has applied the removal. */
async function expectHeld(service: Service, id: string): Promise<void> {
  await drain(id, SHORT_MS);
  await until('the removal', () => service.instances.every((one) => one.id !== id));
  expect(await drain(id, SHORT_MS)).toBe(1);
}

test('a drain waits for the last byte of a response', async () => {
  const started = Promise.withResolvers<ServerResponse>();
  await using server = await serve((_request, response) => {
    response.write('first ');
    started.resolve(response);
  });
  await register('files', 'files-1', server.address);
  await using client = rollcall({ endpoints: node.address });
  const files = await watched(client, 'files');
  const body = (await files.fetch('/')).text();
  await expectHeld(files, 'files-1');
  (await started.promise).end('last');
  expect(await drain('files-1', LONG_MS)).toBe(0);
  expect(await body).toBe('first last');
});

test('a drain waits for a request that followed a redirect', async () => {
  const started = Promise.withResolvers<ServerResponse>();
  await using server = await serve(({ url }, response) => {
    if (url === '/old') response.writeHead(302, { location: '/new' }).end();
    else started.resolve(response);
  });
  await register('moved', 'moved-1', server.address);
  await using client = rollcall({ endpoints: node.address });
  const moved = await watched(client, 'moved');
  const fetched = moved.fetch('/old');
  const response = await started.promise;
  await expectHeld(moved, 'moved-1');
  response.end('ok');
  expect(await drain('moved-1', LONG_MS)).toBe(0);
  expect(await (await fetched).text()).toBe('ok');
});

test('a drain waits for an upgraded connection of the HTTP agent', async () => {
  await using server = await serve(() => undefined);
  server.server.on('upgrade', (_request, socket) => {
    socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\n');
    socket.pipe(socket);
  });
  await register('chat', 'chat-1', server.address);
  await using client = rollcall({ endpoints: node.address });
  const chat = await watched(client, 'chat');
  const options = { agent: client.httpAgent(), headers: { connection: 'upgrade', upgrade: 'x' } };
  const upgrade = request('http://chat/', options).end();
  const [, socket] = (await once(upgrade, 'upgrade')) as [unknown, Socket];
  await expectHeld(chat, 'chat-1');
  socket.destroy();
  expect(await drain('chat-1', LONG_MS)).toBe(0);
});

test('a long request does not hold the drains of other instances', async () => {
  await register('pair', 'pair-1');
  await register('pair', 'pair-2');
  await using client = rollcall({ endpoints: node.address });
  const pair = await watched(client, 'pair', 2);
  using picked = pair.pick();
  const { id } = picked.instance;
  await expectHeld(pair, id);
  expect(await drain(id === 'pair-1' ? 'pair-2' : 'pair-1', LONG_MS)).toBe(0);
  expect(await drain(id, SHORT_MS)).toBe(1);
});

test('a hold survives the merging of watches', async () => {
  await until('no watch', () => node.node.watches.count === 0);
  await register('merged', 'merged-1');
  await using client = rollcall({ endpoints: node.address });
  const merged = await watched(client, 'merged');
  const picked = merged.pick();
  await watched(client, 'second', 0);
  await watched(client, 'third', 0);
  const drained = drain('merged-1', LONG_MS).then((pending) => ({ pending, isReleased }));
  let isReleased = false;
  await until('the merge', () => node.node.watches.count <= 2);
  expect(await drain('merged-1', SHORT_MS)).toBeGreaterThan(0);
  isReleased = true;
  picked[Symbol.dispose]();
  expect(await drained).toEqual({ pending: 0, isReleased: true });
});

test('more instances in use than an acknowledgement lists are all held', async () => {
  const ids = Array.from({ length: MAX_IN_USE + 1 }, (_, at) => `many-${at}`);
  await Promise.all(ids.map((id) => register('many', id)));
  await using client = rollcall({ endpoints: node.address });
  const many = await watched(client, 'many', ids.length);
  const picks = ids.map(() => many.pick());
  await Promise.all(ids.map((id) => drain(id, SHORT_MS)));
  await expectHeld(many, 'many-0');
  await expectHeld(many, `many-${MAX_IN_USE}`);
  for (const picked of picks) picked[Symbol.dispose]();
  expect(await drain('many-0', LONG_MS)).toBe(0);
});

test('a draining server keeps idle connections open for 3 s while a watcher is pending', async () => {
  await using server = await serve((_request, response) => response.end('ok'));
  server.server.keepAliveTimeout = 0;
  await using client = rollcall({ endpoints: node.address });
  const options = { host: '127.0.0.1', signals: false };
  const me = await client.register('idle', server.server, options);
  const picked = (await watched(client, 'idle')).pick();
  const socket = connect(picked.port, picked.host);
  socket.write('GET / HTTP/1.1\r\nHost: idle\r\n\r\n');
  await once(socket, 'data');
  const beganMs = performance.now();
  const left = me.leave();
  await once(socket.resume(), 'close');
  expect(performance.now() - beganMs).toBeGreaterThanOrEqual(3000);
  picked[Symbol.dispose]();
  expect(await left).toEqual({ pending: 0 });
});
