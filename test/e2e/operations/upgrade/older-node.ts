// The Node of the last release's image, and what this version reports on it.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { delimiter, dirname, join } from 'node:path';
import { EXIT } from '../../../../src/shared/lib/exit-codes.ts';
import { condaInstall } from '../../../support/conda.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';

/** Returns the path of the executable. */
export const installOlderNode = (): string => join(condaInstall('nodejs=24.16.0'), 'node');

export function reportsOlderNode(): Promise<string> {
  const PATH = [dirname(installOlderNode()), process.env['PATH']].join(delimiter);
  const options = { cwd: repositoryRoot(), env: { ...process.env, PATH }, timeout: 60_000 };
  const commands = [
    'dist/cli/rollcall.cjs --version',
    'dist/cli/main.js services',
    'npm run prestart',
    'npm run pretest',
  ];
  for (const command of commands) {
    const { status, stderr } = spawnSync('sh', ['-c', command], options);
    assert.match(String(stderr), /needs Node 26\.1 or newer, but \S+ is v24\./, command);
    assert.equal(status, EXIT.usage, command);
  }
  return Promise.resolve(`${commands.length} commands name the version`);
}
