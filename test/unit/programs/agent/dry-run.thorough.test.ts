// `rollcall agent --dry-run` rejects what a start would reject, and reports unsafe permissions.
import { chmodSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { run } from '../../../support/cli-run.ts';

function hostWith(content: object) {
  const root = mkdtempSync(join(tmpdir(), 'agent-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const path = (name: string): string => join(root, name);
  const write = (name: string, value: object): void =>
    writeFileSync(path(name), JSON.stringify(value), { mode: 0o644 });
  mkdirSync(path('conf'), { mode: 0o755 });
  write('conf/a.json', content);
  const dryRun = (...flags: string[]) =>
    run(['agent', '--dry-run', '--config-dir', path('conf'), ...flags]);
  return { path, write, dryRun };
}

const times = <T>(length: number, item: (at: number) => T): T[] =>
  Array.from({ length }, (_, at) => item(at));
const metaOf = (pairs: number, bytes = 500) =>
  Object.fromEntries(times(pairs, (at) => [`k${at}`, 'x'.repeat(bytes)]));
const hostChecks = (count: number) => ({
  checks: times(count, (at) => ({ name: `c${at}`, ttl: '5s' })),
});
const withMeta = (meta: object) => ({ service: { name: 'a', meta } });

test.each([
  ['9 checks, limit 8, including the one that the agent adds', hostChecks(8), 'checks=9'],
  ['600 bytes, limit 512', withMeta(metaOf(1, 600)), 'metadata_value_bytes=600'],
  ['bytes, limit 16384', withMeta(metaOf(40)), 'record_bytes=32768'],
  ['limit 2000', { service_name: 'a', port: 1 }, 'ttl_min_ms=500', '--ttl-ms=500'],
])('a default limit applies unless the cluster has another: %s', async (...row) => {
  const [problem, content, limit, ...flags] = row;
  const host = hostWith(content);
  const rejected = await host.dryRun(...flags);
  expect(rejected).toMatchObject({ exitCode: 2, out: '' });
  expect(rejected.err).toMatch(RegExp(`conf.*${problem}.*--cluster-limit`));
  expect(await host.dryRun(...flags, '--cluster-limit', limit)).toMatchObject({ exitCode: 0 });
});

test.each<[string, object, ...string[]]>([
  [
    String.raw`conf: all services: \d+ bytes, limit 1048576 \(batch_bytes\)$`,
    { services: times(900, (at) => ({ name: `s${at}`, meta: metaOf(3) })) },
  ],
  ['a.json: .*UNHEALTHY is derived', { service_name: 'a', port: 1, status: 'UNHEALTHY' }],
  [
    'a.json: .*already used by another check',
    { service: { name: 'a', check: { id: 'rollcall-agent', ttl: '5s' } } },
  ],
  [
    'limit 2 .batch_instances',
    { services: [{ name: 'a' }, { name: 'b' }] },
    '--cluster-limit=batch_instances=2',
  ],
  ['the name of a limit', {}, '--cluster-limit=check=9'],
  ['0 to 32', {}, '--cluster-limit=checks=33'],
  ['--token-file', {}, '--token-file=missing'],
])('rejects with %s', async (problem, content, ...flags) => {
  const { exitCode, err } = await hostWith(content).dryRun(...flags);
  expect(err).toMatch(RegExp(problem));
  expect(exitCode).toBe(2);
});

test.each([
  ['conf/a.json', 0o666, 'a.json'],
  ['conf/c.json', 0o646, 'c.json'],
  ['conf', 0o777, 'a.json'],
  ['conf', 0o1777, 'a.json'],
  ['', 0o777, 'a.json'],
  ['linked', 0o777, 'b.json'],
  ['program', 0o777, 'a.json'],
  ['script', 0o777, 'b.json'],
])('rejects the files if "%s" has the mode %d', async (name, mode, file) => {
  const host = hostWith({});
  mkdirSync(host.path('linked'), { mode: 0o755 });
  for (const one of ['program', 'script', 'conf/c.json']) host.write(one, {});
  host.write('conf/a.json', { check: { id: 'a', args: [host.path('program')], interval: '1s' } });
  host.write('linked/b.json', {
    check: { id: 'b', script: `${host.path('script')} -v`, interval: '1s' },
    service: { name: 'b', check: { script: `${host.path('script')} -v`, interval: '1s' } },
  });
  symlinkSync(host.path('linked/b.json'), host.path('conf/b.json'));
  expect(await host.dryRun('--enable-command-checks')).toMatchObject({ exitCode: 0, err: '' });
  chmodSync(host.path(name), mode);
  const err = expect.stringMatching(`${file}.*world-writable.*chmod o-w ${host.path(name)}$`);
  expect(await host.dryRun('--enable-command-checks')).toMatchObject({ exitCode: 2, err });
});

test('--reject-writable-files is no longer needed', async () => {
  const host = hostWith({ service: { name: 'a' } });
  const err = '--reject-writable-files is no longer needed: remove it.';
  expect(await host.dryRun('--reject-writable-files')).toMatchObject({ exitCode: 0, err });
});

test('ignores permissions while commands are disabled', async () => {
  const host = hostWith({ service: { name: 'a' } });
  chmodSync(host.path('conf/a.json'), 0o666);
  expect(await host.dryRun()).toMatchObject({ exitCode: 0, err: '' });
});
