// `rollcall dev` with its data on a Windows drive in WSL, whose errors are injected into Node.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { tempDir } from '../../../support/disposable.ts';
import { freeBasePort } from '../../../support/free-ports.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';

const failure = (code: string, syscall: string): string =>
  `Object.assign(new Error('${syscall} ${code}'), { code: '${code}', syscall: '${syscall}' })`;

const noSockets = (code: string): string => `
  const { prototype } = require('node:net').Server;
  const { listen } = prototype;
  prototype.listen = function (options, ...rest) {
    if (!options.path) return listen.call(this, options, ...rest);
    process.nextTick(() => this.emit('error', ${failure(code, 'listen')}));
    return this;
  };`;

test.for([
  ['ENOTSUP', noSockets('ENOTSUP')],
  ['EACCES', noSockets('EACCES')],
  ['EPERM', `require('node:fs').fsync = (fd, done) => done(${failure('EPERM', 'fsync')});`],
] as const)('after %s, it names the file system and --data-dir', async ([code, injection]) => {
  using directory = tempDir('drive');
  const preload = join(directory.path, 'preload.cjs');
  writeFileSync(preload, injection);
  const main = join(repositoryRoot(), 'dist/cli/main.js');
  const flags = [
    '--nodes=1',
    `--base-port=${await freeBasePort()}`,
    `--data-dir=${directory.path}`,
  ];
  using dev = new SpawnedProgram([process.execPath, main, 'dev', ...flags], {
    env: { NODE_OPTIONS: `--require "${preload}"` },
  });
  expect(await dev.exited()).toBe(14);
  expect(dev.output).toMatch(
    new RegExp(`n1: The file system of .*\\(${code}\\). Set --data-dir .*WSL`),
  );
  expect(dev.output).not.toMatch(/chown|lsattr/);
});
