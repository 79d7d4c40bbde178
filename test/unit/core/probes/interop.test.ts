// Responses that curl accepts pass, and a check that fails names the cause.
import { once } from 'node:events';
import { createSecureServer, createServer, type ServerHttp2Stream } from 'node:http2';
import { createServer as createHttpsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { describe, expect, test } from 'vitest';
import { interfaceAddresses } from '../../../../src/integrations/dns/local-addresses.ts';
import {
  type CheckTarget,
  EMPTY_GRPC_TARGET,
  EMPTY_HTTP_TARGET,
} from '../../../../src/core/registry/index.ts';
import { cert, key } from './certificate.ts';
import { httpsInstance, listening, tcpInstance } from './instances.ts';
import { probe } from './probe.ts';

async function check(port: number, target: CheckTarget, host?: string): Promise<string> {
  const { result, output } = await probe(port, target, 10_000, host);
  return `${result}: ${output}`;
}

const HTTPS = { ...EMPTY_HTTP_TARGET, tls: true };
const headersOf = (count: number, bytes: number): [string, string][] =>
  Array.from({ length: count }, (_, index) => [`x-${index}`, 'a'.repeat(bytes)]);
const withHeaders = (count: number, bytes: number): string => {
  const lines = headersOf(count, bytes).map((header) => `${header.join(': ')}\r\n`);
  return `HTTP/1.1 200 OK\r\n${lines.join('')}\r\nok`;
};

test.for([
  ['LF line ends', 'HTTP/1.1 200 OK\nContent-Length: 2\n\nok', 'passed: 200'],
  ['LF and no headers', 'HTTP/1.0 200 OK\n\nok', 'passed: 200'],
  ['LF and no reason phrase', 'HTTP/1.1 200\n\nok', 'passed: 200'],
  ['mixed line ends', 'HTTP/1.1 200 OK\r\nA: b\nContent-Length: 2\r\n\nok', 'passed: 200'],
  ['LF and status 503', 'HTTP/1.1 503 Busy\n\nok', 'failed: 503'],
  [
    'LF in chunks',
    'HTTP/1.1 200 OK\nTransfer-Encoding: chunked\n\n1\no\n1\nk\n0\n\n',
    'passed: 200',
  ],
  ['a folded header', 'HTTP/1.1 200 OK\r\nA: b\r\n c\r\n\r\nok', 'passed: 200'],
  ['a control character in a header', 'HTTP/1.1 200 OK\r\nA: b\x01\r\n\r\nok', 'passed: 200'],
  [
    'a blank in a header name',
    'HTTP/1.1 200 OK\r\nA b : c\r\n\r\nok',
    'failed: invalid HTTP response: header syntax',
  ],
  [
    'Content-Length twice',
    'HTTP/1.1 200 OK\r\nContent-Length: 2\r\nContent-Length: 2\r\n\r\nok',
    'failed: invalid HTTP response: Content-Length',
  ],
  [
    'Content-Length beside chunks',
    'HTTP/1.1 200 OK\r\nContent-Length: 9\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n',
    'passed: 200',
  ],
  ['an interim response', 'HTTP/1.1 103 Early Hints\n\nHTTP/1.1 200 OK\n\nok', 'passed: 200'],
  ['250 KB of headers', withHeaders(50, 5000), 'passed: 200'],
  ['400 KB of headers', withHeaders(80, 5000), 'failed: response headers exceed 300 KiB'],
  ['another protocol', 'SSH-2.0-OpenSSH_9.2\r\n', 'failed: no HTTP answer'],
] as const)('a response with %s', async ([, response, outcome]) => {
  const port = await tcpInstance((socket) => socket.once('data', () => socket.end(response)));
  expect(await check(port, { ...EMPTY_HTTP_TARGET, bodyContains: 'ok' })).toBe(outcome);
});

test('an HTTP/2 response may have many large headers', async () => {
  const server = createSecureServer({ key, cert, maxSendHeaderBlockLength: 1 << 20 });
  server.on('stream', (stream: ServerHttp2Stream) =>
    stream.respond(Object.fromEntries(headersOf(200, 400)), { endStream: true }),
  );
  expect(await check(await listening(server), HTTPS)).toBe('passed: 200');
});

test('SNI has no trailing dot (RFC 6066), and the Host header keeps it', async () => {
  const seen: unknown[] = [];
  const port = await httpsInstance((request, response) => {
    seen.push((request.socket as TLSSocket).servername, request.headers.host);
    response.end();
  });
  expect(await check(port, { ...HTTPS, host: 'pay.example.:8443' })).toBe('passed: 200');
  expect(seen).toEqual(['pay.example', 'pay.example.:8443']);
});

describe.for(['TLSv1.2', 'TLSv1.3'] as const)('a %s server', (maxVersion) => {
  const options = { key, cert, maxVersion, requestCert: true };
  const cause = /^failed: .*requires? a client certificate/;

  test('that requires a client certificate is named as the cause', async () => {
    expect(await check(await listening(createHttpsServer(options)), HTTPS)).toMatch(cause);
    const grpc = await listening(createSecureServer(options));
    expect(await check(grpc, { ...EMPTY_GRPC_TARGET, tls: true })).toMatch(cause);
  });

  test('that only requests one passes', async () => {
    const optional = { ...options, rejectUnauthorized: false };
    const port = await listening(createHttpsServer(optional, (_, response) => response.end()));
    expect(await check(port, HTTPS)).toBe('passed: 200');
  });
});

const SERVING = Buffer.from([0, 0, 0, 0, 2, 0x08, 1]);

function respond(stream: ServerHttp2Stream, body: Buffer, status: string | undefined): void {
  stream.on('error', () => undefined).resume();
  stream.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: status !== undefined });
  stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': status }));
  stream.end(body);
}

test.for([
  ['SERVING and status 0', SERVING, '0', 'passed: SERVING'],
  ['SERVING and status 13', SERVING, '13', 'failed: INTERNAL'],
  ['SERVING and an empty status', SERVING, '', 'failed: invalid gRPC status'],
  ['SERVING and no status', SERVING, undefined, 'failed: SERVING, but no gRPC status'],
  ['no message and status 0', Buffer.alloc(0), '0', 'failed: no HealthCheckResponse'],
] as const)('a gRPC response with %s', async ([, body, status, outcome]) => {
  const server = createServer().on('stream', (stream: ServerHttp2Stream) =>
    respond(stream, body, status),
  );
  expect(await check(await listening(server), EMPTY_GRPC_TARGET)).toBe(outcome);
});

test('a gRPC check of an IPv6 address has brackets in :authority', async ({ skip }) => {
  skip(!interfaceAddresses().includes('::1'), 'this host has no IPv6');
  let authority: string | undefined;
  const server = createServer().on('stream', (stream: ServerHttp2Stream, headers) => {
    authority = headers[':authority'];
    respond(stream, SERVING, '0');
  });
  await once(server.listen(0, '::1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const outcome = await check(port, EMPTY_GRPC_TARGET, '::1');
  server.close();
  expect([outcome, authority]).toEqual(['passed: SERVING', `[::1]:${port}`]);
});
