// `rollcall proxy` as a process beside a real node: drains, signals, and faulty peers.
import { once } from 'node:events';
import type { Socket } from 'node:net';
import * as fc from 'fast-check';
import { describe, test } from 'vitest';
import { rpc } from '../../../support/grpc-client.ts';
import { instance, startFixture } from '../../api/grpc/server-fixture.ts';
import { pollUntil } from '../../../support/poll.ts';
import { ProxyProcess } from '../../../support/proxy-process.ts';
import { dialTo, rawInstance, readUntil, type TcpInstance, tcpInstance } from './proxy-fixture.ts';

const timeoutMs = 60_000;
const GET = 'GET / HTTP/1.1\r\nHost: a\r\n\r\n';
const OK = 'HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok';
const UPGRADE = 'Connection: Upgrade\r\nUpgrade: chat\r\n';

interface Fixture extends AsyncDisposable {
  readonly proxy: ProxyProcess;
  send(text: string): Socket;
  /** Registers a second instance, so that the first is not the last one. */
  addInstance(): Promise<unknown>;
  /** Drains the instance, and resolves with the number of watchers that still use it. */
  drain(withinMs: number): Promise<number>;
}

async function fixture({ host, port }: TcpInstance, ...flags: string[]): Promise<Fixture> {
  const env = await startFixture();
  const record = instance({ instance_id: 's1', service_name: 's', host, port, ttl_ms: 600_000 });
  await rpc(env.registry(), 'register', { instance: record });
  const options = ['--service', 's', '--listen', '127.0.0.1:0', ...flags];
  const proxy = await ProxyProcess.start([env.address], options);
  return {
    proxy,
    send(text) {
      const socket = dialTo(Number(proxy.addresses[0]?.split(':')[1]));
      socket.on('error', () => undefined).write(text, 'latin1');
      return socket;
    },
    addInstance: () =>
      rpc(env.registry(), 'register', { instance: { ...record, instance_id: 's2' } }),
    async drain(withinMs) {
      const request = {
        instance_id: 's1',
        status: 'DRAINING',
        drain: { timeout_ms: withinMs },
      } as const;
      const result = await rpc(env.registry(), 'setStatus', request);
      return (result as { watchers_pending: number }).watchers_pending;
    },
    async [Symbol.asyncDispose]() {
      await proxy.end('SIGKILL');
      await env[Symbol.asyncDispose]();
    },
  };
}

const corrupt = (...samples: readonly string[]): fc.Arbitrary<string> =>
  fc
    .tuple(
      fc.array(fc.constantFrom(...samples), { minLength: 1, maxLength: 3 }),
      fc.nat(120),
      fc.constantFrom(0, 0, 1, 1000),
      fc.constantFrom('', '', '\0', '\r', '\n', '\x1b', '\xff', ' ', ':', '\r\n\r\n'),
    )
    .map(([parts, at, removed, added]) => {
      const text = parts.join('');
      return text.slice(0, at) + added + text.slice(at + removed);
    });

describe.concurrent('the proxy process', () => {
  test('holds a drain until a slow client has the last byte, and not while idle', async ({
    expect,
  }) => {
    const size = 48 << 20;
    await using server = await rawInstance((socket) => {
      socket.write(`HTTP/1.1 200 OK\r\nContent-Length: ${size}\r\n\r\n`);
      socket.write(Buffer.alloc(size));
    });
    await using env = await fixture(server, '--http');
    const client = env.send(GET);
    await pollUntil(() => client.bytesRead > 0, { what: 'the response', timeoutMs });
    expect(await env.drain(1000)).toBe(1);
    client.resume();
    expect(await env.drain(timeoutMs)).toBe(0);
    await pollUntil(() => client.bytesRead > size, { what: 'the whole body', timeoutMs });
    expect(client.readableEnded).toBe(false);
  });

  test.for([[['--http']], [[]]])(
    'holds a drain while a tunnel is open, if its client could move: %j',
    async ([flags = []], { expect }) => {
      await using server = await rawInstance((socket) => {
        socket.write(`HTTP/1.1 101 Go\r\n${UPGRADE}\r\n`);
      });
      await using env = await fixture(server, ...flags);
      const client = env.send(`GET / HTTP/1.1\r\nHost: a\r\n${UPGRADE}\r\n`);
      await once(client, 'data');
      await env.addInstance();
      expect(await env.drain(1000)).toBe(1);
      client.end();
      expect(await env.drain(timeoutMs)).toBe(0);
    },
  );

  test.for([[['--http']], [[]]])(
    'holds the drain of a last instance only while a tunnel awaits a response: %j',
    async ([flags = []], { expect }) => {
      await using server = await rawInstance((socket, head) => {
        if (head.includes('Upgrade')) socket.write(`HTTP/1.1 101 Go\r\n${UPGRADE}\r\n`);
      });
      await using env = await fixture(server, ...flags);
      const client = env.send(`GET / HTTP/1.1\r\nHost: a\r\n${UPGRADE}\r\n`);
      await once(client, 'data');
      const [upstream] = server.sockets as [Socket];
      client.write('ping');
      await once(upstream, 'data');
      expect(await env.drain(1000)).toBe(1);
      upstream.write('pong');
      await once(client, 'data');
      expect(await env.drain(timeoutMs)).toBe(0);
      client.write('still open');
      expect(String(await once(upstream, 'data'))).toBe('still open');
    },
  );

  test.for([
    ['GET', 0],
    ['POST', 1],
  ] as const)(
    'an event stream for a %s leaves %i pending for a last instance',
    async ([method, pending], { expect }) => {
      await using server = await rawInstance((socket) => {
        const fields = 'Content-Type: text/event-stream\r\nTransfer-Encoding: chunked';
        socket.write(`HTTP/1.1 200 OK\r\n${fields}\r\n\r\n1\r\n\n\r\n`);
      });
      await using env = await fixture(server, '--http');
      await once(env.send(`${method} / HTTP/1.1\r\nHost: a\r\n\r\n`), 'data');
      expect(await env.drain(pending === 0 ? timeoutMs : 1000)).toBe(pending);
    },
  );

  test('keeps serving after SIGHUP, and finishes a request after SIGTERM', async ({ expect }) => {
    await using server = await tcpInstance();
    await using env = await fixture(server, '--http');
    const { proxy } = env;
    const logs = (name: string): Promise<void> =>
      pollUntil(() => proxy.lines.some(({ event }) => event === name), { what: name, timeoutMs });
    process.kill(proxy.pid, 'SIGHUP');
    await logs('reload');
    const [idle, busy] = [env.send(''), env.send(GET)];
    await pollUntil(() => server.sockets.length === 1, { what: 'the request', timeoutMs });
    const exitCode = proxy.end('SIGTERM');
    expect(await readUntil(idle)).toBe('');
    server.sockets[0]?.write(OK);
    expect(await readUntil(busy)).toBe(OK.replace('\r\n\r\n', '\r\nConnection: close\r\n\r\n'));
    expect(await exitCode).toBe(0);
  });

  test('survives corrupt and aborted messages, and then holds no drain', async ({ expect }) => {
    const chunks = 'Transfer-Encoding: chunked\r\n\r\n2\r\nhi\r\n0\r\nX: y\r\n\r\n';
    const request = corrupt(
      GET,
      `GET / HTTP/1.1\r\nHost: a\r\n${UPGRADE}\r\n`,
      `POST / HTTP/1.1\r\nHost: a\r\n${UPGRADE}${chunks}`,
      `PUT / HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\n${chunks}`,
      'CONNECT a:1 HTTP/1.1\r\nHost: a\r\n\r\n',
      'LIST / HTTP/1.0\r\nContent-Length: 2\r\n\r\nhi',
    );
    const response = corrupt(
      OK,
      `HTTP/1.1 503 Busy\r\n${chunks}`,
      `HTTP/1.1 101 Go\r\n${UPGRADE}\r\n`,
      'HTTP/1.1 100 Continue\r\n\r\n',
    );
    const responses = await fc.sample(fc.tuple(response, fc.boolean()), { seed: 1, numRuns: 500 });
    let served = 0;
    await using server = await rawInstance((socket, head) => {
      if (head.includes('/last')) return void socket.end(OK);
      const [text = '', isReset] = responses[served++ % responses.length] ?? [];
      if (!socket.writable) return;
      socket.write(text, 'latin1');
      if (isReset === true) socket.resetAndDestroy();
      else socket.end();
    });
    await using env = await fixture(server, '--http');
    const requests = (
      await fc.sample(fc.tuple(request, fc.boolean()), { seed: 2, numRuns: 1000 })
    ).values();
    const work = async (): Promise<void> => {
      for (const [text, isReset] of requests) {
        const client = env.send(text);
        if (isReset) await once(client, 'connect');
        else await readUntil(client.end());
        if (isReset) client.resetAndDestroy();
        else client.destroy();
      }
    };
    await Promise.all(Array.from({ length: 16 }, work));
    expect(served).toBeGreaterThan(300);
    expect(await readUntil(env.send(GET.replace('/', '/last')), OK.length)).toBe(OK);
    expect(await env.drain(timeoutMs)).toBe(0);
    const errors = env.proxy.lines.filter(({ event }) => event === 'failing').map(({ msg }) => msg);
    const expected = /invalid response|instance closed|ECONNRESET|EPIPE/;
    expect(errors.filter((message) => !expected.test(message))).toEqual([]);
  });
});

test("routing by host name accepts the cluster's DNS zone from browsers", async ({ expect }) => {
  await using server = await rawInstance((socket) => socket.write(OK));
  await using env = await startFixture({ dnsZone: 'corp.example' });
  const record = instance({ service_name: 's', host: server.host, port: server.port });
  await rpc(env.registry(), 'register', { instance: record });
  await using proxy = await ProxyProcess.start([env.address], ['--http', '--listen=127.0.0.1:0']);
  const browse = (zone: string): Promise<string> => {
    const request = `GET / HTTP/1.1\r\nHost: s.default.svc.${zone}\r\nUser-Agent: Mozilla/5.0\r\n\r\n`;
    return readUntil(dialTo(Number(proxy.addresses[0]?.split(':')[1])).end(request));
  };
  await expect.poll(() => browse('corp.example'), { timeout: timeoutMs }).toBe(OK);
  expect(await browse('site.example')).toMatch(/^HTTP\/1.1 403 /);
});
