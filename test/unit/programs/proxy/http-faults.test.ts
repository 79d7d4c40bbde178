// Instances and clients that misbehave: irregular framing, surplus responses and stalled transfers.
import type { Socket } from 'node:net';
import { describe, test } from 'vitest';
import { processRuntime } from '../../../../src/client/core/process.ts';
import { pollUntil } from '../../../support/poll.ts';
import { dialTo, httpProxy, rawInstance, readUntil } from './proxy-fixture.ts';

const timeoutMs = 20_000;
const GET = 'GET / HTTP/1.1\r\nHost: a\r\n\r\n';
const CHUNKS = '2\r\nhi\r\n0\r\n\r\n';
const ok = (fields: string, body: string): string => `HTTP/1.1 200 OK\r\n${fields}\r\n\r\n${body}`;
const sized = (body: string): string => ok(`Content-Length: ${body.length}`, body);
/** Pooled connections never expire. */
const runtime = { ...processRuntime, now: (): number => 0 };

function call(socket: Socket, request: string, length?: number): Promise<string> {
  socket.write(request, 'latin1');
  return readUntil(socket, length);
}

const allClosed = (sockets: readonly Socket[]): Promise<unknown> =>
  pollUntil(() => sockets.every((one) => one.destroyed), { what: 'the close', timeoutMs });

describe.concurrent('the framing of a response', () => {
  test.for([
    'Transfer-Encoding: chunked\t',
    'Transfer-Encoding: chunked,',
    'Transfer-Encoding: ,\tchunked , ,',
    'Transfer-Encoding: chunked\r\nTransfer-Encoding: ,',
    'Transfer-Encoding: chunked\t\r\nContent-Length: 1\r\nContent-Length: 1',
    'Content-Length: 2\r\ncontent-length: 2\r\nContent-Length: 02',
    'Content-Length: 2, 2',
    'Content-Length: 2\t',
    'Transfer-Encoding: ,\r\nContent-Length: 2',
  ])('is repaired: %j', async (fields, { expect }) => {
    const isChunked = fields.includes('chunked');
    const response = ok(fields, isChunked ? CHUNKS : 'hi');
    const expected = isChunked ? ok('Transfer-Encoding: chunked', CHUNKS) : sized('hi');
    await using instance = await rawInstance((socket) => socket.write(response));
    await using env = await httpProxy([instance]);
    const client = dialTo(env.port);
    expect(await call(client, GET, expected.length)).toBe(expected);
    expect(await call(client, GET, expected.length)).toBe(expected);
  });

  test.for([
    'Content-Length: 2\r\nContent-Length: 3',
    'Content-Length: 2, 3',
    'Content-Length: 1\t2',
    'Content-Length:\r\n2',
    `Content-Length: ${'9'.repeat(20)}`,
    'Transfer-Encoding: gzip chunked',
    'Transfer-Encoding: chunked\v',
    'Transfer-Encoding: chunked;a=b',
  ])('is ambiguous, which is a 502: %j', async (fields, { expect }) => {
    await using instance = await rawInstance((socket) => socket.write(ok(fields, CHUNKS)));
    await using env = await httpProxy([instance]);
    expect(await call(dialTo(env.port), GET, 12)).toMatch(/^HTTP\/1.1 502 /);
  });
});

describe.concurrent('connection reuse', () => {
  test.for([
    ['204 No Content\r\nContent-Length: 5', 2],
    ['204 No Content\r\nTransfer-Encoding: chunked', 2],
    ['103 Early Hints\r\nContent-Length: 5\r\n\r\nHTTP/1.1 204 No Content', 2],
    ['204 No Content\r\nContent-Length: 0', 1],
    ['304 Not Modified\r\nContent-Length: 5', 1],
  ] as const)('after %j, two requests use %i', async ([head, count], { expect }) => {
    const response = `HTTP/1.1 ${head}\r\n\r\n`;
    await using instance = await rawInstance((socket) => socket.write(response));
    await using env = await httpProxy([instance], { runtime });
    await readUntil(dialTo(env.port).end(GET + GET));
    expect(instance.sockets).toHaveLength(count);
  });

  test('each client has its own connection, which closes with it', async ({ expect }) => {
    await using instance = await rawInstance((socket) => {
      socket.write(sized(String(instance.sockets.indexOf(socket))));
    });
    await using env = await httpProxy([instance], { runtime });
    const clients = [dialTo(env.port), dialTo(env.port)];
    const seen: string[] = [];
    for (const client of [...clients, ...clients]) {
      seen.push((await call(client, GET, sized('0').length)).slice(-1));
    }
    expect(seen.join(' ')).toBe('0 1 0 1');
    for (const client of clients) client.destroy();
    await allClosed(instance.sockets);
  });

  test('a repeated response does not reach another client', async ({ expect }) => {
    const previous = new Map<Socket, string>();
    // The repetition arrives just after the next request on the connection.
    await using instance = await rawInstance((socket, head) => {
      const response = sized(head.charAt('GET /'.length));
      socket.write(previous.get(socket) ?? response);
      previous.set(socket, response);
    });
    await using env = await httpProxy([instance], { runtime });
    for (const name of 'ab') {
      const request = GET.replace('/', `/${name}`);
      expect(await call(dialTo(env.port), request, sized(name).length)).toBe(sized(name));
    }
  });

  test('300 keep-alive clients keep their connections', async ({ expect }) => {
    await using instance = await rawInstance((socket) => socket.write(sized('a')));
    await using env = await httpProxy([instance], { runtime });
    const clients = Array.from({ length: 300 }, () => dialTo(env.port));
    for (const client of [...clients, ...clients]) await call(client, GET, sized('a').length);
    expect(instance.sockets).toHaveLength(clients.length);
  });
});

describe.concurrent('the inactivity timeout', () => {
  const inactivityMs = 200;
  const half = ok('Content-Length: 4', 'hi');

  test.for([
    ['a download', true, GET, half],
    ['a tunnel', true, 'CONNECT a:1 HTTP/1.1\r\nHost: a\r\n\r\n', 'HTTP/1.1 200 OK\r\n\r\n'],
    ['a TCP connection', false, GET, half],
  ] as const)('closes both sides of %s', async ([, http, request, response]) => {
    await using instance = await rawInstance((socket) => socket.write(response));
    await using env = await httpProxy([instance], { http, inactivityMs });
    await call(dialTo(env.port), request);
    await allClosed(instance.sockets);
  });

  test.for([
    [408, 'an upload', 'PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 4\r\n\r\nhi'],
    [504, 'an instance', GET],
  ] as const)('responds with %i if %s stalls', async ([status, , request], { expect }) => {
    await using instance = await rawInstance(() => undefined);
    await using env = await httpProxy([instance], { inactivityMs });
    expect(await call(dialTo(env.port), request)).toMatch(`HTTP/1.1 ${status} `);
    await allClosed(instance.sockets);
  });

  test('spares a connection between requests', async ({ expect }) => {
    await using instance = await rawInstance(() => undefined);
    await using env = await httpProxy([instance], { inactivityMs });
    const idle = dialTo(env.port);
    await call(dialTo(env.port), GET);
    expect(await call(idle, GET)).toMatch('HTTP/1.1 504 ');
  });
});
