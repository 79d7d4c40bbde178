// The proxy in HTTP mode over real sockets: per-request load balancing and message forwarding.
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { Agent, type IncomingMessage, request, type RequestOptions } from 'node:http';
import type { Socket } from 'node:net';
import { promisify } from 'node:util';
import { describe, expect, test } from 'vitest';
import type { TestRegistry } from '../../../../src/client/testing/test-registry.ts';
import { type HttpInstance, named, deadPort, serve } from '../../client/adapters/http-instances.ts';
import { pollUntil } from '../../../support/poll.ts';
import { dialTo, type ProxyFixture, proxyFixture, received } from './proxy-fixture.ts';

const timeoutMs = 10_000;

const addressOf = (text: string): { host: string; port: number } => {
  const [host = '', port = ''] = text.split(':');
  return { host, port: Number(port) };
};

const proxyTo = (...instances: readonly (HttpInstance | string)[]): Promise<ProxyFixture> =>
  proxyFixture(
    (registry: TestRegistry) => {
      for (const one of instances) {
        registry.put('payment', addressOf(typeof one === 'string' ? one : one.address));
      }
    },
    { http: true },
  );

interface Reply {
  readonly status: number | undefined;
  readonly headers: IncomingMessage['headers'];
  readonly trailers: IncomingMessage['trailers'];
  readonly body: string;
}

async function textOf(message: IncomingMessage): Promise<string> {
  let text = '';
  for await (const bytes of message) text += String(bytes);
  return text;
}

async function send(port: number, options: RequestOptions = {}, body?: string): Promise<Reply> {
  const req = request({ host: '127.0.0.1', port, ...options });
  const failed = once(req, 'error').then(([error]) => Promise.reject(error as Error));
  failed.catch(() => undefined);
  req.end(body);
  const [res] = (await once(req, 'response')) as [IncomingMessage];
  const text = await Promise.race([textOf(res), failed]);
  const { statusCode: status, headers, trailers } = res;
  return { status, headers, trailers, body: text };
}

/** Sends the text and returns everything received until the connection closes. */
const roundTrip = (port: number, text: string): Promise<string> => {
  const socket = dialTo(port);
  socket.write(text);
  return received(socket).finally(() => socket.destroy());
};

describe('requests on one connection', () => {
  test('are balanced across the instances', async () => {
    await using one = await named('one');
    await using two = await named('two');
    await using env = await proxyTo(one, two);
    using agent = Object.assign(new Agent({ keepAlive: true, maxSockets: 1 }), {
      [Symbol.dispose]: () => agent.destroy(),
    });
    const seen = new Set<string>();
    for (let call = 0; call < 40; call += 1) seen.add((await send(env.port, { agent })).body);
    expect([...seen].toSorted()).toEqual(['one', 'two']);
    expect(env.proxy.routes[0]?.connections).toBe(1);
  });

  test('are processed and answered in order when pipelined', async () => {
    const order: string[] = [];
    await using instance = await serve((req, res) => {
      order.push(`begin ${req.url}`);
      setTimeout(
        () => {
          order.push(`end ${req.url}`);
          res.end(req.url);
        },
        req.url === '/1' ? 50 : 0,
      );
    });
    await using env = await proxyTo(instance);
    const text = await roundTrip(
      env.port,
      'POST /1 HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\nhiGET /2 HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n',
    );
    expect(order).toEqual(['begin /1', 'end /1', 'begin /2', 'end /2']);
    expect(text.indexOf('/1')).toBeLessThan(text.indexOf('/2'));
  });
});

describe('a request', () => {
  test('reaches the instance unchanged except for hop-by-hop headers', async () => {
    await using instance = await serve((req, reply) => {
      void textOf(req).then((body) => {
        const { method, url, headers } = req;
        reply
          .setHeader('Set-Cookie', ['a=1', 'b=2'])
          .end(JSON.stringify({ method, url, headers, body }));
      });
    });
    await using env = await proxyTo(instance);
    const headers = {
      Host: 'payment.virtual',
      Connection: 'keep-alive, X-Mine, Cookie',
      'X-Mine': 'for the proxy',
      Cookie: 'kept=1',
      'Keep-Alive': 'timeout=9',
      'X-Forwarded-For': '10.1.1.1',
      'X-Forwarded-Proto': 'https',
      Forwarded: 'for=10.1.1.1',
    };
    const path = '/a%20b?c=d&e=%2F';
    const res = await send(env.port, { method: 'PATCH', path, headers }, 'body');
    expect(JSON.parse(res.body)).toEqual({
      method: 'PATCH',
      url: path,
      body: 'body',
      headers: {
        host: 'payment.virtual',
        cookie: 'kept=1',
        connection: 'keep-alive',
        'content-length': '4',
        'x-forwarded-for': '10.1.1.1, 127.0.0.1',
        'x-forwarded-proto': 'https',
        'x-forwarded-host': 'payment.virtual',
        'cdn-loop': 'payment.default.rollcall',
        forwarded: 'for=10.1.1.1, for=127.0.0.1',
      },
    });
    expect(res.headers['set-cookie']).toEqual(['a=1', 'b=2']);
  });

  test('may use an absolute-form target', async () => {
    await using instance = await serve((req, reply) => reply.end(`${req.headers.host} ${req.url}`));
    await using env = await proxyTo(instance);
    const res = await send(env.port, {
      path: 'http://payment/x?y',
      headers: { Host: 'other' },
    });
    expect(res.body).toBe('payment /x?y');
  });

  test('without a body is forwarded without one, and HEAD returns only headers', async () => {
    await using instance = await serve((req, res) => {
      const { 'content-length': length, 'transfer-encoding': coding } = req.headers;
      res.setHeader('Content-Length', 5).setHeader('X-Body', `${length} ${coding}`).end('hello');
    });
    await using env = await proxyTo(instance);
    const got = await send(env.port);
    expect([got.body, got.headers['x-body']]).toEqual(['hello', 'undefined undefined']);
    const head = await send(env.port, { method: 'HEAD' });
    expect([head.body, head.headers['content-length']]).toEqual(['', '5']);
  });

  test('and its response carry trailers', async () => {
    await using instance = await serve((req, res) => {
      void textOf(req).then(() => {
        res.writeHead(200, { Trailer: 'X-Sum' });
        res.write('body');
        res.addTrailers({ 'X-Sum': `of ${req.trailers['x-count']}`, 'Set-Cookie': 'a=1' });
        res.end();
      });
    });
    await using env = await proxyTo(instance);
    const text = await roundTrip(
      env.port,
      'POST / HTTP/1.1\r\nHost: a\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhi\r\n0\r\nX-Count: 2\r\n\r\n',
    );
    expect(text).toMatch(/4\r\nbody\r\n0\r\nX-Sum: of 2\r\n\r\n$/);
  });

  test('with Expect: 100-continue sends its body only if the instance wants it', async () => {
    await using instance = await serve((req, reply) => {
      void textOf(req).then((body) => reply.end(`got ${body}`));
    });
    instance.server.on('checkContinue', (req, reply) => {
      if (req.url === '/refused') reply.writeHead(413).end();
      else {
        reply.writeContinue();
        instance.server.emit('request', req, reply);
      }
    });
    await using env = await proxyTo(instance);
    const put = (path: string) =>
      request({
        host: '127.0.0.1',
        port: env.port,
        method: 'PUT',
        path,
        headers: { Expect: '100-continue', 'Content-Length': 4 },
      });
    const wanted = put('/wanted');
    wanted.flushHeaders();
    await once(wanted, 'continue');
    wanted.end('body');
    const [res] = (await once(wanted, 'response')) as [IncomingMessage];
    expect(await textOf(res)).toBe('got body');
    const refused = put('/refused');
    refused.flushHeaders();
    const [no] = (await once(refused, 'response')) as [IncomingMessage];
    expect([no.statusCode, no.headers.connection]).toEqual([413, 'close']);
    refused.destroy();
  });

  test.each([
    'Content-Length: 4\r\nTransfer-Encoding: chunked',
    'Content-Length: 4\r\nContent-Length: 5',
    'Transfer-Encoding: chunked, identity',
    'Transfer-Encoding : chunked',
    'Content-Length: +4',
    'X: a\r\n Transfer-Encoding: chunked',
    'X: a\nContent-Length: 4',
  ])('with ambiguous framing is rejected: %j', async (field) => {
    await using instance = await named('one');
    await using env = await proxyTo(instance);
    const text = `POST / HTTP/1.1\r\nHost: a\r\n${field}\r\n\r\n0\r\n\r\nGET /hidden HTTP/1.1\r\nHost: a\r\n\r\n`;
    expect(await roundTrip(env.port, text)).toMatch(/^HTTP\/1\.1 400 /);
    expect(instance.seen).toEqual([]);
  });
});

describe('an instance that fails', () => {
  test('is skipped, and the request body goes to the next one', async () => {
    await using instance = await serve((req, res) => {
      void textOf(req).then((body) => res.end(String(body.length)));
    });
    await using env = await proxyTo(await deadPort(), await deadPort(), await deadPort(), instance);
    const long = 'x'.repeat(300_000);
    for (let call = 0; call < 10; call += 1) {
      const res = await send(env.port, { method: 'POST' }, long);
      expect(res).toMatchObject({ status: 200, body: '300000' });
    }
  });

  test('during a request fails it only if a retry is unsafe', async () => {
    await using broken = await serve((req) => req.socket.destroy());
    await using busy = await serve((_req, res) => res.writeHead(503).end());
    await using healthy = await serve((req, res) => {
      void textOf(req).then((body) => res.end(`well ${body}`));
    });
    await using env = await proxyTo(broken, busy, healthy);
    for (let call = 0; call < 5; call += 1) {
      expect(await send(env.port, { method: 'PUT' }, 'x')).toMatchObject({ body: 'well x' });
    }
    await using alone = await proxyTo(broken);
    const posted = await send(alone.port, { method: 'POST' }, 'x');
    expect(posted.status).toBe(502);
    expect(posted.body).toMatch(/instance closed the connection .*may have processed the request/);
    expect(broken.seen.filter((line) => line.startsWith('POST'))).toHaveLength(1);
  });

  test('during its response aborts the response', async () => {
    await using broken = await serve((_req, res) => {
      res.writeHead(200).write('part');
      setImmediate(() => res.destroy());
    });
    await using env = await proxyTo(broken);
    await expect(send(env.port)).rejects.toThrow('ECONNRESET');
  });

  test('and was the last one results in a 503 with the reason', async () => {
    await using env = await proxyTo();
    expect(await send(env.port)).toMatchObject({
      status: 503,
      body: 'rollcall proxy: no instance of payment: 0 instances registered as payment in namespace default\n',
    });
  });
});

const upgradeTo = (protocol: string, more = ''): string =>
  `GET /chat HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: ${protocol}\r\n${more}\r\n`;

const chat = async (): Promise<HttpInstance> => {
  const instance = await serve((req, res) => {
    void textOf(req).then((body) => res.end(`plain ${req.headers.upgrade} ${body}`));
  });
  instance.server.on('upgrade', (req: IncomingMessage, socket: Socket) => {
    if (req.headers.upgrade !== 'websocket') {
      socket.end('HTTP/1.1 403 No\r\nContent-Length: 2\r\n\r\nno');
      return;
    }
    socket.write(
      'HTTP/1.1 101 Go\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nX-A: b\r\n\r\nhello ',
    );
    socket.pipe(socket);
  });
  return instance;
};

describe('a protocol upgrade', () => {
  test('opens a tunnel once the instance accepts it', async () => {
    await using instance = await chat();
    await using env = await proxyTo(instance);
    const socket = dialTo(env.port);
    socket.write(`${upgradeTo('websocket')}early `);
    const [head] = (await once(socket, 'data')) as [Buffer];
    expect(String(head)).toMatch(/^HTTP\/1\.1 101 Go\r\nX-A: b\r\n/);
    socket.end('late');
    expect(String(head) + (await received(socket))).toMatch(/\r\n\r\nhello early late$/);
  });

  test('is declined by a normal response, and no later bytes are tunnelled', async () => {
    await using instance = await chat();
    await using env = await proxyTo(instance);
    const text = await roundTrip(
      env.port,
      `${upgradeTo('chess')}GET /hidden HTTP/1.1\r\nHost: a\r\n\r\n`,
    );
    expect(text).toMatch(/^HTTP\/1\.1 403 No\r\n[^]*\r\n\r\nno$/);
    expect(instance.seen).toEqual([]);
  });

  test('to HTTP/2, as sent by curl --http2, is not forwarded', async () => {
    await using instance = await chat();
    await using env = await proxyTo(instance);
    const one = upgradeTo('h2c', 'HTTP2-Settings: AAMAAABk\r\nContent-Length: 4\r\n');
    const text = await roundTrip(
      env.port,
      `${one}bodyGET /next HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n`,
    );
    expect(text).toMatch(/plain undefined body[^]*plain undefined $/);
  });
});

describe('clients', () => {
  test("such as Node's fetch may name the proxy in http_proxy", async () => {
    await using instance = await named('one');
    await using env = await proxyTo(instance);
    const program = "console.log(await (await fetch('http://payment/')).text())";
    const { stdout } = await promisify(execFile)(process.execPath, ['-e', program], {
      env: { NODE_USE_ENV_PROXY: '1', http_proxy: `http://127.0.0.1:${env.port}` },
    });
    expect(stdout).toBe('one\n');
  });

  test('receive the response headers before the body starts', async () => {
    await using instance = await serve((_req, reply) => reply.writeHead(200).flushHeaders());
    await using env = await proxyTo(instance);
    const req = request({ host: '127.0.0.1', port: env.port }).end();
    const [res] = (await once(req, 'response')) as [IncomingMessage];
    expect(res.statusCode).toBe(200);
    const [first] = instance.seen;
    expect(first).toBe('GET /');
    req.destroy();
  });

  test('that disconnect cancel their request', async () => {
    let gone = false;
    await using instance = await serve((incoming) => {
      incoming.socket.once('close', () => {
        gone = true;
      });
    });
    await using env = await proxyTo(instance);
    const req = request({ host: '127.0.0.1', port: env.port }).end();
    req.on('error', () => undefined);
    await pollUntil(() => instance.seen.length === 1, { what: 'the request', timeoutMs });
    req.destroy();
    await pollUntil(() => gone, { what: 'the upstream to close', timeoutMs });
    expect(env.events.map(({ kind }) => kind)).toEqual(['listening']);
  });

  test('receive their responses and are asked to close at shutdown', async () => {
    await using instance = await serve((_req, res) => {
      setTimeout(() => res.end('done'), 100);
    });
    await using env = await proxyTo(instance);
    using agent = Object.assign(new Agent({ keepAlive: true }), {
      [Symbol.dispose]: () => agent.destroy(),
    });
    const req = send(env.port, { agent });
    await pollUntil(() => instance.seen.length === 1, { what: 'the request', timeoutMs });
    const ended = env.proxy.shutDown(timeoutMs);
    expect(await req).toMatchObject({ body: 'done', headers: { connection: 'close' } });
    expect(await ended).toBe(0);
  });
});
