// Validation of active health checks: defaults, invalid input and error messages.
import { describe, expect, test } from 'vitest';
import { parseChecks } from '../../../../src/shared/model/instance/check-rules.ts';
import {
  EMPTY_GRPC_TARGET,
  EMPTY_HTTP_TARGET,
  type CheckTarget,
  type HealthCheck,
} from '../../../../src/core/registry/index.ts';
import { defaultLimits } from '../../../support/default-limits.ts';
import { cert, key } from '../../core/probes/certificate.ts';
import type { HealthCheckInput } from '../../../../src/shared/model/instance/check-rules.ts';

const tcp: CheckTarget = { kind: 'tcp', port: 0 };
const grpc: CheckTarget = EMPTY_GRPC_TARGET;
const http = (fields: Partial<Extract<CheckTarget, { kind: 'http' }>> = {}): CheckTarget => ({
  ...EMPTY_HTTP_TARGET,
  ...fields,
});
const input = (fields: Partial<HealthCheckInput> = {}): HealthCheckInput => ({
  name: '',
  target: tcp,
  intervalMs: 0,
  timeoutMs: 0,
  failuresToUnhealthy: 0,
  successesToHealthy: 0,
  ...fields,
});
const parse = (...inputs: readonly HealthCheckInput[]): readonly HealthCheck[] =>
  parseChecks('checks', inputs, defaultLimits);

describe('a check', () => {
  test('gets its defaults, except for values inherited from the instance', () => {
    expect(parse(input({ target: http() }))).toEqual([
      {
        name: 'http',
        target: http({ path: '/', method: 'GET' }),
        intervalMs: 10_000,
        timeoutMs: 2_000,
        failuresToUnhealthy: 3,
        successesToHealthy: 2,
      },
    ]);
    expect(parse(input({ intervalMs: 500 }))).toMatchObject([{ intervalMs: 500, timeoutMs: 500 }]);
  });

  test('is unchanged when read and registered again', () => {
    const first = parse(input({ target: http({ method: 'head' }) }), input(), input());
    expect(parse(...first.map((check) => ({ ...check, initialStatus: 0 })))).toEqual(first);
  });

  test('without a name gets a unique one based on its kind', () => {
    const checks = parse(input(), input({ name: 'tcp-2' }), input(), input({ target: grpc }));
    expect(checks.map(({ name }) => name)).toEqual(['tcp', 'tcp-2', 'tcp-3', 'grpc']);
  });

  test('may use the maximum values that the limits allow', () => {
    const max = input({
      intervalMs: 3_600_000,
      timeoutMs: 3_600_000,
      failuresToUnhealthy: 100,
      successesToHealthy: 100,
      target: http({
        path: `/${'p'.repeat(1023)}`,
        port: 65_535,
        method: 'POST',
        headers: new Map(Array.from({ length: 16 }, (_, at) => [`x-${at}`, 'ok\t~'])),
        host: 'shop.example.com:8080',
      }),
    });
    expect(parse(max)).toEqual([{ ...max, name: 'http' }]);
  });

  const headers = (name: string, value = ''): HealthCheckInput =>
    input({ target: http({ headers: new Map([[name, value]]) }) });
  test.for<readonly [HealthCheckInput, string]>([
    [input({ target: undefined }), ': must set one of http, tcp, grpc and reported'],
    [input({ name: 'A' }), '.name: has a capital letter; a DNS label'],
    [input({ intervalMs: 499 }), '.interval_ms: 499 ms is too short, limit 500'],
    [input({ intervalMs: 3_600_001 }), '.interval_ms: 3600001 ms is too long, limit 3600000'],
    [input({ timeoutMs: 99 }), '.timeout_ms: 99 ms is too short, limit 100'],
    [input({ timeoutMs: 60_001 }), '.timeout_ms: 60001 ms is too long, limit 60000'],
    [input({ failuresToUnhealthy: 101 }), '.failures_to_unhealthy: is 101, limit 100'],
    [input({ successesToHealthy: 101 }), '.successes_to_healthy: is 101, limit 100'],
    [input({ target: { kind: 'tcp', port: 65_536 } }), '.tcp.port: is 65536, limit 65535'],
    [
      input({ target: { ...grpc, service: 's'.repeat(1025) } }),
      '.grpc.service: 1025 bytes, limit 1024',
    ],
    [input({ target: http({ path: '/'.repeat(1025) }) }), '.http.path: 1025 bytes, limit 1024'],
    [input({ target: http({ path: 'healthz' }) }), '.http.path: does not begin with /'],
    [input({ target: http({ path: '/a b' }) }), '.http.path: has a space; percent-encode'],
    [input({ target: http({ path: '/a HTTP/1.1\r\nx: y' }) }), '.http.path: has a space'],
    [input({ target: http({ path: '/a\r\nx:y' }) }), '.http.path: has a line break'],
    [input({ target: http({ path: '/ä' }) }), '.http.path: has the character U+00E4'],
    [input({ target: http({ path: '/a#b' }) }), '.http.path: has the character #'],
    [input({ target: http({ method: 'DELETE' }) }), '.http.method: is not one of GET, HEAD'],
    [input({ target: http({ method: 'GET / HTTP/1.1\r\n' }) }), '.http.method: is not one of'],
    [input({ target: http({ host: 'a\r\nx: y' }) }), '.http.host: has a line break'],
    [input({ target: http({ host: 'h'.repeat(254) }) }), '.http.host: 254 bytes, limit 253'],
    [headers('x', 'a\r\ny: b'), '.http.headers: the value of "x" has a line break'],
    [headers('x', 'a\u0000'), '.http.headers: the value of "x" has the character U+0000'],
    [headers('x\r\ny', 'b'), '.http.headers: a header name has a line break'],
    [headers('x', '\0'.repeat(1 << 20)), '.http.headers: 1048577 bytes, limit'],
    [headers('x:', 'b'), '.http.headers: a header name has the character :'],
    [headers(''), '.http.headers: has an empty name'],
    [headers('HOST', 'a'), '.http.headers: must not include Host: use the host field'],
    [
      headers('Transfer-Encoding', 'chunked'),
      '.http.headers: must not include transfer-encoding, which',
    ],
    [
      input({
        target: http({
          headers: new Map([
            ['X-A', ''],
            ['x-a', ''],
          ]),
        }),
      }),
      '.http.headers: has a duplicate header name',
    ],
    [
      input({
        target: http({ headers: new Map(Array.from({ length: 17 }, (_, at) => [`${at}`, ''])) }),
      }),
      '.http.headers: 17 headers, limit 16',
    ],
  ])('%o is rejected', ([check, message]) => {
    expect(() => parse(input({ name: 'other' }), check)).toThrow(`checks[1]${message}`);
  });

  test('with a duplicate name is rejected', () => {
    const again = input({ name: 'a' });
    expect(() => parse(again, again)).toThrow('checks[1].name: is already used by another check');
  });
});

const targetOf = (target: CheckTarget): unknown => parse(input({ target }))[0]?.target;

describe('response matching and certificate verification', () => {
  test('status codes are normalized', () => {
    expect(targetOf(http({ expectedStatuses: ' 2XX, 301 - 302,401' }))).toMatchObject({
      expectedStatuses: '200-299,301-302,401',
    });
  });

  test('a CA turns verification on, and is stored as canonical PEM', () => {
    const tlsCa = `subject=nobody\r\n${cert.replaceAll('\n', '\r\n  ')}`;
    expect(targetOf(http({ tls: true, tlsCa }))).toMatchObject({
      tlsVerify: true,
      tlsCa: `${cert}\n`,
    });
  });

  test.for([
    ...['ok', '100', '600', '299-200', '200,', '200 204', '20x'].map(
      (expectedStatuses) => [http({ expectedStatuses }), 'expected_statuses: must list'] as const,
    ),
    [http({ bodyContains: 'x'.repeat(1025) }), 'body_contains: 1025 bytes, limit 1024'],
    [http({ bodyContains: 'ok', method: 'head' }), 'body_contains: never matches'],
    [http({ tlsVerify: true }), 'http.tls_verify: requires TLS'],
    [{ ...EMPTY_GRPC_TARGET, tlsServerName: 'a.example' }, 'grpc.tls_server_name: requires TLS'],
    [http({ tls: true, tlsServerName: 'a b' }), 'tls_server_name: '],
    [http({ tls: true, tlsCa: '/etc/ssl/ca.crt' }), 'tls_ca: is not a PEM certificate'],
    [http({ tls: true, tlsCa: `${cert}\n${key}` }), 'tls_ca: contains a private key'],
    [http({ tls: true, tlsCa: `${cert}\n`.repeat(20) }), 'limit 8192'],
  ] as const)('invalid input %# is rejected: $1', ([target, message]) => {
    expect(() => targetOf(target)).toThrow(message);
  });
});
