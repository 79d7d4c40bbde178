// An application can state every field of a health check.
import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { createSecureServer } from 'node:http2';
import { createServer as createHttpsServer } from 'node:https';
import { expect, test } from 'vitest';
import { type Check, buildInstance } from '../../../../src/client/registration/definition.ts';

function checkOf(check: string | Check, server: object = createHttpServer()) {
  const bound = { host: '10.0.0.7', port: 8080 };
  const provided = { namespace: 'default', service: 'shop', definition: { check }, bound, server };
  return buildInstance(provided, '0000000a').checks?.[0];
}

test('every field reaches the registration', () => {
  const check: Required<Omit<Check, 'tcp' | 'grpc' | 'reported' | 'ttlMs'>> = {
    initialStatus: 'warning',
    deregisterAfterMs: 60_000,
    address: 'db',
    warningStatuses: 429,
    body: 'ping',
    maxRedirects: 2,
    failureBodyBytes: 200,
    http: '/up',
    name: 'ready',
    port: 9000,
    intervalMs: 5000,
    timeoutMs: 700,
    failuresToUnhealthy: 4,
    successesToHealthy: 1,
    method: 'POST',
    headers: { authorization: 'Bearer a' },
    host: 'shop.example',
    expectedStatuses: ['200-299', 401],
    bodyContains: 'ok',
    tls: true,
    tlsVerify: true,
    tlsCa: Buffer.from('PEM'),
    tlsServerName: 'shop.internal',
  };
  expect(checkOf(check)).toEqual({
    name: 'ready',
    interval_ms: 5000,
    timeout_ms: 700,
    failures_to_unhealthy: 4,
    successes_to_healthy: 1,
    initial_status: 'WARNING',
    deregister_after_ms: 60_000,
    address: 'db',
    http: {
      warning_statuses: '429',
      body: 'ping',
      max_redirects: 2,
      failure_body_bytes: 200,
      path: '/up',
      port: 9000,
      method: 'POST',
      headers: { authorization: 'Bearer a' },
      host: 'shop.example',
      expected_statuses: '200-299,401',
      body_contains: 'ok',
      tls: true,
      tls_verify: true,
      tls_ca: 'PEM',
      tls_server_name: 'shop.internal',
    },
  });
});

test.for([
  ['http', { http: { path: '/', port: 0, tls: false } }],
  ['https:/healthz', { http: { path: '/healthz', port: 0, tls: true } }],
  ['HTTP:9000/up?a=1', { http: { path: '/up?a=1', port: 9000, tls: false } }],
  ['https://localhost:8443/up', { http: { path: '/up', port: 8443, tls: true } }],
  ['https://10.0.0.7/up', { http: { path: '/up', port: 443, tls: true } }],
  ['tcp:9000', { tcp: { port: 9000 } }],
  ['grpc:9000', { grpc: { service: '', port: 9000, tls: false } }],
  ['grpcs:9000/my.Service', { grpc: { service: 'my.Service', port: 9000, tls: true } }],
] as const)('%s means what it means to --check', ([text, check]) => {
  expect(checkOf(text)).toMatchObject(check);
});

test.for(['/up,tcp', 'tcp:0', 'grpc:off'])('%s is rejected, as by --check', (text) => {
  expect(() => checkOf(text)).toThrow(TypeError);
});

test('a check of a TLS server uses TLS, unless it goes to another port or opts out', () => {
  const server = createHttpsServer();
  expect(checkOf('/healthz', server)?.http?.tls).toBe(true);
  expect(checkOf('grpc', createSecureServer())?.grpc?.tls).toBe(true);
  expect(checkOf({ http: '/healthz', port: 9000 }, server)?.http?.tls).toBe(false);
  expect(checkOf({ http: '/healthz', tls: false }, server)?.http?.tls).toBe(false);
});

test.for([
  [{ http: '/', tls: true, tlsCa: 'PEM', tlsVerify: false }, 'check.tlsCa: turns verification on'],
  ['https://other.example/up', 'targets other.example'],
  ['http://other.example/up', 'targets other.example'],
  [{ http: '/', intervalMS: 1 }, 'did you mean intervalMs?'],
  [{ http: '/', tcp: true }, 'check.tcp: cannot be combined with check.http'],
  [{ tcp: true, tls: true }, 'check.tls: does not apply to a tcp check'],
] as const)('%o is rejected', ([check, message]) => {
  expect(() => checkOf(check as Check)).toThrow(message);
});

test('an unknown option gets a warning', async () => {
  const warned = once(process, 'warning');
  checkOf({ http: '/', retries: 3 } as Check);
  expect(String(await warned)).toContain('unknown option "retries"');
});

test.for([0, '0'])('the weight %j is rejected', (weight) => {
  const definition = { weight: weight as number };
  const bound = { host: '10.0.0.7', port: 8080 };
  expect(() =>
    buildInstance({ namespace: 'default', service: 'shop', definition, bound }, '0000000a'),
  ).toThrow('weight: 0 is not allowed: omit it');
});
