// `snapshot save` as a process, with pipes as its output.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, constants, lstatSync, openSync, readSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { disposeAfterAll, tempDirForEach } from '../../../support/hooks.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { startFixture } from '../../api/grpc/server-fixture.ts';
import { runAt } from './live-cli.ts';

const env = disposeAfterAll(await startFixture());
const root = tempDirForEach('save');

function save(file: string, stdout: number) {
  const main = join(repositoryRoot(), 'dist/cli/main.js');
  const args = [main, 'snapshot', 'save', file, '--endpoints', env.address];
  const child = spawn(process.execPath, args, { stdio: ['ignore', stdout, 'ignore'] });
  onTestFinished(() => void child.kill('SIGKILL'));
  return { child, exited: once(child, 'exit') };
}

function openPipe(): number {
  execFileSync('mkfifo', [join(root, 'pipe')]);
  const pipe = openSync(join(root, 'pipe'), constants.O_RDWR | constants.O_NONBLOCK);
  onTestFinished(() => closeSync(pipe));
  return pipe;
}

test('a link to standard output is rejected, and stays a link', async () => {
  const link = join(root, 'out');
  symlinkSync('/dev/fd/1', link);
  expect(await save(link, openPipe()).exited).toEqual([1, null]);
  expect(lstatSync(link).isSymbolicLink()).toBe(true);
});

test('SIGTERM ends the command while its reader stalls', async () => {
  const instances = Array.from({ length: 1000 }, (_, at) => ({
    service_name: 'large',
    host: '127.0.0.1',
    port: at + 1,
    metadata: { text: 'x'.repeat(200) },
  }));
  const files = { f: JSON.stringify(instances) };
  expect((await runAt(env.address, 'register --file f', { files })).exitCode).toBe(0);
  const pipe = openPipe();
  const { child, exited } = save('-', pipe);
  // The backup exceeds the capacity of the pipe. An empty pipe throws EAGAIN.
  const probe = openSync(join(root, 'pipe'), constants.O_RDONLY | constants.O_NONBLOCK);
  onTestFinished(() => closeSync(probe));
  await expect.poll(() => readSync(probe, Buffer.alloc(1)), { timeout: 60_000 }).toBe(1);
  child.kill('SIGTERM');
  expect(await exited).toEqual([null, 'SIGTERM']);
});
