// Session affinity in the proxy. test/e2e/interop/differential checks it with Socket.IO.
import { connect } from 'node:net';
import { describe, test } from 'vitest';
import { parseAffinity } from '../../../../src/programs/proxy/affinity.ts';
import { httpProxy, rawInstance, readUntil } from './proxy-fixture.ts';
import { hasLoopbackRange, NO_LOOPBACK_RANGE } from '../../../support/loopback-range.ts';

interface Fixture extends AsyncDisposable {
  /** Returns the whole response. Its body is the port of the instance. */
  get(fields: string, localAddress?: string): Promise<string>;
}

async function fixture(affinity: string, http = true): Promise<Fixture> {
  const instances = await Promise.all(
    [1, 2, 3].map(() =>
      rawInstance((socket) => socket.end(`HTTP/1.1 200 OK\r\n\r\n${socket.localPort}`)),
    ),
  );
  const options = { http, policy: 'round-robin', affinity: parseAffinity(affinity) } as const;
  const env = await httpProxy(instances, options);
  return {
    get(fields, localAddress = '127.0.0.1') {
      const socket = connect({ host: '127.0.0.1', port: env.port, localAddress });
      socket.write(`GET / HTTP/1.1\r\nHost: a\r\n${fields}\r\n`);
      return readUntil(socket);
    },
    async [Symbol.asyncDispose]() {
      for (const one of [env, ...instances]) await one[Symbol.asyncDispose]();
    },
  };
}

/** The distinct instances that serve `count` consecutive requests. */
async function reached(count: number, get: (n: number) => Promise<string>): Promise<Set<string>> {
  const ports = new Set<string>();
  for (let n = 0; n < count; n += 1) ports.add((await get(n)).split('\r\n\r\n')[1] ?? '');
  return ports;
}

describe.concurrent('affinity', () => {
  test.for([
    ['header:X-User', (key: number, n: number) => `x-user: ${key}\r\nX-Other: ${n}\r\n`],
    [
      'cookie:sid',
      (key: number, n: number) => `Cookie: xsid=${n}\r\nCookie: a=${n}; sid=${key}\r\n`,
    ],
  ] as const)('by %s keeps each key on one instance', async ([affinity, fields], { expect }) => {
    await using proxy = await fixture(affinity);
    expect((await reached(6, (n) => proxy.get(fields(1, n)))).size).toBe(1);
    expect((await reached(20, (n) => proxy.get(fields(n, 0)))).size).toBeGreaterThan(1);
    expect((await reached(3, () => proxy.get(''))).size).toBe(3);
    expect(await proxy.get('')).not.toContain('Set-Cookie');
  });

  test('by its own cookie includes the request that receives the cookie', async ({ expect }) => {
    await using proxy = await fixture('cookie');
    for (let session = 0; session < 8; session += 1) {
      const first = await proxy.get('');
      const [line = '', cookie] = /Set-Cookie: (rollcall-affinity=[\w-]+);.*\r\n/.exec(first) ?? [];
      expect(await proxy.get(`Cookie: ${cookie}\r\n`)).toBe(first.replace(line, ''));
    }
  });

  test.for([true, false])(
    'by source keeps a client on one instance (http: %s)',
    async (http, { expect, skip }) => {
      await using proxy = await fixture('source', http);
      expect((await reached(6, () => proxy.get(''))).size).toBe(1);
      skip(!hasLoopbackRange, NO_LOOPBACK_RANGE);
      expect((await reached(20, (n) => proxy.get('', `127.0.0.${n + 2}`))).size).toBeGreaterThan(1);
    },
  );
});
