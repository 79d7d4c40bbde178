// HTTP mode, byte for byte: what the instance and the client receive. test/e2e/interop/differential
// compares many more messages with third-party servers.
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { describe, test } from 'vitest';
import { pollUntil } from '../../../support/poll.ts';
import { dialTo, httpProxy, rawInstance, readUntil, tcpInstance } from './proxy-fixture.ts';

const timeoutMs = 20_000;
const GET = 'GET / HTTP/1.1\r\nHost: a\r\n\r\n';
const OK = 'HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok';
const UPGRADE = 'Connection: Upgrade\r\nUpgrade: websocket\r\n';
const FORWARDED =
  'X-Forwarded-For: 127.0.0.1\r\nX-Forwarded-Proto: http\r\nX-Forwarded-Host: a\r\n';

function send(port: number, text: string): Socket {
  const socket = dialTo(port);
  socket.write(text, 'latin1');
  return socket;
}

const ok = (fields: string, body = 'hi'): string => `HTTP/1.1 200 OK\r\n${fields}\r\n\r\n${body}`;

describe.concurrent('a response arrives unchanged', () => {
  test.for([
    ['UTF-8 in a file name', ok('Content-Length: 2\r\nContent-Disposition: \xe6\x8a\xa5\xc3\xbc')],
    ['100 KB of headers', ok(`Set-Cookie: ${'a'.repeat(100_000)}\r\nContent-Length: 2`)],
    ['ESC in the reason phrase', 'HTTP/1.1 200 O\x1bK\r\nContent-Length: 0\r\n\r\n'],
    ['interim responses', `HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n${OK}`],
    ['a transfer coding', ok('Transfer-Encoding: gzip, chunked', '2\r\nhi\r\n0\r\n\r\n')],
    ['Trailer without chunks', ok('Trailer: X\r\nContent-Length: 2')],
    ['426', `HTTP/1.1 426 Upgrade Required\r\nContent-Length: 0\r\n${UPGRADE}\r\n`],
  ] as const)('with %s', async ([, response], { expect }) => {
    await using instance = await rawInstance((socket) => socket.write(response, 'latin1'));
    await using env = await httpProxy([instance]);
    const client = send(env.port, GET + GET);
    expect(await readUntil(client, 2 * response.length)).toBe(response + response);
  });

  test('for HEAD, with Trailer', async ({ expect }) => {
    const response = ok('Trailer: X\r\nTransfer-Encoding: chunked', '');
    await using instance = await rawInstance((socket) => socket.write(response));
    await using env = await httpProxy([instance]);
    const client = send(env.port, GET.replace('GET', 'HEAD').repeat(2));
    expect(await readUntil(client, 2 * response.length)).toBe(response + response);
  });

  test('except for spaces after a chunk size', async ({ expect }) => {
    const padded = ok('Transfer-Encoding: chunked', '2  \r\nhi\r\n0\r\n\r\n');
    const expected = padded.replace('  ', '');
    await using instance = await rawInstance((socket) => socket.write(padded));
    await using env = await httpProxy([instance]);
    expect(await readUntil(send(env.port, GET), expected.length)).toBe(expected);
  });

  test('after the client has half-closed', async ({ expect }) => {
    await using instance = await rawInstance((socket) => socket.write(OK));
    await using env = await httpProxy([instance]);
    expect(await readUntil(dialTo(env.port).end(GET + GET))).toBe(OK + OK);
  });
});

describe.concurrent('a request arrives unchanged', () => {
  test.for([
    ['a POST without a body', 'POST / HTTP/1.1\r\nHost: a\r\n', ''],
    ['an extension method', 'LIST /keys HTTP/1.1\r\nHost: a\r\n', ''],
    ['UTF-8 in the target', 'GET /\xc3\xbc?q=\xc3\xa0 HTTP/1.1\r\nHost: a\r\n', ''],
    ['an extension method and UTF-8', 'LIST /\xc3\xbc HTTP/1.1\r\nHost: a\r\n', ''],
    ['HTTP/1.0', 'GET / HTTP/1.0\r\nhOst: a\r\nX: \xc3\xbc\r\n', ''],
    ['100 KB of headers', `GET / HTTP/1.1\r\nHost: a\r\nX: ${'a'.repeat(100_000)}\r\n`, ''],
    [
      'a body that does not wait for 100 Continue',
      'PUT / HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 2\r\n',
      'hi',
    ],
  ] as const)('with %s', async ([, head, body], { expect }) => {
    const loop = 'CDN-Loop: payment.default.rollcall\r\n';
    const expected = `${head}${FORWARDED}${loop}Connection: keep-alive\r\n\r\n${body}`;
    const arrived: Promise<string>[] = [];
    await using instance = await tcpInstance((socket) => {
      arrived.push(readUntil(socket, expected.length));
    });
    await using env = await httpProxy([instance]);
    const client = send(env.port, `${head}\r\n${body}`).on('error', () => undefined);
    await pollUntil(() => arrived.length > 0, { what: 'a connection', timeoutMs });
    expect(await arrived[0]).toBe(expected);
    client.destroy();
  });
});

describe.concurrent('a tunnel opens', () => {
  const upgrade = `GET / HTTP/1.1\r\nHost: a\r\n${UPGRADE}\r\n`;
  const switched = `HTTP/1.1 101 Go\r\nTrailer: X\r\n${UPGRADE}\r\n`;
  test.for([
    ['for an upgrade after a GET in the same write', GET + upgrade, OK, switched],
    [
      'for CONNECT to another host',
      'CONNECT a:1 HTTP/1.1\r\nHost: a:1\r\n\r\n',
      '',
      'HTTP/1.1 200 OK\r\n\r\n',
    ],
  ] as const)('%s', async ([, request, before, response], { expect }) => {
    await using instance = await rawInstance((socket, head) => {
      if (!/^CONNECT|Upgrade/.test(head)) return void socket.write(OK);
      socket.removeAllListeners('data').write(response);
      socket.pipe(socket);
    });
    await using env = await httpProxy([instance]);
    const data = '\0\xff'.repeat(500_000);
    const client = send(env.port, request + data).end();
    expect((await readUntil(client)) === before + response + data).toBe(true);
  });

  test('after the body of an upgrade request', async ({ expect }) => {
    await using instance = await tcpInstance((socket) => {
      socket.write(switched);
      socket.pipe(socket);
    });
    await using env = await httpProxy([instance]);
    const client = send(
      env.port,
      `POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 4\r\n${UPGRADE}\r\nbo`,
    );
    await once(client, 'readable');
    expect(await readUntil(client.end('dy, data'))).toMatch(
      /^HTTP\/1.1 101 [^]*\r\n\r\nbody, data$/,
    );
  });
});

describe.concurrent('an invalid message', () => {
  test.for([
    ['GET / HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n', 400],
    ['GET / HTTP/1.1\r\n\r\n', 400],
    ['GET / HTTP/1.1\r\nHost: a\r\nX : y\r\n\r\n', 400],
    ['POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: gzip\r\n\r\n', 400],
    ['POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding:\r\nContent-Length: 0\r\n\r\n', 400],
    [`POST / HTTP/1.1\r\nHost: a\r\n${UPGRADE}Transfer-Encoding: chunked\r\n\r\nzz\r\n`, 400],
    ['CONNECT a:1 HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\nhi', 400],
    ['GET / HTTP/2.0\r\nHost: a\r\n\r\n', 505],
    [`GET / HTTP/1.1\r\nHost: a\r\nX: ${'a'.repeat(300_000)}\r\n\r\n`, 431],
  ] as const)('from a client is rejected (%#)', async ([request, status], { expect }) => {
    await using instance = await rawInstance((socket) => socket.write(OK));
    await using env = await httpProxy([instance]);
    expect(await readUntil(send(env.port, request))).toMatch(`HTTP/1.1 ${status} `);
    expect(instance.sockets).toEqual([]);
  });

  test('from an instance is a well-formed 502, and the connection stays usable', async ({
    expect,
  }) => {
    await using instance = await rawInstance((socket) =>
      socket.write('HTTP/1.1 200 OK\r\nContent-Length: x\r\n\r\n'),
    );
    await using env = await httpProxy([instance]);
    const text = await readUntil(send(env.port, GET + GET).end());
    const responses = text.split(/(?=HTTP\/1\.1 502 Bad Gateway\r\n)/);
    expect(responses).toHaveLength(2);
    for (const [head, body = ''] of responses.map((one) => one.split('\r\n\r\n'))) {
      expect(head).toContain(`Content-Length: ${body.length}\r\n`);
    }
  });

  test('after a response never reaches another client', async ({ expect }) => {
    const surplus = OK.replace('ok', 'no');
    await using instance = await rawInstance((socket) => socket.write(OK + surplus));
    await using env = await httpProxy([instance]);
    expect(await readUntil(send(env.port, GET + GET).end())).toBe(OK + OK);
    expect(instance.sockets).toHaveLength(2);
  });
});
