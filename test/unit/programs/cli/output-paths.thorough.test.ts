// Commands that write a file follow symbolic links, and replace nothing but a regular file.
import { execFileSync, spawnSync } from 'node:child_process';
import {
  closeSync,
  lstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, type TestContext, test } from 'vitest';
import { openNodeLog } from '../../../../src/programs/cli/dev/node-log.ts';
import { disposeAfterAll, tempDirForEach } from '../../../support/hooks.ts';
import { startFixture } from '../../api/grpc/server-fixture.ts';
import { runAt } from './live-cli.ts';

const env = disposeAfterAll(await startFixture());
const root = tempDirForEach('output');
const cli = (line: string) => runAt(env.address, line);

const SPECIAL: Readonly<Record<string, (path: string, skip: TestContext['skip']) => unknown>> = {
  'a named pipe': (path) => execFileSync('mkfifo', [path]),
  // The numbers of the null device on Linux.
  'a device': (path, skip) =>
    skip(spawnSync('mknod', [path, 'c', '1', '3']).status !== 0, 'mknod is not permitted'),
  'a file descriptor'(path) {
    const descriptor = openSync(join(root, 'redirected'), 'w');
    onTestFinished(() => closeSync(descriptor));
    symlinkSync(`/dev/fd/${descriptor}`, path);
  },
};

describe.for(Object.entries(SPECIAL))('%s', ([kind, create]) => {
  const init = `init 10.0.0.1 10.0.0.2 10.0.0.3 --dir ${root}/c`;

  test.for([
    ['', 'out', `snapshot save ${root}/out`, '- for standard output'],
    ['', 'out', `debug --out ${root}/out`, '- for standard output'],
    ['', 'out', `token bootstrap --out ${root}/out`, 'omit --out'],
    ['', 'ca.key', `certs init --dir ${root}`, kind],
    [init, 'c/certs/n1.key', `certs issue n1 --replace --dir ${root}/c/certs`, kind],
    [init, 'c/certs/n1.crt', `certs issue n1 --replace --dir ${root}/c/certs`, kind],
    [init, 'c/10.0.0.1/n1.key', `certs issue n1 --replace --dir ${root}/c/certs`, kind],
    [init, 'c/10.0.0.1/install.sh', `init --update 10.0.0.1 --dir ${root}/c`, kind],
  ] as const)('is rejected by command %$', async ([before, name, line, problem], { skip }) => {
    if (before !== '') expect(await cli(before)).toMatchObject({ exitCode: 0 });
    const path = join(root, name);
    rmSync(path, { force: true });
    create(path, skip);
    const { ino, mode } = lstatSync(path);
    expect(await cli(line)).toEqual({
      exitCode: 1,
      out: '',
      err: expect.stringContaining(problem),
    });
    expect(lstatSync(path)).toMatchObject({ ino, mode });
  });

  test('is no log file of a development node', ({ skip }) => {
    create(join(root, 'log'), skip);
    expect(() => openNodeLog(join(root, 'log'))).toThrow(kind);
  });
});

test('snapshot save writes to the target of a link, whether it exists or not', async () => {
  mkdirSync(join(root, 'volume'));
  symlinkSync('volume/backup', join(root, 'link'));
  for (const ending of ['written and verified', 'It replaced the backup']) {
    expect((await cli(`snapshot save ${root}/link`)).out).toContain(ending);
    expect(readlinkSync(join(root, 'link'))).toBe('volume/backup');
    expect((await cli(`snapshot inspect ${root}/volume/backup`)).exitCode).toBe(0);
  }
});

test('snapshot save does not overwrite a file that is no backup', async () => {
  writeFileSync(join(root, 'ca.key'), 'secret');
  symlinkSync('ca.key', join(root, 'link'));
  for (const name of ['ca.key', 'link']) {
    const err = expect.stringContaining(`${name} is not a backup, and will not be overwritten`);
    expect(await cli(`snapshot save ${root}/${name}`)).toMatchObject({ exitCode: 1, err });
  }
  expect(readFileSync(join(root, 'ca.key'), 'utf8')).toBe('secret');
});

test.for([
  ['certs/n1.key', `certs issue n1 --replace --dir ${root}/c/certs`],
  ['10.0.0.1/n1.key', `init --update 10.0.0.1 --dir ${root}/c`],
] as const)('a link at %s stays, and its target gets the key', async ([name, line]) => {
  await cli(`init 10.0.0.1 10.0.0.2 10.0.0.3 --dir ${root}/c`);
  const [link, target] = [join(root, 'c', name), join(root, 'vault')];
  renameSync(link, target);
  writeFileSync(target, 'outdated');
  symlinkSync(target, link);
  expect(await cli(line)).toMatchObject({ exitCode: 0 });
  expect(readlinkSync(link)).toBe(target);
  expect(readFileSync(target, 'utf8')).toContain('PRIVATE KEY');
  expect(lstatSync(target).mode & 0o777).toBe(0o600);
});
