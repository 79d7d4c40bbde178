// Parsing of health checks: shorthands, URLs, proto fields and the names used by other registries.
import { describe, expect, test } from 'vitest';
import { readInstanceDefinitions } from '../../../../src/shared/input/instance-definition.ts';

const instance = 'service_name: s\nhost: 10.0.0.5\nport: 8080\n';
const checksOf = (raw: string): unknown =>
  readInstanceDefinitions(`${instance}checks: ${raw}`)[0]?.checks;

describe('a check', () => {
  test.for<readonly [string, object]>([
    ['[http:/healthz]', { http: { path: '/healthz' } }],
    ['[http]', { http: { path: '/' } }],
    ['[/healthz?full=1]', { http: { path: '/healthz?full=1' } }],
    ['["http://10.0.0.5:8080/health"]', { http: { path: '/health' } }],
    ['["http://localhost:9090/health?a=b"]', { http: { path: '/health?a=b', port: 9090 } }],
    ['["https://10.0.0.5/"]', { http: { path: '/', port: 443, tls: true } }],
    ['["https:/up"]', { http: { path: '/up', tls: true } }],
    ['[" HTTP: /Up "]', { http: { path: '/Up' } }],
    ['["http:9090/up"]', { http: { path: '/up', port: 9090 } }],
    ['["http:///up"]', { http: { path: '/up' } }],
    ['["http://localhost/up#a"]', { http: { path: '/up#a', port: 80 } }],
    ['["http://[::1]:9090"]', { http: { path: '/', port: 9090 } }],
    ['tcp', { tcp: {} }],
    ['[tcp]', { tcp: {} }],
    ['["tcp:localhost"]', { tcp: {} }],
    ['["tcp://10.0.0.5:9000"]', { tcp: { port: 9000 } }],
    ['[tcp:9000]', { tcp: { port: 9000 } }],
    ['[TCP]', { tcp: {} }],
    ['[grpc]', { grpc: {} }],
    ['[grpc:my.Service]', { grpc: { service: 'my.Service' } }],
    ['[grpc:50051]', { grpc: { port: 50_051 } }],
    ['["grpcs:50051/my.Service"]', { grpc: { port: 50_051, service: 'my.Service', tls: true } }],
    ['["grpc:localhost"]', { grpc: {} }],
    ['{https: /up}', { http: { path: '/up', tls: true } }],
    ['{HTTP: "https://localhost:8080/up"}', { http: { path: '/up', tls: true } }],
    ['\n- http: /healthz\n  interval: 5s', { http: { path: '/healthz' }, interval_ms: 5000 }],
    ['\n- tcp:\n  timeout: 1m 30s', { tcp: {}, timeout_ms: 90_000 }],
    ['[{tcp: "10.0.0.5:9000"}]', { tcp: { port: 9000 } }],
    ['[{tcp: true, interval: 0.5s}]', { tcp: {}, interval_ms: 500 }],
    ['[{grpc: "127.0.0.1:8080/my.Service"}]', { grpc: { service: 'my.Service' } }],
    [
      '[{name: up, http: {path: /up, headers: {x: 1.10}, tls: true}, failuresToUnhealthy: 1}]',
      {
        name: 'up',
        http: { path: '/up', headers: { x: '1.10' }, tls: true },
        failures_to_unhealthy: 1,
      },
    ],
  ])('%s is read', ([raw, check]) => {
    expect(checksOf(raw)).toEqual([check]);
  });

  test('is read back from a printed response that includes check results', () => {
    const http = { path: '/', port: 0, method: 'GET', headers: {}, tls: false, host: '' };
    const printed = { name: 'http', http, interval_ms: 10_000, kind: 'http' };
    const response = {
      instance: { service_name: 's', host: 'h', port: 1, checks: [printed] },
      checks: [{ name: 'http', status: 'healthy', output: '200' }],
    };
    const { kind: _, ...check } = printed;
    expect(readInstanceDefinitions(JSON.stringify(response))[0]?.checks).toEqual([check]);
  });

  test.for([
    [
      '[udp]',
      'checks[0]: "udp" is not a valid check: use http:/healthz, tcp, grpc:my.Service or reported:10s',
    ],
    ['""', 'checks: is empty: use http:/healthz, tcp, grpc:my.Service or reported:10s'],
    ['["http:healthz"]', 'checks[0]: "healthz" is not a path starting with /: use http:/healthz'],
    [
      '["http:localhost/up"]',
      'checks[0]: "localhost/up" is not a path starting with /: use http:/up',
    ],
    ['["http:/a b"]', 'checks[0]: "/a b" contains a space: use http:/a%20b'],
    ['["grpc:my Service"]', 'checks[0]: "my Service" contains a space: remove it'],
    ['http:/a, tcp', 'checks: contains several checks: specify each one separately'],
    ['tcp http:/a', 'checks: contains several checks: specify each one separately'],
    ['["tcp:9000/up"]', 'checks[0]: has a path: use http:/up for an HTTP check'],
    ['["tcp:9000x"]', 'checks[0]: "9000x" is not a whole number, 1 to 65535'],
    [
      '["tcp:db"]',
      'checks[0]: targets db, but the check probes 10.0.0.5 unless it sets address: use tcp:8080',
    ],
    ['{tcp: false}', 'checks.tcp: is disabled: remove the check instead'],
    [
      '{https: "http://localhost/"}',
      'checks.https: has scheme http, which conflicts with the key https: use only one of them',
    ],
    ['{https: {path: /}}', 'checks.https: has nested fields: use http with tls: true instead'],
    ['{http: /, method: HEAD}', 'checks.method: no such field: use http: {path: …, method: …}'],
    [
      '[{}]',
      'checks[0]: has no check type: use http:/healthz, tcp, grpc:my.Service or reported:10s',
    ],
    ['[{http: /, tcp: 1}]', 'checks[0]: has both http and tcp: use a separate check for each'],
    ['[{tcp: 1, interval: 10}]', 'checks[0].interval: 10 has no unit: use 10s or 10ms'],
    [
      '[{tcp: 1, interval: 1s, interval_ms: 1}]',
      'checks[0].interval_ms: sets interval_ms again, which interval already sets',
    ],
    ['[{tcp: 1, intervall_ms: 5}]', 'checks[0].intervall_ms: no such field: use interval_ms'],
    ['[{http: {url: /}}]', 'checks[0].http.url: no such field: use path'],
    ['[{tcp: 70000}]', 'checks[0].tcp: "70000" is not a whole number, 1 to 65535'],
    [
      '["http://10.0.0.9:80/health"]',
      'checks[0]: targets 10.0.0.9, but the check probes 10.0.0.5 unless it sets address: use http:80/health',
    ],
    [
      '["http://me:secret@10.0.0.5/"]',
      'checks[0]: contains a user name or password: use an Authorization header',
    ],
  ] as const)('%s is rejected', ([raw, problem]) => {
    expect(() => checksOf(raw)).toThrow(problem);
  });

  test('next to a list of instances is rejected, because it would apply to none', () => {
    const text = '{instances: [{service_name: s, host: h, port: 1}], checks: [tcp]}';
    expect(() => readInstanceDefinitions(text)).toThrow('checks: is outside the instances');
  });
});
