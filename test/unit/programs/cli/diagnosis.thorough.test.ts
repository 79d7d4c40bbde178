// `rollcall validate` and `rollcall debug`.
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { FakeContext } from '../../../support/cli-context.ts';
import { run, runScripted } from '../../../support/cli-run.ts';
import { tempDirForAll } from '../../../support/hooks.ts';
import { startTokenFixture } from '../../../support/token-fixture.ts';
import { runAt } from './live-cli.ts';

const directory = tempDirForAll('debug');
const INSTANCE = 'service_name: pay\nhost: 127.0.0.1\nport: 80\n';

function validate(files: Readonly<Record<string, string>>, more = '') {
  const context = new FakeContext();
  context.environment['ROLLCALL_HEARTBEAT_MS'] = 'soon';
  for (const [name, text] of Object.entries(files)) context.files.set(name, text);
  return run(`validate ${Object.keys(files).join(' ')} ${more}`, context);
}

test('validate detects the type of each file, and reports all of them', async () => {
  const { exitCode, out } = await validate(
    {
      shared: 'log_level: debug',
      typo: 'log_levle: debug',
      instance: INSTANCE,
      twice: `${INSTANCE}instance_id: a\n---\n${INSTANCE}instance_id: a`,
      consul: '{"service": {"name": "pay", "address": "127.0.0.1", "port": 80}}',
      manifest:
        'kind: Service\nmetadata: {name: web}\nspec: {selector: {a: b}, ports: [{port: 80}]}',
      loop: 'name: web\nfailover: [web]',
      syntax: 'a: [',
    },
    'gone',
  );
  expect(exitCode).toBe(2);
  expect(out.split('\n')).toEqual([
    'shared: valid, server configuration',
    'typo: invalid: log_levle: no such field: use log_level',
    'instance: valid, 1 instance',
    'twice: invalid: instances[1].instance_id: appears twice in the batch',
    'consul: valid, 1 instance',
    'manifest: valid, 1 service definition',
    'loop: invalid: definition web: failover[0]: is the service itself: name another one',
    expect.stringMatching(/^syntax: invalid: cannot be read: .* line 1/),
    expect.stringMatching(/^gone: invalid: cannot be read/),
  ]);
});

test('validate applies the limits of a configuration, and variables only with --env', async () => {
  const [instance, config] = [`${INSTANCE}tags: [a, b]`, 'limits: {tags: 1}'];
  expect((await validate({ instance })).exitCode).toBe(0);
  expect((await validate({ instance, config })).out).toContain('tags: 2 tags, limit 1');
  expect((await validate({ config }, '--env')).out).toContain('invalid: ROLLCALL_HEARTBEAT_MS');
});

const extract = (archive: string): string =>
  execFileSync('tar', ['xzOf', archive], { encoding: 'utf8' });

test('debug archives what the nodes return, without secrets, and notes the rest', async () => {
  const out = join(directory, 'all.tar.gz');
  const message = {
    cluster_id: 'c',
    node_id: '../n1',
    problems: ['https://me:SECRET@127.0.0.1 failed'],
    settings: [{ name: 'log_level', value: 'debug', source: 'flag' }],
    metrics: 'rollcall_up 1\n',
  };
  const reply = { kind: 'ok', message } as const;
  const result = await runScripted(`debug --out ${out}`, () => reply, undefined, ',127.0.0.1:1');
  expect([result.exitCode, result.out]).toEqual([0, `wrote ${out}: 1 of 2 nodes responded`]);
  const names = execFileSync('tar', ['tzf', out], { encoding: 'utf8' }).replaceAll(/^.*?\//gm, '');
  expect(names).toBe(
    'summary.json\nc/__/n1/status.json\nc/__/n1/config.json\nc/__/n1/metrics.txt\n',
  );
  const text = extract(out);
  for (const part of ['127.0.0.1:1 refused', '"value": "debug"', 'rollcall_up 1'])
    expect(text).toContain(part);
  expect(text).not.toContain('SECRET');
  expect((await run(`debug --out ${out}`)).err).toContain('will not be overwritten');
});

test('settings and metrics require operate:*', async () => {
  await using env = await startTokenFixture();
  await env.issue('reader');
  const out = join(directory, 'reader.tar.gz');
  const { exitCode } = await runAt(env.address, `debug --out ${out} --token-file ${env.file}`);
  expect(exitCode).toBe(0);
  expect(extract(out)).toContain('reader has no permission to operate *');
});

test('validate names a missing key, and listeners that share a port', async () => {
  const { out } = await validate({
    a: 'backup_every: 1h',
    b: 'listen_client: 127.0.0.1:9000\nlisten_http: 127.0.0.1:9000',
    c: 'listen_client: 127.0.0.1:9000\nlisten_probes: 0.0.0.0:9000',
    d: 'listen_client: 127.0.0.1:9000\nlisten_http: 127.0.0.2:9000',
  });
  expect(out.split('\n')).toEqual([
    'a: invalid: backup_dir: required together with backup_every',
    'b: invalid: listen_http: 127.0.0.1:9000 is in use by listen_client: use another port',
    expect.stringContaining('c: invalid: listen_probes: '),
    'd: valid, server configuration',
  ]);
});

test('debug --out - writes only the archive to standard output', async () => {
  const context = new FakeContext();
  const { out, err } = await run(
    'debug --out - -o yaml --endpoints 127.0.0.1:1 --timeout-ms 50',
    context,
  );
  expect(out).toBe('');
  expect(err).toMatch(/^file: "-"\n/);
  const input = Buffer.concat(context.written);
  expect(String(execFileSync('tar', ['tzf', '-'], { input }))).toContain('summary.json');
});
