// Input that once had a surprising effect without a warning: a missing id, weight 0, and
// ROLLCALL_NAMESPACE.
import { describe, expect, test } from 'vitest';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { newestLevel } from '../../api/grpc/server-fixture.ts';
import { startHttpFixture } from '../../api/http/http-fixture.ts';
import { FakeContext } from '../../../support/cli-context.ts';
import { run } from '../../../support/cli-run.ts';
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
  const WARNING = /weight.*: 0 means the default weight of 100; to stop traffic, .*draining/;

  test('in a file is 100, with a warning that names the field', async () => {
    const file = [{ weight: 5 }, { weight: 0 }].map((fields) => definition('zero', fields));
    const { exitCode, err } = await rollcall('register --file f', file);
    expect({ exitCode, err }).toEqual({ exitCode: 0, err: expect.stringMatching(WARNING) });
    expect(err).toContain('f: instances[1].weight');
    expect(await instancesOf('zero')).toContainEqual(expect.objectContaining({ weight: 100 }));
    expect((await rollcall('register --file f', definition('zero'))).err).toBe('');
  });

  test('as a flag is rejected with the alternative', async () => {
    const { exitCode, err } = await rollcall('register --service s --host h --port 1 --weight 0');
    expect({ exitCode, err }).toEqual({ exitCode: 2, err: expect.stringContaining('draining') });
  });

  test.for(['/v1/register', '/v1/register/batch'])('at %s gets a warning header', async (path) => {
    const warningFor = async (weight: number): Promise<string | null> => {
      const body = [definition('header', { instance_id: 'header', weight })];
      return (await http.send('POST', path, body)).headers.get('x-rollcall-warning');
    };
    expect([await warningFor(0), await warningFor(1)]).toEqual([
      expect.stringMatching(WARNING),
      null,
    ]);
  });
});

describe('ROLLCALL_NAMESPACE', () => {
  const STAGING = { ROLLCALL_NAMESPACE: 'staging' };
  const WARNING = /warning: using namespace default, .* pass --namespace staging/;

  test('does not change the namespace of a command, which warns', async () => {
    await rollcall('register --file f', definition('ns', { instance_id: 'x' }));
    const { out, err } = await rollcall('deregister x', {}, STAGING);
    expect([out, err]).toEqual([
      expect.stringMatching(/^deregistered x/),
      expect.stringMatching(WARNING),
    ]);
  });

  test.for([
    'services',
    'instances s',
    'get x',
    'explain x',
    'history',
    'watch s',
    'top',
    'heartbeat x',
    'set-status x healthy',
    'maintenance on x',
    'register --service s --host h --port 1',
    'run --service s --port 1 -- true',
    'proxy --service s --listen 127.0.0.1:0',
  ])('gets one warning from %s', async (line) => {
    const context = new FakeContext();
    // The invalid endpoint ends each command before it does anything.
    Object.assign(context.environment, STAGING, { ROLLCALL_ENDPOINTS: 'nowhere' });
    await run(line, context);
    expect(context.err.filter((text) => WARNING.test(text))).toHaveLength(1);
  });

  test('gets a warning for a file only if an instance names no namespace', async () => {
    const named = definition('ns', { namespace: 'prod' });
    expect((await rollcall('register --file f', named, STAGING)).err).toBe('');
    const mixed = await rollcall('register --file f', [named, definition('ns')], STAGING);
    expect(mixed.err).toMatch(WARNING);
  });

  test.for([
    ['services --namespace default', 'staging'],
    ['--namespace staging services', 'staging'],
    ['members', 'staging'],
    ['services', 'default'],
  ] as const)('gets no warning from %s if it is %s', async ([line, namespace]) => {
    const { exitCode, err } = await rollcall(line, {}, { ROLLCALL_NAMESPACE: namespace });
    expect([exitCode, err.includes('warning')]).toEqual([0, false]);
  });
});

describe('ROLLCALL_CLI_NAMESPACE', () => {
  const TEAM = { ROLLCALL_NAMESPACE: 'team', ROLLCALL_CLI_NAMESPACE: '"team"\r' };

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
    const result = await rollcall('services', {}, { ROLLCALL_CLI_NAMESPACE: 'a team' });
    expect(result).toMatchObject({ exitCode: 2, err: expect.stringContaining('_CLI_NAMESPACE: ') });
  });
});
