// Input that could have a surprising effect: a missing id, weight 0, and ROLLCALL_NAMESPACE.
import { describe, expect, test } from 'vitest';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { newestLevel } from '../../api/grpc/server-fixture.ts';
import { startHttpFixture } from '../../api/http/http-fixture.ts';
import { runAt } from './live-cli.ts';

const http = disposeAfterAll(await startHttpFixture());
await newestLevel(http.env.node);

const rollcall = (line: string, file: object = {}, environment = {}) =>
  runAt(http.env.address, line, { files: { f: JSON.stringify(file) }, environment });

const definition = (service: string, fields: object = {}) => ({
  service_name: service,
  host: '127.0.0.1',
  port: 1,
  ...fields,
});

async function instancesOf(service: string): Promise<readonly Record<string, unknown>[]> {
  return JSON.parse((await rollcall(`instances ${service} --json`)).out).instances;
}

describe('an instance with a check and no id', () => {
  test('is updated by a second registration, from a file or from flags', async () => {
    await rollcall('register --file f', definition('once', { check: 'tcp' }));
    await rollcall('register --file f', definition('once', { check: '/up', namespace: 'default' }));
    await rollcall('register --service once --host 127.0.0.1 --port 1 --check tcp --zone b');
    expect(await instancesOf('once')).toMatchObject([
      { instance_id: expect.stringMatching(/^once-127\.0\.0\.1-1-[0-9a-f]{8}$/), zone: 'b' },
    ]);
  });

  test('stays distinct from the other entries of its file', async () => {
    const file = [{}, {}, { port: 2 }].map((more) => definition('many', { check: 'tcp', ...more }));
    for (const entries of [file, file.toReversed()]) await rollcall('register --file f', entries);
    expect(await instancesOf('many')).toHaveLength(3);
  });

  test('keeps a random id if it has a TTL', async () => {
    const file = definition('leased', { check: 'tcp', ttl: '1m' });
    for (let time = 0; time < 2; time++) await rollcall('register --file f', file);
    expect(await instancesOf('leased')).toHaveLength(2);
  });
});

describe('weight 0', () => {
  const PROBLEM = /weight: 0 is not allowed: omit it .*; to stop traffic, .*draining/;

  test('in a file is rejected, with the name of the field', async () => {
    const file = [{ weight: 5 }, { weight: 0 }].map((fields) => definition('zero', fields));
    const { exitCode, err } = await rollcall('register --file f', file);
    expect({ exitCode, err }).toEqual({ exitCode: 2, err: expect.stringMatching(PROBLEM) });
    expect(err).toContain('f: instances[1].weight');
    expect((await rollcall('validate f', file)).exitCode).toBe(2);
    await rollcall('register --file f', definition('zero'));
    expect(await instancesOf('zero')).toMatchObject([{ weight: 100 }]);
  });

  test('as a flag is rejected with the alternative', async () => {
    const { exitCode, err } = await rollcall('register --service s --host h --port 1 --weight 0');
    expect({ exitCode, err }).toEqual({ exitCode: 2, err: expect.stringContaining('draining') });
  });

  test.for(['/v1/register', '/v1/register/batch'])('at %s is rejected', async (path) => {
    const send = (weight: number) =>
      http.send('POST', path, [definition('http', { instance_id: 'http', weight })]);
    const rejected = await send(0);
    expect([rejected.status, rejected.text]).toEqual([400, expect.stringMatching(PROBLEM)]);
    expect((await send(1)).status).toBe(200);
  });
});

describe('ROLLCALL_NAMESPACE', () => {
  const TEAM = { ROLLCALL_NAMESPACE: '"team"\r' };

  test('keeps deregister, split and register --file away from the namespace default', async () => {
    const mail = definition('mail', { instance_id: 'mail-1', version: 'v2' });
    await rollcall('register --file f', mail);
    const before = await instancesOf('mail');
    for (const line of ['register --file f', 'split mail v2=0 --force', 'deregister mail-1'])
      expect((await rollcall(line, { ...mail, port: 2 }, TEAM)).exitCode).toBe(0);
    expect(await instancesOf('mail')).toEqual(before);
    expect((await rollcall('definitions team/mail')).out).toContain('version v2: 0%');
    expect((await rollcall('get mail-1 -n default', {}, TEAM)).exitCode).toBe(0);
  });

  test('applies wherever no flag, id or file names a namespace', async () => {
    const file = [
      definition('own', { instance_id: 'a' }),
      definition('own', { instance_id: 'b', namespace: 'other' }),
    ];
    expect(await rollcall('register --file f', file, TEAM)).toMatchObject({ exitCode: 0, err: '' });
    await rollcall('register --service own --host 127.0.0.1 --port 1 --id c', {}, TEAM);
    for (const line of [
      'get team/a',
      'get team/c',
      'get a',
      'get other/b',
      'get b -n other',
      'heartbeat a other/b',
      'protect --all',
      'protect --all --off',
      'deregister a c other/b',
    ]) {
      const { exitCode, err } = await rollcall(line, {}, TEAM);
      expect([line, exitCode, err]).toEqual([line, 0, expect.not.stringContaining('namespace')]);
    }
    expect((await rollcall('get other/b')).exitCode).toBe(1);
  });

  test('is named in the error for an invalid value', async () => {
    const result = await rollcall('services', {}, { ROLLCALL_NAMESPACE: 'a team' });
    expect(result).toMatchObject({ exitCode: 2, err: expect.stringContaining('L_NAMESPACE: ') });
  });
});

describe('ROLLCALL_CLI_NAMESPACE', () => {
  test.for([
    ['', 'team'],
    ['other', 'team'],
    ['team', 'default'],
  ] as const)('is an error if ROLLCALL_NAMESPACE is "%s" and it is %s', async ([kept, removed]) => {
    const environment = { ROLLCALL_NAMESPACE: kept, ROLLCALL_CLI_NAMESPACE: removed };
    const err = expect.stringContaining(`set ROLLCALL_NAMESPACE=${removed}, or pass --namespace`);
    for (const line of ['deregister x', 'register --file f', 'deregister --file f'])
      expect(await rollcall(line, definition('old'), environment)).toEqual({
        exitCode: 2,
        out: '',
        err,
      });
    for (const line of ['services -n team', 'members'])
      expect((await rollcall(line, {}, environment)).exitCode).toBe(0);
  });

  test('gets a warning if it changes nothing', async () => {
    const environment = { ROLLCALL_NAMESPACE: 'team', ROLLCALL_CLI_NAMESPACE: 'team' };
    expect(await rollcall('services', {}, environment)).toMatchObject({
      exitCode: 0,
      err: expect.stringContaining('ROLLCALL_CLI_NAMESPACE is no longer needed'),
    });
  });
});
