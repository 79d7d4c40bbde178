// Fails if Node or a library no longer has an interface of docs/development/source.md.
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import {
  Agent,
  ClientRequest,
  IncomingMessage,
  Server as HttpServer,
  ServerResponse,
} from 'node:http';
import { createRequire } from 'node:module';
import { type AddressInfo, connect, Socket } from 'node:net';
import { createServer } from 'node:tls';
import { Channel, ChannelCredentials, experimental, Server } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { createInjector } from '../../src/shared/net/grpc/grpc-js-session.ts';

const require = createRequire(import.meta.url);

test.for([
  ['addRequest', Agent.prototype],
  ['onSocket', ClientRequest.prototype],
  ['createCall', Channel.prototype],
  ['_createSecureConnector', ChannelCredentials.createInsecure()],
  ['createCertificateProviderChannelCredentials', experimental],
] as const)('%s is a function', ([name, owner]) => {
  expect(Reflect.get(owner, name)).toBeTypeOf('function');
});

test('a ServerResponse has _header and shouldKeepAlive', () => {
  const response = new ServerResponse(new IncomingMessage(new Socket()));
  expect(response.shouldKeepAlive).toBeTypeOf('boolean');
  expect(Reflect.get(response.writeHead(200, { A: 'b' }), '_header')).toContain('\r\nA: b\r\n');
});

test('a pipelined ServerResponse has no socket until its socket event', async () => {
  const seen: string[] = [];
  await using server = new HttpServer(({ url }, response) => {
    if (response.socket === null) response.once('socket', () => seen.push(url ?? ''));
    setImmediate(() => response.end());
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1');
  client.write('GET /1 HTTP/1.1\r\nHost: a\r\n\r\nGET /2 HTTP/1.0\r\n\r\n');
  await once(client.resume(), 'close');
  expect(seen).toEqual(['/2']);
});

test('after a failed handshake, the _parent of a TLSSocket is its TCP socket', async () => {
  await using server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1');
  client.on('error', () => undefined).end('not a handshake');
  const [[tcp], [, tls]] = await Promise.all([
    once(server, 'connection'),
    once(server, 'tlsClientError'),
  ]);
  client.destroy();
  expect(Reflect.get(tls, '_parent')).toBe(tcp);
});

test('a connection leads to the HTTP/2 server inside grpc-js', () => {
  const server = new Server();
  expect(() => createInjector(server)).not.toThrow();
  server.forceShutdown();
});

test('grpc-js has its files in build/src', () => {
  expect(require.resolve('@grpc/grpc-js')).toMatch(/build.src.index\.js$/);
  expect(() => require.resolve('@grpc/grpc-js/build/src/channelz.js')).not.toThrow();
});

test.for(['--heap-growing-percent', '--optimize-for-size'])('V8 has the flag %s', (flag) => {
  expect(execFileSync(process.execPath, ['--v8-options'], { encoding: 'utf8' })).toContain(
    `${flag} `,
  );
});

test('resetting --max-semi-space-size lets a worker thread have its own limit', () => {
  const script = `
    const start = () => new Promise((resolve) => {
      const code = "require('worker_threads').parentPort.postMessage(require('v8').getHeapStatistics().heap_size_limit)";
      const resourceLimits = { maxYoungGenerationSizeMb: 6 };
      new (require('worker_threads').Worker)(code, { eval: true, resourceLimits }).on('message', resolve);
    });
    start().then(async (before) => {
      require('v8').setFlagsFromString('--max-semi-space-size=0');
      console.log(String((before - (await start())) / 2 ** 20));
    });`;
  const savedMb = execFileSync(process.execPath, ['--max-semi-space-size=16', '-e', script]);
  expect(Number(savedMb)).toBeGreaterThanOrEqual(24);
});
