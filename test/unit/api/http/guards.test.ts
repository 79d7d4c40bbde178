// Checks that run before a route: CORS, size limits, timeouts and malformed requests.
import { connect, type Socket } from 'node:net';
import { describe, expect, test } from 'vitest';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { pollUntil } from '../../../support/poll.ts';
import { readEvents } from './event-reader.ts';
import { startHttpFixture } from './http-fixture.ts';

// The Origin check must hold even for a name that passes the Host check.
const http = disposeAfterAll(
  await startHttpFixture({ origins: ['https://dash.example'], hosts: ['evil.example'] }),
);

const plain = { service_name: 'payment', instance_id: 'g1', host: '10.0.0.1', port: 8080 };

/**
 * Sends the bytes, then repeats `more` for as long as the server reads. Resolves with the response
 * once the server closes the connection.
 */
function exchange(
  bytes: string,
  more?: Buffer,
): Promise<{ readonly text: string; readonly sent: number }> {
  return new Promise((resolve) => {
    const socket = connect(http.port, '127.0.0.1');
    let text = '';
    const flood = (): void => {
      if (more === undefined) return;
      while (socket.writable && socket.write(more));
    };
    socket.on('data', (chunk) => (text += chunk.toString()));
    socket.on('drain', flood);
    socket.on('error', () => undefined);
    socket.on('close', () => resolve({ text, sent: socket.bytesWritten }));
    socket.write(bytes);
    flood();
  });
}

const withPort = (text: string): string => text.replace('PORT', String(http.port));

describe('CORS', () => {
  test.for([
    ['https://dash.example', undefined],
    ['http://127.0.0.1:PORT', undefined],
    ['http://localhost:PORT', 'localhost:PORT'],
    // Same origin through a published port: no member has this address.
    ['http://10.1.2.3:9000', '10.1.2.3:9000'],
  ])('allows %s', async ([origin = '', host]) => {
    const { text } = await exchange(
      `GET /v1/services HTTP/1.1\r\nhost: ${withPort(host ?? '127.0.0.1:PORT')}\r\norigin: ${withPort(origin)}\r\nconnection: close\r\n\r\n`,
    );
    expect(text).toMatch(/^HTTP\/1\.1 200 /);
    expect(text).toContain(`access-control-allow-origin: ${withPort(origin)}\r\n`);
  });

  test.for([
    ['http://evil.example', '127.0.0.1'],
    ['null', '127.0.0.1'],
    ['http://127.0.0.1:1', '127.0.0.1'],
    // DNS rebinding.
    ['http://evil.example:7402', 'evil.example:7402'],
  ])('rejects %s', async ([origin, host]) => {
    const body = JSON.stringify(plain);
    const { text } = await exchange(
      `POST /register HTTP/1.1\r\nhost: ${host}\r\norigin: ${origin}\r\nconnection: close\r\ncontent-length: ${body.length}\r\n\r\n${body}`,
    );
    expect(text).toMatch(/^HTTP\/1\.1 403 /);
    expect(text).toContain('permission_denied: this origin is not allowed');
    expect((await http.fetch('/instances/g1')).status).toBe(404);
  });

  test('allows reading an event stream', async () => {
    const origin = 'https://dash.example';
    await using events = await readEvents(`${http.url}/services/payment/watch`, { origin });
    expect([events.status, events.headers.get('access-control-allow-origin')]).toEqual([
      200,
      origin,
    ]);
  });

  test('responds to preflight requests', async () => {
    const { status, headers } = await http.fetch('/register', {
      method: 'OPTIONS',
      headers: { origin: 'https://dash.example' },
    });
    expect([status, headers.get('access-control-allow-methods')]).toEqual([
      204,
      'GET, POST, PUT, DELETE',
    ]);
  });
});

const expect100 = (length: number): string =>
  `POST /register HTTP/1.1\r\nhost: a\r\nexpect: 100-continue\r\nconnection: close\r\ncontent-length: ${length}\r\n\r\n`;

describe('a request over a limit is rejected without reading the rest', () => {
  const MAX_SENT = 16 * 1024 * 1024;
  const [block, chunk] = [Buffer.alloc(65_536, ' '), Buffer.from(`100\r\n${' '.repeat(256)}\r\n`)];

  test.for<readonly [request: string, headers: string, status: number]>([
    ['POST /register', 'content-length: 10000000000', 413],
    ['POST /register', 'transfer-encoding: chunked', 413],
    ['POST /v1/register/batch', 'content-length: 1048577', 413],
    ['POST /nowhere', 'content-length: 10000000000', 413],
    ['GET /services', 'content-length: 10000000000', 413],
    ['GET /services', 'transfer-encoding: chunked', 200],
    ['POST /register', 'origin: http://evil.example\r\ntransfer-encoding: chunked', 403],
  ])('%s with %s: %i', async ([request, headers, status]) => {
    const more = headers.includes('chunked') ? Buffer.concat(Array(256).fill(chunk)) : block;
    const { text, sent } = await exchange(
      `${request} HTTP/1.1\r\nhost: a\r\n${headers}\r\n\r\n`,
      more,
    );
    expect(text).toMatch(new RegExp(`^HTTP/1\\.1 ${status} `));
    expect(sent).toBeLessThan(MAX_SENT);
  });

  test('Expect: 100-continue gets 413 instead of 100', async () => {
    expect((await exchange(expect100(65_537))).text).toMatch(/^HTTP\/1\.1 413 /);
    expect((await exchange(`${expect100(2)}{}`)).text).toMatch(
      /^HTTP\/1\.1 100 Continue\r\n\r\nHTTP/,
    );
  });

  test('oversized headers', async () => {
    const { text } = await exchange(
      `GET /services HTTP/1.1\r\nhost: a\r\nx: ${'a'.repeat(20_000)}\r\n\r\n`,
    );
    expect(text).toMatch(/^HTTP\/1\.1 431 /);
    expect(text).toContain('headers: too large, limit 16384 bytes');
  });
});

test('HTTP and gRPC connections share one limit', async () => {
  await using few = await startHttpFixture({ limits: { connections: 10 } });
  const grpc = Number(few.env.address.split(':')[1]);
  let closed = 0;
  const open = (port: number, count: number): readonly Socket[] =>
    Array.from({ length: count }, () =>
      connect(port, '127.0.0.1')
        .on('error', () => undefined)
        .on('close', () => (closed += 1))
        .resume(),
    );
  const sockets = [...open(few.port, 6), ...open(grpc, 6)];
  await pollUntil(() => closed === 2, { what: 'two to be closed', timeoutMs: 5000 });
  sockets.push(...open(few.port, 1), ...open(grpc, 1));
  await pollUntil(() => closed === 4, { what: 'further ones to be closed', timeoutMs: 5000 });
  for (const socket of sockets) socket.destroy();
  await pollUntil(() => closed === 14, { what: 'all to close', timeoutMs: 5000 });
  expect((await few.fetch('/healthz')).status).toBe(200);
});

test('a compressed body is rejected as unsupported', async () => {
  const { status, json } = await http.send('POST', '/register', plain, {
    'content-encoding': 'gzip',
  });
  expect([status, json]).toMatchObject([
    415,
    { error: { message: 'content-encoding: is not supported: send the body uncompressed' } },
  ]);
});

test.for([['PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'], ['\u0016\u0003\u0001\u0002\u0000\r\n\r\n']])(
  'input that is not HTTP/1.1 gets an explanatory error: %j',
  async ([bytes = '']) => {
    const { text } = await exchange(bytes);
    expect(text).toContain('request: is not HTTP/1.1; this port accepts neither TLS nor gRPC');
  },
);

const HOST = 'Host: 127.0.0.1\r\n';
test.for([
  ['request: the URL', `GET /v1/services?tag=ü HTTP/1.1\r\n${HOST}\r\n`],
  ['request: the URL', `GET /v1/services?tag=a b HTTP/1.1\r\n${HOST}\r\n`],
  [
    'headers: contain an invalid character',
    `GET / HTTP/1.1\r\n${HOST}Authorization: Bearer rct_a\r\r\nAccept: */*\r\n\r\n`,
  ],
  [
    'headers: contain an invalid character',
    `GET / HTTP/1.1\r\n${HOST}Authorization: rct_\u0001\r\n\r\n`,
  ],
] as const)('an invalid character is reported as %s: %j', async ([problem, bytes]) => {
  expect((await exchange(bytes)).text).toContain(problem);
});

test.for<readonly [method: string, path: string, status: number, allow?: string]>([
  ['GET', '/nowhere', 404],
  ['POST', '/v1/services', 405, 'GET, HEAD'],
  ['HEAD', '/services/a/watch', 405, 'GET'],
  ['PATCH', '/instances/a', 405, 'DELETE, GET, HEAD'],
  ['HEAD', '/v1/services/', 200],
  ['GET', '/instances/%zz', 400],
  ['GET', `/instances/${'a'.repeat(9000)}`, 414],
  ['GET', '/metrics', 200],
])('%s %s', async ([method, path, status, allow]) => {
  const response = await http.fetch(path, { method });
  expect([response.status, response.headers.get('allow') ?? undefined]).toEqual([status, allow]);
});

test('user input is never returned as HTML or logged', async () => {
  const { headers, text } = await http.send('POST', '/register', { ...plain, '<script>': 1 });
  expect(headers.get('content-type')).toBe('application/json; charset=utf-8');
  expect(headers.get('x-content-type-options')).toBe('nosniff');
  expect(text).toContain('<script>: no such field');
  expect(http.logged).toEqual([]);
});
