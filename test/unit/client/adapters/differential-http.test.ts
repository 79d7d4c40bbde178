// The same requests go to a server directly and through an adapter, and must have the same outcome.
// dispatcher.test.ts covers `no_proxy`.
import { readFileSync } from 'node:fs';
import { Agent as HttpAgent, request, type RequestListener, type RequestOptions } from 'node:http';
import { createServer } from 'node:https';
import { Readable } from 'node:stream';
import { buffer, text } from 'node:stream/consumers';
import { Agent, type Dispatcher, ProxyAgent, RetryAgent } from 'undici';
import { expect, onTestFinished, test } from 'vitest';
import { fixed } from '../../../../src/client/sdk.ts';
import { Certificates } from '../../../support/certificates.ts';
import { listenLocally } from '../../../support/free-ports.ts';
import { responseTo } from '../../../support/http-response.ts';
import { serve } from './http-instances.ts';

const LARGE = Buffer.alloc(8_000_000, 'x');

function handler(): RequestListener {
  let flaky = 0;
  return (incoming, response) => {
    const { method, url = '', headers } = incoming;
    const cases: Readonly<Record<string, () => unknown>> = {
      '/hang': () => undefined,
      '/partial': () => response.write('x'),
      '/reset': () => response.destroy(),
      '/large': () => response.end(LARGE),
      '/redirect': () => response.writeHead(307, { location: '/next' }).end(),
      '/loop': () => response.writeHead(302, { location: '/loop' }).end(),
      '/flaky': () => response.writeHead(++flaky % 5 === 0 ? 200 : 429).end(),
    };
    void buffer(incoming).then(
      ({ length }) => {
        // Newer versions of fetch send Sec-Fetch-Mode over HTTP only to loopback addresses.
        const fields = Object.entries({ ...headers, host: '', 'sec-fetch-mode': '' })
          .map(String)
          .toSorted();
        return url in cases
          ? cases[url]?.()
          : response.end([method, url, length, fields].join(' '));
      },
      () => undefined,
    );
  };
}

const outcomeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(String, ({ name, code, cause }) => `${name} ${code} ${cause?.code ?? cause?.message}`);

function via(dispatcher: Dispatcher): RequestInit {
  onTestFinished(() => dispatcher.destroy());
  return { dispatcher: dispatcher as never };
}

type Fetch = (path: string, init?: RequestInit) => Promise<Response>;
const read = async (response: Response): Promise<string> =>
  `${response.status} ${await response.text()}`;

test.for<[string, string, (send: Fetch) => Promise<unknown>]>([
  ['a timeout', 'TimeoutError', (send) => send('/hang', { signal: AbortSignal.timeout(50) })],
  [
    'a cancellation',
    'AbortError',
    async (send) => {
      const stop = new AbortController();
      const body = (await send('/partial', { signal: stop.signal })).text();
      stop.abort();
      return body;
    },
  ],
  ['a reset', 'TypeError', (send) => send('/reset', { method: 'POST' })],
  [
    'a large upload',
    'PUT / 8000000',
    (send) => send('/', { method: 'PUT', body: LARGE }).then(read),
  ],
  [
    'a streamed upload',
    'chunked',
    (send) =>
      send('/', { method: 'POST', body: new Blob([LARGE]).stream(), duplex: 'half' }).then(read),
  ],
  ['a large download', '8000000', async (send) => (await (await send('/large')).text()).length],
  [
    'a redirect',
    'POST /next 1',
    (send) =>
      send('/redirect', { method: 'POST', body: 'x', headers: { authorization: 'a' } }).then(read),
  ],
  ['a manual redirect', '307', (send) => send('/redirect', { redirect: 'manual' }).then(read)],
  ['a redirect loop', 'redirect count', (send) => send('/loop')],
  [
    "the application's retries",
    '200',
    (send) => send('/flaky', via(new RetryAgent(new Agent(), { minTimeout: 1 }))).then(read),
  ],
  [
    'a proxy',
    '200 proxy',
    async (send) => {
      await using proxy = await serve((_request, response) => response.end('proxy'));
      proxy.server.on('connect', (_request, socket) => {
        socket.write('HTTP/1.1 200 OK\r\n\r\n');
        proxy.server.emit('connection', socket);
      });
      return await send('/', via(new ProxyAgent(`http://${proxy.address}`))).then(read);
    },
  ],
])('fetch: %s', async ([, expected, call]) => {
  await using one = await serve(handler());
  await using other = await serve(handler());
  await using client = fixed({ pay: [one.address, other.address] });
  const direct = await outcomeOf(call((path, init) => fetch(`http://${one.address}${path}`, init)));
  expect(direct).toContain(expected);
  expect(await outcomeOf(call(client.service('pay').fetch))).toBe(direct);
});

test.for([
  ['pay', '200'],
  ['other', 'ERR_TLS_CERT_ALTNAME_INVALID'],
] as const)('fetch: the TLS name %s', async ([name, expected]) => {
  using certificates = new Certificates();
  certificates.issue('pay', { hosts: ['pay'] });
  const [ca, cert, key] = ['ca.crt', 'pay.crt', 'pay.key'].map((one) =>
    readFileSync(certificates.path(one)),
  );
  const server = createServer({ cert, key }, handler());
  onTestFinished(() => server.close().closeAllConnections());
  const address = `127.0.0.1:${await listenLocally(server)}`;
  await using client = fixed({ [name]: [address] });
  const byName = via(new Agent({ connect: { ca, servername: name } }));
  const direct = await outcomeOf(fetch(`https://${address}/`, byName).then(read));
  expect(direct).toContain(expected);
  const { fetch: send } = client.service(name, { protocol: 'https' });
  expect(await outcomeOf(send('/', via(new Agent({ connect: { ca } }))).then(read))).toBe(direct);
});

type Open = (path: string, options?: RequestOptions) => ReturnType<typeof request>;

test.for<[string, string, (open: Open) => Promise<unknown>]>([
  [
    'a signal',
    'AbortError',
    (open) => responseTo(open('/hang', { signal: AbortSignal.timeout(50) }).end()),
  ],
  [
    'an idle timeout',
    'RangeError',
    (open) => {
      const call = open('/hang', { timeout: 50 }).end();
      return responseTo(call.on('timeout', () => call.destroy(new RangeError('idle'))));
    },
  ],
  ['a cancellation', 'ECONNRESET', (open) => responseTo(open('/hang').destroy())],
  ['a reset', 'ECONNRESET', (open) => responseTo(open('/reset').end())],
  [
    'a streamed upload',
    'PUT / 16000000',
    (open) =>
      responseTo(Readable.from([LARGE, LARGE]).pipe(open('/', { method: 'PUT' }))).then(text),
  ],
  [
    '100 (Continue)',
    'POST / 1',
    (open) => {
      const call = open('/', { method: 'POST', headers: { expect: '100-continue' } });
      return responseTo(call.on('continue', () => call.end('x'))).then(text);
    },
  ],
  ['a redirect', '307', async (open) => (await responseTo(open('/redirect').end())).statusCode],
  [
    'a queue of downloads',
    '8000000,8000000,8000000',
    (open) =>
      Promise.all(
        [1, 2, 3].map(async () => (await responseTo(open('/large').end()).then(buffer)).length),
      ),
  ],
])('the agent: %s', async ([, expected, call]) => {
  await using one = await serve(handler());
  await using other = await serve(handler());
  await using client = fixed({ pay: [one.address, other.address] });
  const outcomeAt = (host: string, agent: HttpAgent): Promise<string> =>
    outcomeOf(
      call((path, options) => request(`http://${host}${path}`, { ...options, agent })),
    ).finally(() => agent.destroy());
  const pool = { keepAlive: true, maxSockets: 1 };
  const direct = await outcomeAt(one.address, new HttpAgent(pool));
  expect(direct).toContain(expected);
  expect(await outcomeAt('pay', client.httpAgent(pool))).toBe(direct);
});
