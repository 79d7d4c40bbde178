// The shared options, and the commands that span namespaces or instances, against a real node.
import { execFileSync } from 'node:child_process';
import { status } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { readInstanceReferences } from '../../../../src/shared/input/instance-references.ts';
import { run, runScripted } from '../../../support/cli-run.ts';
import { type ServerFixture, startFixture, unprotect } from '../../api/grpc/server-fixture.ts';
import { runAt } from './live-cli.ts';

const VALUES = [
  '1.10',
  'no',
  'null',
  '~',
  '0o17',
  '1:30',
  '2026-01-01',
  '',
  ' a\n',
  'a\u2028\u0085',
];

let env: ServerFixture;
const cli = (line: string, file = '') => runAt(env.address, line, { files: { f: file } });
const instance = (namespace: string, id: string, more = {}) => ({
  namespace,
  service_name: 'pay',
  instance_id: id,
  host: '127.0.0.1',
  port: 80,
  ...more,
});
const register = (...instances: readonly object[]) =>
  cli('register --file f', JSON.stringify(instances));

beforeAll(async () => {
  env = await startFixture();
  await unprotect(env.node);
  const metadata = Object.fromEntries(VALUES.map((value, at) => [`${at}.10`, value]));
  await register(
    instance('prod', 'a', { metadata, region: 'eu', permanent: true }),
    instance('staging', 'b', { checks: [{ reported: {} }] }),
  );
});
afterAll(() => env[Symbol.asyncDispose]());

describe('shared options', () => {
  test('-o json equals --json, and -o yaml has the same values in YAML 1.1 and 1.2', async () => {
    const { out: json } = await cli('instances --namespace prod --json');
    expect((await cli('-n=prod --output json instances')).out).toBe(json);
    const { out: yaml } = await cli('-nprod instances -oyaml');
    expect(yaml).toMatch(/^instances:\n[\n -~]*$/);
    for (const version of ['1.1', '1.2'] as const)
      expect(parse(yaml, { version })).toEqual(JSON.parse(json));
    expect((await cli('services --json -o yaml')).err).toContain('conflicts with --json');
  });

  test('several results are separate YAML documents', async () => {
    const file = '[{name: x, failover: [pay]}, {name: z, failover: [pay]}]';
    const { out } = await cli('define --file f --dry-run -o yaml', file);
    expect(parseAllDocuments(out).map((one) => one.toJS().definition.name)).toEqual(['x', 'z']);
  });

  test('-A overrides -n and adds the namespace, and -o wide adds columns', async () => {
    const { out } = await cli('-n none instances pay -A -o wide');
    expect(out).toMatch(/^NAMESPACE .* REGION .*\nprod .* eu .*\nstaging /);
  });

  test('report-check keeps its --output, and instances shows a warning', async () => {
    const { out } = await cli('--output=yaml report-check b warning -n staging --output slow');
    expect(out).toMatch(/^revision: "\d+"$/);
    expect((await cli('instances -n staging')).out).toMatch(
      /healthy .* reported: warning .*: slow$/,
    );
  });

  test('bash completes commands, keywords and values, also after global options', async () => {
    const { out: script } = await run('completion bash');
    const lines = [
      '-n dev nam',
      '-n prod maintenance of',
      'services -o y',
      'services -A',
      'member l',
    ];
    const calls = lines.map((line) => {
      const words = ['rollcall', ...line.split(' ')];
      const setup = `COMP_LINE='${words.join(' ')}' COMP_CWORD=${words.length - 1}`;
      return `${setup} _rollcall rollcall ${words.at(-1)} ${words.at(-2)}; echo "\${COMPREPLY[*]}"`;
    });
    const out = execFileSync('bash', { input: [script, ...calls].join('\n'), encoding: 'utf8' });
    expect(out.trim().split('\n')).toEqual(['namespaces', 'off', 'yaml', '-A', 'list']);
  });
});

test('namespaces, member list and version describe the cluster', async () => {
  expect((await cli('namespaces')).out).toMatch(/^NAMESPACE .*\nprod +1 +1 +1\nstaging +1 +\d +1$/);
  expect(await cli('member list')).toEqual(await cli('members'));
  const { exitCode, out } = await runScripted('version', () => ({
    kind: 'ok',
    message: { node_id: 'n1', version: '9.9.9' },
  }));
  expect([exitCode, out]).toEqual([
    0,
    expect.stringMatching(/^client: 1.2.3\nserver n1 .*: 9.9.9$/),
  ]);
  expect(
    await runScripted('version', () => ({
      kind: 'error',
      code: status.UNAVAILABLE,
      details: 'down',
    })),
  ).toMatchObject({ exitCode: 0, out: 'client: 1.2.3', err: expect.stringContaining('down') });
});

describe('namespaces', () => {
  test.for([
    'get prod/a',
    'explain --id prod/a',
    'history prod/a',
    'heartbeat staging/b',
    'set-status prod/a healthy',
    'maintenance off prod/a',
    'report-check staging/b passing',
  ])('%s takes the namespace from the id', async (line) => {
    const environment = { ROLLCALL_NAMESPACE: line.startsWith('heartbeat') ? '' : 'other' };
    expect(await runAt(env.address, line, { environment })).toMatchObject({ exitCode: 0, err: '' });
    expect((await cli(`${line} -n other`)).err).toContain('other conflicts with the argument');
  });

  test.for([
    ['deregister a', 'a', 0, 'a is not registered in namespace default, but in namespace prod'],
    ['deregister --file -', 'a', 0, 'but in namespace prod'],
    ['deregister -n x --file -', '{service_name: pay, host: 127.0.0.1, port: 80}', 0, 'but one in'],
    ['deregister -n x --file -', 'prod/a', 2, 'with standard input, which sets namespace prod'],
    ['services -n prdo', '', 0, 'There is no service in namespace prdo. Did you mean prod?'],
    ['maintenance on --host 127.0.1.2:21501', '', 2, /has a port: use 127\.0\.1\.2$/],
  ] as const)('%s gives a hint for "%s"', async ([line, input, exitCode, hint]) => {
    const result = await runAt(env.address, line, { files: { '-': input } });
    expect(result).toMatchObject({ exitCode, err: expect.stringMatching(hint) });
  });
});

describe('deregister', () => {
  test.for([
    '# old\r\nprod/a\r\n\r\n"b",  # why\r\n',
    'prod/a, b',
    '["prod/a", "b"]',
    '- {namespace: prod, id: a}\n- instanceId: b',
    '{"namespace": "prod", "instance_id": "a"}\n{"instance_id": "b"}\n',
    'Namespace;Owner;Instance ID\nprod;;a\n;x y;b\n',
  ])('reads the file %j', (text) => {
    expect(readInstanceReferences(text, () => [])).toEqual([
      { namespace: 'prod', instance_id: 'a' },
      { namespace: '', instance_id: 'b' },
    ]);
  });

  test.for([
    ['--file f', 'pay  a  127.0.0.1:80  healthy', 'line 1: has several words'],
    ['--file f', 'instance_id: a\nnamspace: prod', 'namspace'],
    ['--file f -n staging', 'prod/a', 'conflicts with f'],
    ['a b --generation 4', '', 'requires a single id'],
  ])('rejects %s with %j', async ([flags, file, problem = '']) => {
    expect(await cli(`deregister ${flags}`, file)).toMatchObject({
      exitCode: 2,
      err: expect.stringContaining(problem),
    });
  });

  test.for(['', '-o yaml'])('removes what instances -A %s printed', async (format) => {
    await register(
      instance('one', 'c', { service_name: 'old' }),
      instance('two', 'c', { service_name: 'old' }),
    );
    const { out: file } = await cli(`instances old -A ${format}`);
    expect((await cli('deregister --file f --drain-ms 5s', file)).out.split('\n')).toEqual([
      'one/c: deregistered; all watchers have stopped using it',
      'two/c: deregistered; all watchers have stopped using it',
    ]);
  });

  test('finds the instances of a file without ids by their address', async () => {
    const file = '{service_name: old, host: 127.0.0.1, port: 80}';
    await cli('register --file f', file);
    await register(instance('default', 'stays', { service_name: 'old', port: 81 }));
    expect((await cli('deregister --file f', file)).out).toMatch(
      /^default\/old-\S+: deregistered$/,
    );
    expect(await cli('deregister bad! stays gone')).toMatchObject({
      exitCode: 1,
      out: expect.stringMatching(
        /bad!: failed: id: .*\n.*stays: deregistered\n.*gone: not registered$/,
      ),
    });
  });
});
