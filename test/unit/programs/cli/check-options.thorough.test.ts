// Every field of a health check can be set by a file, and most by flags.
import { expect, test } from 'vitest';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { newestLevel, startFixture } from '../../api/grpc/server-fixture.ts';
import { cert } from '../../core/probes/certificate.ts';
import { runAt } from './live-cli.ts';

const env = disposeAfterAll(await startFixture());
await newestLevel(env.node);

const rollcall = (args: readonly string[], files: Readonly<Record<string, string>> = {}) =>
  runAt(env.address, args, { files });

const register = (line: string, ...more: readonly string[]) =>
  rollcall(
    [...`register --service s --host 127.0.0.1 --port 1 --id i ${line}`.split(' '), ...more],
    {
      'ca.crt': cert,
    },
  );

async function storedChecks(): Promise<unknown> {
  const { out } = await rollcall(['get', 'i', '--json']);
  return (JSON.parse(out) as { instance: { checks: unknown } }).instance.checks;
}

const FLAG_FIELDS = {
  name: 'ready',
  interval_ms: 5000,
  timeout_ms: 700,
  failures_to_unhealthy: 4,
  successes_to_healthy: 1,
  initial_status: 'check_status_unspecified',
  address: '',
  deregister_after_ms: 0,
  kind: 'http',
  http: {
    path: '/up',
    port: 2,
    body: '',
    max_redirects: 0,
    failure_body_bytes: 100,
    warning_statuses: '',
    method: 'POST',
    headers: { Authorization: 'Basic YTpi==', 'X-Probe': 'a: b' },
    host: 'shop.example',
    expected_statuses: '200-299,401',
    body_contains: '"ok": true',
    tls: true,
    tls_verify: true,
    tls_ca: `${cert}\n`,
    tls_server_name: 'shop.internal',
  },
};

const EVERY_FIELD = {
  ...FLAG_FIELDS,
  initial_status: 'warning',
  address: 'localhost',
  deregister_after_ms: 60_000,
  http: { ...FLAG_FIELDS.http, body: '{"deep": true}', max_redirects: 3, warning_statuses: '429' },
};

test('each flag sets its field', async () => {
  const { err } = await register(
    '--check https:2/up --check-name ready --check-interval-ms 5s --check-timeout-ms 700 ' +
      '--check-failures 4 --check-successes 1 --check-method post --check-host shop.example ' +
      '--check-status 2xx --check-status 401 --check-tls-ca ca.crt ' +
      '--check-tls-server-name shop.internal --check-failure-body-bytes 100',
    '--check-header=Authorization: Basic YTpi==',
    '--check-header=X-Probe=a: b',
    '--check-body="ok": true',
  );
  expect(err).toBe('');
  expect(await storedChecks()).toEqual([FLAG_FIELDS]);
});

test('a file sets every field, and so does a mapping in --check', async () => {
  const check = { ...EVERY_FIELD, http: { ...EVERY_FIELD.http, expected_statuses: ['2xx', 401] } };
  const instance = { service_name: 's', instance_id: 'i', host: '127.0.0.1', port: 1 };
  await register('--check tcp');
  await rollcall(['register', '--file', 'f'], { f: JSON.stringify({ ...instance, check }) });
  expect(await storedChecks()).toEqual([EVERY_FIELD]);
  await register('--check tcp');
  await register('--check', JSON.stringify(check));
  expect(await storedChecks()).toEqual([EVERY_FIELD]);
});

test('a flag applies to the checks that have its field and do not set it', async () => {
  await register(
    '--check-interval-ms 3s --check-tls-verify --check-status 204 --check http:/up --check grpcs --check',
    '{tcp: 9, interval: 1m}',
  );
  expect(await storedChecks()).toMatchObject([
    { interval_ms: 3000, http: { expected_statuses: '204', tls_verify: false } },
    { interval_ms: 3000, grpc: { tls_verify: true } },
    { interval_ms: 60_000, tcp: { port: 9 } },
  ]);
});

test.for([
  ['--check-interval-ms 1s', '--check-interval-ms: requires --check'],
  ['--check tcp --check grpc --check-name a', '--check-name: requires exactly one --check'],
  ['--check tcp --check-status 200', '--check-status: requires an http or https --check'],
  ['--check /up --check-tls-verify', '--check-tls-verify: requires an https or grpcs --check'],
  ['--check /up --check-body=', '--check-body: is empty'],
  ['--check /up --check-header secret', '--check-header: must be "Name: value"'],
  ['--check /up --check-status 99', '--check-status: must list status codes'],
  ['--check https --check-tls-ca gone', '--check-tls-ca: gone cannot be read'],
  ['--check {"grpc":{"tls_verify":false,"tls_ca":"PEM"}}', 'tls_ca: turns verification on'],
  ['--check {tcp', '--check: '],
  ['--file f --check-body ok', 'cannot be combined with --file'],
] as const)('%s is rejected', async ([line, message]) => {
  expect(await register(line)).toMatchObject({
    exitCode: 2,
    err: expect.stringContaining(message),
  });
});
