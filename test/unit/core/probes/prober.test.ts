// Active checks against real loopback servers: what passes, and the output of failures.
import type { IncomingMessage } from 'node:http';
import { createServer as createHttp2Server, type ServerHttp2Stream } from 'node:http2';
import { status as grpcStatus } from '@grpc/grpc-js';
import { describe, expect, test } from 'vitest';
import { systemClock } from '../../../../src/programs/server/system-clock.ts';
import { createProber } from '../../../../src/core/probes/prober.ts';
import type { Probe, ProbeOutcome } from '../../../../src/core/ports/prober.ts';
import {
  EMPTY_GRPC_TARGET,
  EMPTY_HTTP_TARGET,
  type CheckTarget,
  type HttpTarget,
} from '../../../../src/core/registry/index.ts';
import {
  closedPort,
  grpcInstance,
  httpInstance,
  httpsInstance,
  listening,
  tcpInstance,
} from './instances.ts';

const NAMES: Readonly<Record<string, readonly string[]>> = {
  'payment.example': ['127.0.0.1'],
  'both.example': ['::1', '127.0.0.1'],
};
const lookups: string[] = [];
const prober = createProber({
  clock: systemClock,
  userAgent: 'rollcall/test',
  isLocal: true,
  async lookup(host) {
    lookups.push(host);
    const addresses = NAMES[host];
    if (addresses === undefined) throw Object.assign(new Error(host), { code: 'ENOTFOUND' });
    return addresses;
  },
});

const http = (more: Partial<HttpTarget> = {}): HttpTarget => ({
  ...EMPTY_HTTP_TARGET,
  ...more,
});
const tcp: CheckTarget = { kind: 'tcp', port: 0 };
const grpc = (service = '', tls = false): CheckTarget => ({ ...EMPTY_GRPC_TARGET, service, tls });

const probe = (port: number, target: CheckTarget, more: Partial<Probe> = {}) =>
  prober.probe({ host: '127.0.0.1', port, target, timeoutMs: 5000, loopback: true, ...more });

/** Retries if the timer fires late, as on a busy machine, because such a probe has no result. */
async function probeFor100Ms(port: number, target: CheckTarget): Promise<ProbeOutcome> {
  for (let retries = 10; ; retries--) {
    const outcome = await probe(port, target, { timeoutMs: 100 });
    if (outcome.result !== 'unknown' || retries === 0) return outcome;
  }
}

const passed = (output: string): ProbeOutcome => ({ result: 'passed', output, reached: true });
const failed = (output: string, reached = true): ProbeOutcome => ({
  result: 'failed',
  output,
  reached,
});

describe('an HTTP check', () => {
  test.for([200, 204, 299])('passes with %i', async (status) => {
    const port = await httpInstance((_, response) => response.writeHead(status).end());
    expect(await probe(port, http())).toEqual(passed(String(status)));
  });

  test.for([300, 404, 500, 503])('fails with %i', async (status) => {
    const port = await httpInstance((_, response) => response.writeHead(status).end());
    const { result, output } = await probe(port, http());
    expect({ result, output }).toEqual({
      result: 'failed',
      output: expect.stringMatching(`^${status}`),
    });
  });

  test('does not follow a redirect, and reports that', async () => {
    const paths: (string | undefined)[] = [];
    const port = await httpInstance(({ url }, response) => {
      paths.push(url);
      response.writeHead(302, { location: '/login' }).end();
    });
    expect(await probe(port, http())).toEqual(failed('302, and redirects are not followed'));
    expect(paths).toEqual(['/']);
  });

  test('sends the registered request and a User-Agent', async () => {
    const requests: IncomingMessage[] = [];
    const port = await httpInstance((request, response) => {
      requests.push(request);
      response.end();
    });
    const headers = new Map([
      ['x-probe', 'yes'],
      ['accept', 'application/json'],
    ]);
    await probe(port, http());
    await probe(
      port,
      http({ path: '/healthz?full=1', method: 'HEAD', host: 'pay.example', headers }),
    );
    expect(requests.map(({ method, url }) => [method, url])).toEqual([
      ['GET', '/'],
      ['HEAD', '/healthz?full=1'],
    ]);
    expect(requests[0]?.headers).toEqual({
      host: `127.0.0.1:${port}`,
      'user-agent': 'rollcall/test',
      accept: '*/*',
      connection: 'close',
    });
    expect(requests[1]?.headers).toMatchObject({
      host: 'pay.example',
      'x-probe': 'yes',
      accept: 'application/json',
    });
  });

  test('uses the port of the check if one is set', async () => {
    const port = await httpInstance((_, response) => response.end());
    expect(await probe(1, http({ port }))).toEqual(passed('200'));
  });

  test('completes at the status code, without waiting for the body', async () => {
    let isClosed: (() => void) | undefined;
    const closed = new Promise<void>((resolve) => {
      isClosed = resolve;
    });
    const port = await httpInstance((_, response) => {
      response.on('close', () => isClosed?.());
      response.writeHead(200).write('x'.repeat(100_000));
    });
    expect(await probe(port, http())).toEqual(passed('200'));
    await closed;
  });

  test('accepts any TLS certificate by default', async () => {
    const port = await httpsInstance((_, response) => response.end());
    expect(await probe(port, http({ tls: true }))).toEqual(passed('200'));
    expect(await probe(port, http({ tls: true, host: 'pay.example:8443' }))).toEqual(passed('200'));
  });

  test('describes a response that is not HTTP', async () => {
    const closing = await tcpInstance((socket) => socket.destroy());
    const other = await tcpInstance((socket) => socket.end('220 smtp.example ESMTP\r\n'));
    const plain = await httpInstance((_, response) => response.end());
    expect(await probe(closing, http())).toEqual(failed('connection closed without an answer'));
    expect(await probe(other, http())).toEqual(failed('no HTTP answer'));
    expect(await probe(plain, http({ tls: true }))).toEqual(failed('no TLS answer'));
  });
});

describe('a TCP check', () => {
  test('passes when the connection opens', async () => {
    const port = await tcpInstance(() => undefined);
    expect(await probe(port, tcp)).toEqual(passed('connected'));
  });
});

describe('a gRPC check', () => {
  test('passes only if the named service is SERVING', async () => {
    const port = await grpcInstance({ '': 1, leaving: 2, odd: 0 });
    expect(await probe(port, grpc())).toEqual(passed('SERVING'));
    expect(await probe(port, grpc('leaving'))).toEqual(failed('NOT_SERVING'));
    expect(await probe(port, grpc('odd'))).toEqual(failed('UNKNOWN'));
    expect(await probe(port, grpc('nobody'))).toEqual(failed('NOT_FOUND'));
  });

  test('supports TLS', async () => {
    const port = await grpcInstance({ '': 1 }, { tls: true });
    expect(await probe(port, grpc('', true))).toEqual(passed('SERVING'));
  });

  test('supports a service name longer than 127 bytes', async () => {
    const name = 'a'.repeat(200);
    // The length takes two bytes, and the test server skips only the first.
    const port = await grpcInstance({ [`\u0001${name}`]: 1 });
    expect(await probe(port, grpc(name))).toEqual(passed('SERVING'));
  });

  test('reports a port that serves HTTP/1', async () => {
    const port = await httpInstance((_, response) => response.end());
    expect(await probe(port, grpc())).toEqual(failed('no HTTP/2 answer'));
    const secure = await httpsInstance((_, response) => response.end());
    expect(await probe(secure, grpc('', true))).toEqual(
      failed('TLS server supports none of the offered protocols'),
    );
  });

  test('enforces the timeout locally, regardless of the clock of the instance', async () => {
    const skewed = createHttp2Server();
    skewed.on('stream', (stream: ServerHttp2Stream, { 'grpc-timeout': timeout }) => {
      if (timeout === undefined) return;
      stream.respond(
        { ':status': 200, 'grpc-status': grpcStatus.DEADLINE_EXCEEDED },
        { endStream: true },
      );
    });
    const port = await listening(skewed);
    expect(await probeFor100Ms(port, grpc())).toEqual(failed('timed out after 100 ms'));
  });

  test('fails if the server does not implement grpc.health.v1', async () => {
    const port = await grpcInstance({}, { serves: false });
    expect(await probe(port, grpc())).toEqual(failed('UNIMPLEMENTED'));
  });
});

describe('every check', () => {
  const kinds: readonly CheckTarget[] = [http(), tcp, grpc()];

  test.for(kinds)('$kind: fails with connection refused on a closed port', async (target) => {
    expect(await probe(await closedPort(), target)).toEqual({
      ...failed('connection refused'),
      isRefused: true,
    });
  });

  test.for([http(), http({ tls: true }), grpc(), grpc('', true)])(
    '$kind, tls $tls: fails if no response arrives in time',
    async (target) => {
      const port = await tcpInstance(() => undefined);
      expect(await probeFor100Ms(port, target)).toEqual(failed('timed out after 100 ms'));
    },
  );

  test('caches name resolution, and tries all addresses', async () => {
    const port = await httpInstance((_, response) => response.end());
    lookups.length = 0;
    for (const host of ['payment.example', 'payment.example', 'both.example']) {
      expect(await probe(port, http(), { host })).toEqual(passed('200'));
    }
    expect(lookups).toEqual(['payment.example', 'both.example']);
  });

  test('reports an unresolvable name, and does not cache the failure', async () => {
    lookups.length = 0;
    for (let time = 0; time < 2; time++) {
      const outcome = await probe(80, http(), { host: 'lost.example' });
      expect(outcome).toEqual(failed('name not found', false));
    }
    expect(lookups).toHaveLength(2);
  });

  test('does not connect to a denied address', async () => {
    let connections = 0;
    const port = await tcpInstance(() => connections++);
    const denied = failed(
      '127.0.0.1 is a loopback address, blocked unless check_targets allows it',
    );
    for (const host of ['127.0.0.1', 'payment.example']) {
      expect(await probe(port, tcp, { host, loopback: false })).toEqual(denied);
    }
    expect(await probe(port, tcp)).toEqual(passed('connected'));
    expect(connections).toBe(1);
  });
});
