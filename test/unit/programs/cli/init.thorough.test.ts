// `rollcall init`: its files are valid, private and never overwritten.
import { execFileSync } from 'node:child_process';
import { cpSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { run } from '../../../support/cli-run.ts';
import { tempDirForEach } from '../../../support/hooks.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { runAt } from './live-cli.ts';

const dir = tempDirForEach('init');
const init = (line: string) => run(['init', ...line.split(' '), '--dir', dir]);
const read = (path: string): string => readFileSync(join(dir, path), 'utf8');

test('names, IPv4 and IPv6 addresses give valid files, without the key of the CA', async () => {
  expect((await init('A.example.test, 10.0.0.2,[fd00::3] --cluster-id 123')).exitCode).toBe(0);
  for (const host of ['a.example.test', '10.0.0.2', 'fd00::3']) {
    const files = { 'node.yaml': read(`${host}/rollcall.yaml`) };
    expect(await runAt('', 'validate node.yaml', { files })).toMatchObject({
      exitCode: 0,
      err: expect.not.stringContaining('no longer'),
    });
    const keys = readdirSync(join(dir, host)).filter((file) => file.endsWith('.key'));
    expect(keys.map((key) => statSync(join(dir, host, key)).mode & 0o777)).toEqual([0o600]);
  }
});

test("the load balancer's configuration is that of xds bootstrap", async () => {
  await init('a b c');
  const { out } = await run('xds bootstrap --haproxy --endpoints a:7400,b:7400,c:7400');
  expect(read('haproxy.cfg').trim()).toBe(out.trim());
});

test('a second run changes nothing, and an added node gets an unused id', async () => {
  await init('a b c');
  const before = read('a/n1.key') + read('certs/ca.key');
  for (const line of ['a b c', 'd e f', '--add d a']) expect((await init(line)).exitCode).toBe(1);
  rmSync(join(dir, 'c'), { recursive: true });
  await init('--add d');
  expect(read('d/rollcall.yaml')).toMatch(/node_id: n4[^]*join: a:7400,b:7400\n/);
  expect(read('d/rollcall.yaml')).not.toContain('initial_members');
  expect(read('a/n1.key') + read('certs/ca.key')).toBe(before);
});

function edit(host: string, change: (text: string) => string): void {
  writeFileSync(join(dir, host, 'rollcall.yaml'), change(read(`${host}/rollcall.yaml`)));
}

test('an added node has the settings of the existing hosts, and none of a new cluster', async () => {
  await init('10.0.0.1 b fd00::3');
  const own = 'listen_consul: 127.0.0.1:8500\nconsul_version: 1.10\nlimits:\n  max_instances: 7\n';
  // The files of 0.4.0 end with this setting.
  for (const host of ['10.0.0.1', 'b', 'fd00::3'])
    edit(host, (text) =>
      text.replace(/(?<=allow_remote_admin: true\n)[^]*/, own).replace(':7453', ':53'),
    );
  expect(await init('--add 10.0.0.4 fd00::5')).toMatchObject({ exitCode: 0, err: '' });
  const expected = read('10.0.0.1/rollcall.yaml')
    .replace(/^initial_members.*\n/m, '')
    .replaceAll(/(?<!join: )10\.0\.0\.1/g, '10.0.0.4')
    .replaceAll('n1', 'n4');
  expect(read('10.0.0.4/rollcall.yaml')).toBe(expected);
  expect(read('fd00::5/rollcall.yaml')).toContain('listen_dns: "[fd00::5]:53"');
});

test('where hosts differ, an added node follows the majority, and is no replica', async () => {
  await init('a b c');
  edit('a', (text) => `${text}log_level: debug\n`);
  edit('b', (text) => `${text}replica: true\nreplaces_lost_cluster: true\n`);
  expect((await init('--add d')).err).toMatch(/differ in log_level: .* settings of b$/);
  expect(read('d/rollcall.yaml')).not.toMatch(/^(log_level|replica|replaces_lost_cluster):/m);
});

test.for([
  ['in UTF-16', (text: string) => Buffer.from(`\uFEFF${text.replaceAll('\n', '\r\n')}`, 'utf16le')],
  ['with carriage returns', (text: string) => `${text.replaceAll('\n', '\r')}\n`],
] as const)('the files of the hosts may be %s', async ([, save]) => {
  await init('a b c');
  await init('--add d');
  const expected = read('d/rollcall.yaml').replaceAll('n4', 'n5');
  rmSync(join(dir, 'd'), { recursive: true });
  for (const host of 'abc')
    writeFileSync(join(dir, host, 'rollcall.yaml'), save(read(`${host}/rollcall.yaml`)));
  expect(await init('--add d')).toMatchObject({ exitCode: 0, err: '' });
  expect(read('d/rollcall.yaml')).toBe(expected);
});

test.for([
  ['', 'has no settings'],
  ['a: [', 'cannot be read'],
  ['text', 'is not a mapping'],
] as const)("a host's file with %j is named in the error", async ([text, problem]) => {
  await init('a b c');
  edit('b', () => text);
  expect((await init('--add d')).err).toContain(`${join(dir, 'b/rollcall.yaml')} ${problem}`);
});

test.for([
  ['a b', 'needs 3 to 7'],
  ['a b A', 'listed twice'],
  ['a b c:7400', 'port'],
  ['a b ../c', 'hosts: '],
  ['a b 0.0.0.0', 'hosts: '],
  ['a b certs', 'use the IP address'],
  ['--add a', 'has no cluster'],
] as const)('%s is rejected before anything is written', async ([line, problem]) => {
  expect((await init(line)).err).toContain(problem);
  expect(readdirSync(dir)).toEqual([]);
});

test('only the owner can write to the files, whatever the umask', () => {
  const main = join(repositoryRoot(), 'dist/cli/main.js');
  const script = 'umask 000; exec "$0" "$1" init a b c --dir "$2"';
  execFileSync('sh', ['-c', script, process.execPath, main, dir], { stdio: 'ignore' });
  const names = readdirSync(dir, { recursive: true, encoding: 'utf8' });
  expect(names).toContain('a/install.sh');
  expect(names.filter((name) => (statSync(join(dir, name)).mode & 0o022) !== 0)).toEqual([]);
});

test('the unit starts only the server, whose exit code can prevent a restart', async () => {
  await init('a b c');
  expect(read('a/rollcall.service').match(/^Exec(?!Reload)\w+/gm)).toEqual(['ExecStart']);
  expect(read('a/rollcall.yaml')).toContain('wait_for_listen: true');
  expect(read('a/rollcall.yaml')).toContain('reserve_shares: true');
});

test('after a move of the directory, the error names the file to correct', async () => {
  await init('a b c');
  const variables = read('operator.env')
    .replaceAll(dir, join(dir, 'former'))
    .matchAll(/(\w+)='?([^'\n]*)/g);
  const environment = Object.fromEntries([...variables].map((match) => match.slice(1)));
  for (const line of ['status', `certs renew --dir ${dir}/certs`]) {
    const { exitCode, err } = await runAt('', line, { environment });
    expect([exitCode, err]).toEqual([2, expect.stringContaining('paths in its operator.env')]);
  }
});

test('--ssh-user installs a certificate through sudo', async () => {
  await init('127.0.0.2 b c');
  cpSync(join(dir, '127.0.0.2/n1.crt'), join(dir, 'installed/n1.crt'));
  const before = read('installed/n1.crt');
  const ssh = `#!/bin/bash
    sudo() { shift; "$@"; }
    [[ $1 == admin@127.0.0.2 && $2 == 'sudo -n '* ]] && eval "\${2//\\/etc\\/rollcall/${dir}/installed}"`;
  writeFileSync(join(dir, 'ssh'), ssh, { mode: 0o755 });
  const environment = {
    PATH: `${dir}:${process.env['PATH']}`,
    ROLLCALL_TLS_CA: `${dir}/certs/ca.crt`,
  };
  const line = 'certs renew --force --days 400 --ssh-user admin --timeout-ms 100';
  expect((await runAt('127.0.0.2:1', line, { environment })).err).toContain('is installed');
  expect(read('installed/n1.crt')).not.toBe(before);
});
