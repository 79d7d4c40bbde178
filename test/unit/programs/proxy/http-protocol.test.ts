// The rules for an HTTP intermediary: loops, CONNECT, targets, codings, upgrades and retries.
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { describe, test } from 'vitest';
import { processRuntime } from '../../../../src/client/core/process.ts';
import { dialTo, httpProxy, rawInstance, readUntil } from './proxy-fixture.ts';

const request = (start: string, lines = '', host = 'a'): string =>
  `${start} HTTP/1.1\r\nHost: ${host}\r\n${lines}\r\n`;
const ok = (body: string): string =>
  `HTTP/1.1 200 OK\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
const GET = request('GET /');
const POST = request('POST /');
const OK = ok('ok');
const CONNECTED = 'HTTP/1.1 200 Connection established\r\n\r\n';
const frozen = { ...processRuntime, now: (): number => 0 };

const clientOf = ({ port }: { readonly port: number }): Socket =>
  dialTo(port).on('error', () => undefined);

async function call(client: Socket, text: string): Promise<string> {
  client.write(text, 'latin1');
  return String(await once(client, 'data'));
}

/** Sends the text to an instance that echoes each head, and returns the first response. */
async function echoed(text: string): Promise<string> {
  await using instance = await rawInstance((socket, head) => socket.write(ok(`${head}\r\n`)));
  await using env = await httpProxy([instance]);
  return await call(clientOf(env), text);
}

describe.concurrent('a loop', () => {
  test('ends with 508 and the remedy', async ({ expect }) => {
    let proxyPort = 0;
    await using gateway = await rawInstance((socket, head) => {
      void call(clientOf({ port: proxyPort }), `${head}\r\n\r\n`).then((text) =>
        socket.write(text),
      );
    });
    await using env = await httpProxy([gateway]);
    proxyPort = env.port;
    expect(await call(clientOf(env), GET)).toMatch(/^HTTP\/1.1 508 [^]*must rewrite Host/);
    expect(gateway.sockets).toHaveLength(5);
    const failure = env.events.find((event) => event.kind === 'failing');
    expect(String(failure?.error)).toContain('request loop');
  });

  test('is not a chain of services that copy their headers', async ({ expect }) => {
    const chain = Array.from({ length: 20 }, (_, at) => `s${at}.default.rollcall`).join(', ');
    const earlier = `${chain}, payment.default.rollcall`;
    expect(await echoed(request('GET /', `CDN-Loop: ${earlier}\r\n`))).toContain(
      `\r\nCDN-Loop: ${earlier}, payment.default.rollcall\r\n`,
    );
  });
});

describe.concurrent('CONNECT to the service', () => {
  test.for([
    request('CONNECT payment:80', '', 'payment:80'),
    'CONNECT payment.default.localhost:8000 HTTP/1.0\r\n\r\n',
  ])('is answered by the proxy, which balances the requests: %j', async (connect, { expect }) => {
    await using one = await rawInstance((socket) => socket.write(ok('1')));
    await using two = await rawInstance((socket) => socket.write(ok('2')));
    await using env = await httpProxy([one, two]);
    const client = clientOf(env);
    expect(await call(client, connect)).toBe(CONNECTED);
    const seen = new Set<string>();
    for (let count = 0; count < 2000 && seen.size < 2; count += 1)
      seen.add(await call(client, GET));
    expect([...seen].toSorted()).toEqual([ok('1'), ok('2')]);
    expect(await call(client, connect)).toMatch('HTTP/1.1 400 ');
  });
});

describe.concurrent('X-Forwarded-Port', () => {
  test.for([
    ['payment.localhost:8000', '', ['8000']],
    ['[::1]:8000', '', ['8000']],
    ['[::1]', '', []],
    ['payment', '', []],
    ['payment:8000', 'X-Forwarded-Port: 443\r\n', ['443']],
    ['payment:8000', 'X-Forwarded-Host: shop.test\r\n', []],
    ['payment:8000', 'X-Forwarded-Host: shop.test:8443, b:1\r\n', ['8443']],
  ] as const)('for %s and %j is %j', async ([host, lines, ports], { expect }) => {
    const head = await echoed(request('GET /', lines, host));
    expect(head.match(/(?<=X-Forwarded-Port: ).*/g) ?? []).toEqual(ports);
  });
});

describe.concurrent('a request is rejected', () => {
  const coded = (coding: string): string =>
    `${request('POST /', `Transfer-Encoding: ${coding}\r\n`)}0\r\n\r\n`;
  test.for([
    [request('GET http://u:p@a/x', '', 'b'), /400 [^]*request target/],
    [request('GET ws://a/x', '', 'b'), /400 [^]*request target/],
    [request('CONNECT u@a:80'), /400 [^]*SERVICE:PORT/],
    [coded('"x, chunked'), /501 /],
    [coded('gzip, chunked'), /501 /],
    [coded('identity, chunked'), /501 /],
    ['GET / RTSP/1.0\r\nHost: a\r\n\r\n', /400 [^]*HTTP\/1.1/],
    ['SOURCE / ICE/1.0\r\nHost: a\r\n\r\n', /400 /],
    ['PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n', /505 [^]*HTTP\/2.*without --http/],
    ['\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03', /400 [^]*TLS.*without --http/],
  ] as const)('%j', async ([text, expected], { expect }) => {
    expect(await echoed(text)).toMatch(new RegExp(`^HTTP/1.1 ${expected.source}`));
  });
});

describe.concurrent('the framing fields describe the bytes that the client gets', () => {
  const CHUNKED = 'Transfer-Encoding: chunked\r\n\r\n';
  test.for([
    [`204 X\r\n${CHUNKED}0\r\n\r\n`, '204 X\r\n\r\n'],
    ['204 X\r\nContent-Length: 5\r\n\r\n', '204 X\r\n\r\n'],
    [`304 X\r\n${CHUNKED}`, '304 X\r\n\r\n'],
    [`103 X\r\n${CHUNKED}HTTP/1.1 204 X\r\n\r\n`, '103 X\r\n\r\nHTTP/1.1 204 X\r\n\r\n'],
    ['200 OK\r\nTransfer-Encoding: identity\r\nContent-Length: 2\r\n\r\nok', OK.slice(9)],
    ['200 OK\r\nTransfer-Encoding: gzip\r\nContent-Length: 2\r\n\r\nok', '502 Bad Gateway'],
  ] as const)('%j', async ([response, expected], { expect }) => {
    await using instance = await rawInstance((socket) => socket.write(`HTTP/1.1 ${response}`));
    await using env = await httpProxy([instance]);
    const client = clientOf(env);
    client.write(GET);
    const length = 'HTTP/1.1 '.length + expected.length;
    expect((await readUntil(client, length)).slice(0, length)).toBe(`HTTP/1.1 ${expected}`);
  });
});

describe.concurrent('a connection to an instance', () => {
  test('is reused after a declined upgrade, as is that of the client', async ({ expect }) => {
    await using instance = await rawInstance((socket) => socket.write(OK));
    await using env = await httpProxy([instance], { runtime: frozen });
    const client = clientOf(env);
    const offer = request('GET /', 'Upgrade: TLS/1.2\r\nConnection: Upgrade\r\n');
    for (let count = 0; count < 3; count += 1) expect(await call(client, offer)).toBe(OK);
    expect(instance.sockets).toHaveLength(1);
  });

  test('that has carried a 5xx gets no request that cannot be retried', async ({ expect }) => {
    const failed = new Set<Socket>();
    // The close arrives just after the next request on the connection.
    await using instance = await rawInstance((socket, head) => {
      if (failed.has(socket)) return void socket.end();
      if (head.includes('/fail')) failed.add(socket);
      socket.write(failed.has(socket) ? OK.replace('200', '500') : OK);
    });
    await using env = await httpProxy([instance], { runtime: frozen });
    const client = clientOf(env);
    expect(await call(client, request('POST /fail'))).toMatch('HTTP/1.1 500 ');
    expect(await call(client, POST)).toBe(OK);
  });

  test.for([
    ['late', 1500, 2],
    ['at once', 0, 1],
  ] as const)('that closes %s costs an attempt', async ([, afterMs, instances], { expect }) => {
    let nowMs = 0;
    const deliveries: number[] = [];
    const respond = (socket: Socket, head: string): void => {
      if (!head.includes('/report')) return void socket.write(OK);
      deliveries.push(socket.localPort ?? 0);
      nowMs += afterMs;
      socket.end();
    };
    await using one = await rawInstance(respond);
    await using two = await rawInstance(respond);
    const runtime = { ...processRuntime, now: (): number => nowMs };
    await using env = await httpProxy([one, two], { runtime, maxAttempts: 2 });
    const client = clientOf(env);
    while (one.sockets.length === 0 || two.sockets.length === 0) await call(client, GET);
    expect(await call(client, request('GET /report'))).toMatch('HTTP/1.1 502 ');
    expect(deliveries).toHaveLength(2);
    expect(new Set(deliveries).size).toBe(instances);
  });
});
