// `rollcall protect`, and what the other commands and APIs do with a protected service.
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { defined } from '../../../../src/shared/lib/assert.ts';
import type { CommandBody } from '../../../../src/core/registry/index.ts';
import { AdsClient } from '../../../support/ads-client.ts';
import { tempDirForEach } from '../../../support/hooks.ts';
import { until } from '../../../support/poll.ts';
import { newestLevel, type ServerFixture, startFixture } from '../../api/grpc/server-fixture.ts';
import { startHttpFixture } from '../../api/http/http-fixture.ts';
import { startConsulFixture } from '../../integrations/consul/api/consul-fixture.ts';
import { startDnsFixture } from '../../integrations/dns/dns-fixture.ts';
import { runAt } from './live-cli.ts';

const root = tempDirForEach('protect');
const PAY = 'pay.default.svc.cluster.local';

const execute = ({ node }: ServerFixture, body: CommandBody) =>
  node.writes.execute(body, { requestId: '', actor: '', from: '' });

async function succeed({ address }: ServerFixture, line: string): Promise<string> {
  const { exitCode, out, err } = await runAt(address, line);
  expect(exitCode, err).toBe(0);
  return `${out}\n${err}`;
}

/** Registers the instances a and b of `pay`, both of version v2 on the host 10.0.0.1. */
async function withPay(env: ServerFixture): Promise<void> {
  await newestLevel(env.node);
  for (const [port, id] of ['a', 'b'].entries()) {
    const address = `--host 10.0.0.1 --port ${port + 1}`;
    await succeed(
      env,
      `register --service pay --id ${id} ${address} --service-version v2 --ttl-ms 10m`,
    );
  }
}

const healthy = ({ node }: ServerFixture): number =>
  node.registry.definitions.status('default', 'pay').healthy;

test.for(['split pay v2=0', 'maintenance on --host 10.0.0.1', 'deregister a b'])(
  '%s is rejected as a whole, unless it is forced',
  async (line) => {
    await using env = await startFixture();
    await withPay(env);
    expect(await succeed(env, 'protect pay')).toContain('protect    on');
    expect(await runAt(env.address, line)).toMatchObject({
      exitCode: 1,
      err: expect.stringMatching(
        /no instance would be left for default\/pay, now served by a, b.*--force/,
      ),
    });
    expect(healthy(env)).toBe(2);
    expect(await succeed(env, `${line} --force`)).toContain('warning: ');
    expect(healthy(env)).toBe(0);
  },
);

test.for([
  'set-status ID draining --force',
  'deregister ID --drain-ms 5s',
  'deregister default/ID --drain-ms 5s',
])('%s warns for the last instance only if callers hold no requests', async (line) => {
  await using env = await startFixture();
  await withPay(env);
  await succeed(env, 'protect pay');
  expect(await succeed(env, line.replace('ID', 'a'))).not.toContain('last instance');
  const last = 'is the last instance of default/pay';
  for (const [id, flags, message] of [
    ['b', '', `rollcall: b ${last}; callers hold requests for up to 30000 ms`],
    [
      'c',
      ' --restart-timeout 10s',
      `rollcall: c ${last}; callers hold requests for up to 10000 ms`,
    ],
    ['d', ' --restart-timeout 0', `rollcall: warning: d ${last}, so callers will have none`],
  ] as const) {
    await succeed(env, `register --service pay --id ${id} --host 127.0.0.1 --port 1${flags}`);
    expect(await succeed(env, line.replace('ID', id))).toContain(message);
  }
});

test.for(['draining', 'starting'])(
  'set-status %s needs --force for the last instance',
  async (status) => {
    await using env = await startFixture();
    await withPay(env);
    await succeed(env, 'maintenance on a');
    expect(await runAt(env.address, `set-status b ${status}`)).toMatchObject({
      exitCode: 1,
      err: expect.stringMatching(/no instance would be left for default\/pay.*--force/),
    });
    expect(healthy(env)).toBe(1);
    await succeed(env, `set-status b ${status} --force`);
    expect(healthy(env)).toBe(0);
  },
);

test('an invalid restart timeout is rejected', async () => {
  await using env = await startFixture();
  const line = 'register --service pay --host 127.0.0.1 --port 1';
  expect(await runAt(env.address, `${line} --meta rollcall.restart-timeout-ms=30s`)).toMatchObject({
    exitCode: 2,
    err: expect.stringContaining('rollcall.restart-timeout-ms is "30s": use 0 to 3600000'),
  });
});

test('such commands are rejected by default, and only warn once protection is off', async () => {
  await using env = await startFixture();
  await withPay(env);
  expect(await succeed(env, 'protect')).toContain('services are protected');
  expect(await runAt(env.address, 'split pay v1=0 v2=0')).toMatchObject({ exitCode: 1 });
  expect(await succeed(env, 'status')).not.toContain('protect');
  expect(await succeed(env, 'protect --all --off')).toContain('services are not protected');
  expect(await succeed(env, 'maintenance on a')).not.toContain('warning');
  expect(await succeed(env, 'maintenance on b')).toContain(
    'no instance will be left for default/pay',
  );
});

test('the HTTP API rejects the same, and a definition can be read and written back', async () => {
  await using http = await startHttpFixture();
  await withPay(http.env);
  const path = '/v1/definitions/pay';
  expect((await http.send('PUT', path, { protect: true, last_resort_ms: '5m' })).status).toBe(200);
  const { json } = await http.fetch(path);
  expect(json).toMatchObject({ definition: { protect: 'on', last_resort_ms: 300_000 } });
  expect((await http.send('PUT', path, json)).status).toBe(200);
  const split = { split: [{ selector: { version: 'v2' }, percent: 0 }] };
  const rejected = await http.send('PUT', path, split);
  expect([rejected.status, rejected.text]).toEqual([
    409,
    expect.stringContaining('protected_service'),
  ]);
  expect((await http.send('PUT', `${path}?force=true`, split)).status).toBe(200);
  expect((await http.send('PUT', '/v1/protection', { protect: true })).status).toBe(200);
  expect((await http.fetch('/v1/protection')).json).toMatchObject({ protect: 'on' });
  expect(await succeed(http.env, 'split pay --off --force')).toContain(
    'protect    on, last resort 5 min',
  );
  expect(await succeed(http.env, 'protect pay --default')).toContain('definition removed');
});

test('every API lists a last resort as healthy, and operators see the cause', async () => {
  await using dns = await startDnsFixture();
  const { env } = dns;
  await using consul = await startConsulFixture({ env });
  await using http = await startHttpFixture({ env });
  await newestLevel(env.node);
  const check = { TTL: '2s', Status: 'passing' };
  const service = { Name: 'pay', Address: '10.0.0.1', Port: 80, Check: check };
  await consul.send('PUT', '/v1/agent/service/register', service);
  const [record] = env.node.registry.records();
  env.node.registrants.link({}, defined(record, 'the instance'));
  await until('the last resort', () => env.node.registry.protection.lastResorts().length > 0);

  expect((await consul.fetch('/v1/health/service/pay?passing')).json).toHaveLength(1);
  expect((await dns.query(PAY, 'A')).answers).toMatchObject([{ data: '10.0.0.1' }]);
  using xds = new AdsClient(env.address);
  xds.subscribe('eds', ['pay']);
  expect((await xds.accept('eds')).endpoints['pay']).toHaveLength(1);
  expect(await succeed(env, 'instances pay')).toMatch(/last resort.*unhealthy since/);
  expect(await succeed(env, 'status')).toMatch(
    /pay is down: 1 failing .*TTL expired.* It uses 1 failed/,
  );
  expect(await succeed(env, 'explain --service pay')).toMatch(/only as a last resort: its check/);
  expect(await succeed(env, 'history')).toContain('now a last resort');
  const { text } = await http.fetch('/metrics');
  expect(text).toContain('rollcall_last_resort_instances{namespace="default",service="pay"} 1');
  expect(text).toContain('service="pay",status="healthy"} 0');

  expect((await consul.send('PUT', '/v1/agent/maintenance?enable=true')).status).toBe(409);
  expect(await succeed(env, 'protect pay --end-last-resort')).toContain('last resort ended');
  expect((await consul.fetch('/v1/health/service/pay?passing')).json).toEqual([]);
});

test('no API reports a service as empty while the cluster waits for it', async () => {
  await using dns = await startDnsFixture({ consulDatacenter: 'dc1' });
  const { env } = dns;
  await using consul = await startConsulFixture({ env });
  await using http = await startHttpFixture({ env });
  await newestLevel(env.node);
  await execute(env, { kind: 'startProtection', turnsOn: false, origin: 'empty' });
  for (const name of [PAY, 'pay.service.consul'])
    expect(await dns.query(name, 'A')).toMatchObject({ rcode: 'SERVFAIL' });
  expect((await consul.fetch('/v1/health/service/pay')).status).toBe(500);
  expect((await http.fetch('/v1/services/pay/watch')).status).toBe(503);
  using xds = new AdsClient(env.address);
  xds.subscribe('cds', []);
  xds.subscribe('eds', ['pay.default']);
  expect((await xds.accept('cds')).names).toEqual(['pay.default']);
  await xds.roundTrip();
  expect(xds.unread('eds')).toBe(0);

  await dns.register('a', { serviceName: 'pay' });
  expect((await xds.accept('eds')).endpoints['pay.default']).toHaveLength(1);
  expect((await consul.fetch('/v1/health/service/pay')).json).toHaveLength(1);
});

test('a restore lists the definitions that it brings back', async () => {
  await using env = await startFixture();
  await withPay(env);
  for (const line of ['protect --all', 'split pay v3=0']) await succeed(env, line);
  const [file, directory] = [join(root, 'backup'), join(root, 'data')];
  expect((await runAt(env.address, ['snapshot', 'save', file])).exitCode).toBe(0);
  const restore = ['snapshot', 'restore', file, '--node-id', 'n1', '--data-dir', directory];
  expect((await runAt(env.address, restore)).out).toMatch(
    /1 service definition.*\n {2}default\/pay: split 0% to .*v3\n.*2 restored instances/,
  );
});

test.for([
  ['protect --off', '--off: requires a service, or --all'],
  ['protect pay --all', 'pay: cannot be combined with --all'],
  ['protect pay --off --default', '--default: cannot be combined with --off'],
  ['protect --all --end-last-resort', '--end-last-resort: requires a service'],
] as const)('%s names the fix', async ([line, message]) => {
  expect(await runAt('127.0.0.1:1', line)).toMatchObject({
    exitCode: 2,
    err: expect.stringContaining(message),
  });
});
