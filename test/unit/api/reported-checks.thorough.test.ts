// Reported checks, permanent instances and origins through gRPC, HTTP and the CLI.
import { describe, expect, test } from 'vitest';
import { disposeAfterAll } from '../../support/hooks.ts';
import { runAt } from '../programs/cli/live-cli.ts';
import { newestLevel } from './grpc/server-fixture.ts';
import { startHttpFixture } from './http/http-fixture.ts';

const http = disposeAfterAll(await startHttpFixture());
await newestLevel(http.env.node);
const admin = (await runAt(http.env.address, 'token bootstrap')).out;

async function rollcall(line: string, { token = admin, f = '' } = {}): Promise<string> {
  const options = { environment: { ROLLCALL_TOKEN: token }, files: { f } };
  const { out, err } = await runAt(http.env.address, line, options);
  return out || err;
}
const send = (method: string, path: string, body?: unknown, token = admin) =>
  http.send(method, `/v1${path}`, body, { authorization: `Bearer ${token}` });
const register = (id: string, fields: object) =>
  send('POST', '/register', {
    service_name: 'job',
    instance_id: id,
    host: '127.0.0.1',
    port: 1,
    ...fields,
  });
const FLAGS = 'register --service job --host 127.0.0.1 --port 1';

test('the CLI registers, reports and explains a reported check', async () => {
  await rollcall(`${FLAGS} --id a --check reported:1h`);
  expect(await rollcall('explain a')).toContain(
    'after a report such as rollcall report-check a passing --check-name reported.',
  );
  expect(await rollcall('report-check a warning --output slow')).toMatch(
    /^check reported of a is warning, revision \d+$/,
  );
  expect(await rollcall('get a')).toMatch(
    /status +healthy \(warning\)\n.*reported: warning since \S+Z: slow \(reported, ttl 3600000 ms\)/s,
  );
  expect(await rollcall('explain a')).toMatch(
    /gets traffic.*has had a warning for .* \(slow\), and fails after 60 min without a report/,
  );
  expect((await send('PUT', '/instances/a/checks/reported', { status: 'critical' })).status).toBe(
    200,
  );
  expect(await rollcall('explain a')).toMatch(
    /no traffic: its check "reported" has been critical for [^(]+, and needs a report every 60 min/,
  );
  const history = await rollcall('history a');
  expect(history).toContain('check "reported" fails, now unhealthy');
  expect(history).toContain('check "reported" warns (slow), now healthy');
});

test('a report for an unknown check lists the reported checks', async () => {
  await rollcall(`${FLAGS} --id named --check reported --check-name disk`);
  expect(await rollcall('report-check named passing')).toContain('its reported checks: disk');
});

test('a permanent instance gets a stable id and no TTL', async () => {
  const line = 'register --service db --host db_1 --port 5432 --permanent';
  const first = await rollcall(line);
  expect(first).toMatch(/; permanent, so no heartbeats are needed$/);
  expect(await rollcall(line)).toBe(first);
  expect(await rollcall(`get ${/db-[\w-]+/.exec(first)?.[0]}`)).toMatch(/ttl +none \(permanent\)/);
  expect(await rollcall(`${line} --ttl-ms 5s`)).toContain('--ttl-ms');
});

test('probe flags do not apply to a reported check', async () => {
  const line = `${FLAGS} --id flags --check reported --check-interval-ms 5s`;
  expect(await rollcall(line)).toContain('--check-interval-ms: requires an http, tcp or grpc');
  expect(await rollcall(`${line} --check tcp`)).toMatch(/^registered/);
  expect(await rollcall(`${FLAGS} --check reported:30`)).toContain('30 has no unit');
});

describe('an instance with an origin and no port', () => {
  const origin = { source: 'consul', agent: 'host-7', details: '{}' };
  const checks = [{ reported: {}, initial_status: 'passing', deregister_after: '1m' }];
  const fields = { service_name: 'batch', port: 0, permanent: true, origin, checks };

  test('can be registered again from what a read returns, and is no Prometheus target', async () => {
    const { revision } = (await register('b', fields)).json;
    const { text } = await send('GET', '/instances/b');
    expect((await send('POST', '/register', text)).json).toMatchObject({ generation: revision });
    const f = await rollcall('get b --json');
    expect(await rollcall('register --file f', { f })).toContain(`generation ${String(revision)};`);
    expect(await rollcall('explain b')).toContain('origin is consul, agent host-7. It has no port');
    expect((await send('GET', '/prometheus/sd?service=batch')).json).toEqual([]);
  });

  test("is described during and after its agent's maintenance", async () => {
    await register('c', { ...fields, checks: [], origin: { ...origin, agent: 'host-8' } });
    const { node } = http.env;
    const grant = node.registry.grants.byName('bootstrap')?.number;
    const setMaintenance = (reason: string | undefined) =>
      node.writes.execute(
        { kind: 'setAgentMaintenance', namespace: 'default', agent: 'host-8', reason },
        { requestId: '', actor: '', from: '', grant },
      );
    await setMaintenance('kernel');
    expect(await rollcall('explain c')).toMatch(
      /its agent host-8 has been in maintenance for .* \(kernel\)/,
    );
    expect(await rollcall('explain --service batch')).toContain('1 in maintenance');
    for (const line of ['get c', 'instances batch']) {
      expect(await rollcall(line)).toMatch(/ agent maintenance: unhealthy since \S+Z: kernel/);
    }
    await setMaintenance(undefined);
    expect(await rollcall('history c')).toMatch(
      /agent maintenance ended.*agent in maintenance \(kernel\)/s,
    );
  });
});

test.for([
  [{ port: 0 }, 'port'],
  [{ permanent: true, ttl: '5s' }, 'must be 0 for a permanent instance'],
  [{ origin: { agent: 'a' } }, 'origin.source: is empty'],
  [{ origin: { source: 's', agent: 'a' } }, 'requires an instance without a TTL'],
  [{ port: 0, origin: { source: 's' }, check: 'tcp' }, 'tcp.port: is required'],
  [{ check: 'reported:1ms' }, 'reported.ttl_ms: 1 ms is too short'],
  [{ check: { reported: true, interval: '5s' } }, 'does not apply to a reported check'],
  [{ check: { tcp: true, initial_status: 'up' } }, 'initial_status'],
  [{ check: { tcp: true, address: 'a b' } }, 'address'],
  [{ check: { tcp: true, deregister_after: '1m' }, deregister_after: '1m' }, 'set only one'],
  [{ check: { http: { max_redirects: 11 } } }, 'limit 10'],
  [{ check: { http: { warning_statuses: 99 } } }, 'warning_statuses'],
  [{ check: { http: { body: 'a'.repeat(4097) } } }, 'body: 4097 bytes, limit 4096'],
  [{ check: { http: { body: '[redacted]' } } }, 'supply the real body'],
] as const)('invalid registration %# is rejected', async ([fields, problem]) => {
  const { status, text } = await register('invalid', fields);
  expect([status, text]).toEqual([400, expect.stringContaining(problem)]);
});

const tokenFor = (name: string, allow: string) => rollcall(`token create ${name} --allow ${allow}`);

const report = (path: string, token: string) =>
  send('PUT', `/instances/${path}`, { status: 'passing' }, token);

test('a check with a body and no other credentials is redacted for a reader', async () => {
  await register('body', { check: { http: { method: 'POST', body: 'top-secret' } } });
  const token = await tokenFor('viewer', 'read:*');
  for (const line of ['get body', 'instances job', 'history body', 'explain body']) {
    expect(await rollcall(`${line} --json`, { token })).not.toContain('top-secret');
  }
  expect(await rollcall('get body --json', { token })).toContain('"body":"[redacted]"');
  expect(await rollcall('get body --json')).toContain('"body":"top-secret"');
});

describe('a report', async () => {
  await register('r', { checks: ['reported', 'tcp'] });

  test.for([
    ['none', 'reported', {}, 404, 'not_found'],
    ['r', 'other', {}, 404, 'no check named other'],
    ['r', 'tcp', {}, 409, 'is run by the cluster'],
    ['r', 'reported', { generation: '1' }, 409, 'generation'],
    ['r', 'reported', { output: 'a'.repeat(513) }, 400, '513 bytes, limit 512'],
  ] as const)(
    'to %s, check %s, is rejected (case %#)',
    async ([id, check, more, code, problem]) => {
      const { status, text } = await send('PUT', `/instances/${id}/checks/${check}`, {
        status: 'passing',
        ...more,
      });
      expect([status, text]).toEqual([code, expect.stringContaining(problem)]);
      const flags = Object.entries(more).map(([name, value]) => ` --${name} ${value}`);
      expect(
        await rollcall(`report-check ${id} passing --check-name ${check}${flags.join('')}`),
      ).toContain(problem);
    },
  );

  test('needs a status', async () => {
    expect((await send('PUT', '/instances/r/checks/reported', {})).status).toBe(400);
  });

  test('needs the register permission, and does not reveal a hidden instance', async () => {
    const reader = await tokenFor('reader', 'read,operate:default/*');
    expect((await report('r/checks/reported', reader)).status).toBe(403);
    const tenant = await tokenFor('tenant', 'register:default/other');
    const absent = await report('none/checks/reported', tenant);
    for (const check of ['reported', 'tcp', 'other']) {
      expect(await report(`r/checks/${check}`, tenant)).toMatchObject({
        status: 404,
        text: absent.text,
      });
    }
    expect(await rollcall('get r')).toContain('reported: no result yet');
    const token = await tokenFor('owner', 'register:default/job');
    expect(await rollcall('report-check r passing', { token })).toContain('is passing');
  });
});
