// Expected status codes, a body substring and certificate verification, against real servers.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createSecureServer } from 'node:http2';
import type { TLSSocket } from 'node:tls';
import { afterAll, describe, expect, test } from 'vitest';
import {
  EMPTY_GRPC_TARGET,
  EMPTY_HTTP_TARGET,
  type HttpTarget,
} from '../../../../src/core/registry/index.ts';
import { Certificates, type CertificateOptions } from '../../../support/certificates.ts';
import { cert, key } from './certificate.ts';
import { grpcInstance, httpInstance, httpsInstance, listening, tcpInstance } from './instances.ts';
import { probe } from './probe.ts';

async function check(port: number, fields: Partial<HttpTarget>): Promise<string> {
  const { result, output } = await probe(port, { ...EMPTY_HTTP_TARGET, ...fields });
  return `${result}: ${output}`;
}

test.for([
  [401, '200-299,401', 'passed: 401'],
  [302, '200-399', 'passed: 302'],
  [200, '204', 'failed: 200'],
  [402, '200-299,401', 'failed: 402'],
] as const)('status %i with expected statuses %s', async ([status, expectedStatuses, outcome]) => {
  const port = await httpInstance((_, response) => response.writeHead(status).end());
  expect(await check(port, { expectedStatuses })).toBe(outcome);
});

test('response headers of more than 16 KiB are accepted', async () => {
  const port = await httpInstance((_, response) =>
    response.setHeader('set-cookie', 'a'.repeat(30_000)).end(),
  );
  expect(await check(port, {})).toBe('passed: 200');
});

const respondingWith = (status: number, ...parts: readonly (string | Buffer)[]): Promise<number> =>
  httpInstance((_, response) => {
    response.writeHead(status);
    for (const part of parts) response.write(part);
    response.end();
  });

describe('a body substring', () => {
  test('is found across chunks, also inside a character', async () => {
    const bytes = Array.from(Buffer.from('{"state":"grün"}'), (byte) => Buffer.of(byte));
    const port = await respondingWith(200, ...bytes);
    expect(await check(port, { bodyContains: '"grün"' })).toBe('passed: 200');
    expect(await check(port, { bodyContains: '"Grün"' })).toBe(
      'failed: 200, but the body lacks the expected text',
    );
  });

  test('does not override an unexpected status code', async () => {
    expect(await check(await respondingWith(503, 'ok'), { bodyContains: 'ok' })).toBe(
      'failed: 503',
    );
  });

  test('must be within the first 64 KiB', async () => {
    const port = await respondingWith(200, 'x'.repeat(64 * 1024 - 2), 'ok!');
    expect(await check(port, { bodyContains: 'ok' })).toBe('passed: 200');
    expect(await check(port, { bodyContains: 'ok!' })).toMatch(
      /^failed: 200, but the first 64 KiB/,
    );
  });

  test('is found in a response that stays open', async () => {
    const port = await httpInstance((_, response) => response.write('data: ok\n\n'));
    expect(await check(port, { bodyContains: 'ok' })).toBe('passed: 200');
  });

  test('fails at once if the body is truncated', async () => {
    const port = await tcpInstance((socket) =>
      socket.resume().end('HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\no'),
    );
    expect(await check(port, { bodyContains: 'ok' })).toBe(
      'failed: 200, but the body is incomplete',
    );
  });
});

describe('a TLS server with HTTP/2', () => {
  test.for([
    [false, '2.0'],
    [true, '1.1'],
  ] as const)('and allowHTTP1: %s is checked over HTTP/%s', async ([allowHTTP1, version]) => {
    const server = createSecureServer({ key, cert, allowHTTP1 }, (request, response) => {
      const { httpVersion, method, url, headers } = request;
      response.statusCode = url === '/up' ? 200 : 503;
      const host = headers.host ?? headers[':authority'];
      response.end(`${httpVersion} ${method} ${host} ${headers['user-agent']}`);
    });
    const port = await listening(server);
    const fields: Partial<HttpTarget> = {
      tls: true,
      method: 'POST',
      host: 'pay.example',
      headers: new Map([['User-Agent', 'probe']]),
      bodyContains: `${version} POST pay.example probe`,
    };
    expect(await check(port, { ...fields, path: '/up' })).toBe('passed: 200');
    expect(await check(port, fields)).toBe('failed: 503');
  });

  test.for([2, 500_000])('sees an orderly close after a body of %i bytes', async (bytes) => {
    const server = createSecureServer({ key, cert }, (_, response) =>
      response.end('x'.repeat(bytes)),
    );
    // `once` rejects on an 'error' event.
    const closed = once(server, 'session').then(([session]) => once(session, 'close'));
    expect(await check(await listening(server), { tls: true })).toBe('passed: 200');
    await closed;
  });
});

describe('certificate verification', () => {
  const certificates = new Certificates();
  afterAll(() => certificates[Symbol.dispose]());
  const read = (name: string): string => readFileSync(certificates.path(name), 'utf8');
  const verified = { tls: true, tlsVerify: true, tlsCa: read('ca.crt') };
  const issue = (spec: CertificateOptions) => {
    certificates.issue('service', spec);
    return { key: read('service.key'), cert: read('service.crt') };
  };
  const serving = (spec: CertificateOptions): Promise<number> =>
    httpsInstance((_, response) => response.end(), issue(spec));

  test('accepts an IP address of a private CA only if that CA is given', async () => {
    const port = await serving({ hosts: ['127.0.0.1'] });
    expect(await check(port, verified)).toBe('passed: 200');
    expect(await check(port, { ...verified, tlsCa: '' })).toBe(
      'failed: certificate is from an unknown CA: set tls_ca, or add the CA to the trust store',
    );
  });

  test('checks the server name, which it sends as SNI', async () => {
    const port = await httpsInstance(
      ({ socket }, response) => response.end(`SNI ${(socket as TLSSocket).servername}`),
      issue({ hosts: ['pay.example'] }),
    );
    const named = { ...verified, bodyContains: 'SNI pay.example' };
    expect(await check(port, named)).toMatch(/^failed: certificate is for another name/);
    expect(await check(port, { ...named, tlsServerName: 'pay.example' })).toBe('passed: 200');
    expect(await check(port, { ...named, host: 'pay.example:8443' })).toBe('passed: 200');
    expect(await check(port, { ...named, host: 'pay.example', tlsServerName: '10.0.0.1' })).toMatch(
      /^failed: certificate is for another name/,
    );
  });

  test('rejects an expired certificate, but only on request', async () => {
    const port = await serving({ validMs: -1000 });
    expect(await check(port, verified)).toBe('failed: certificate has expired');
    expect(await check(port, { tls: true })).toBe('passed: 200');
  });

  test('applies to gRPC', async () => {
    const identity = issue({ hosts: ['pay.example'] });
    const port = await grpcInstance({ '': 1 }, { tls: true, identity });
    const target = { ...EMPTY_GRPC_TARGET, ...verified };
    expect((await probe(port, target)).output).toMatch(/^certificate is for another name/);
    expect((await probe(port, { ...target, tlsServerName: 'pay.example' })).output).toBe('SERVING');
  });
});
