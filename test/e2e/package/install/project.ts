// Fixtures for the install suite: an unbuilt clone and an empty project.
import { execFile } from 'node:child_process';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';

const run = promisify(execFile);
export const installTimeoutMs = 300_000;

/** Clones the last commit. */
export async function freshClone(home: string): Promise<string> {
  const clone = join(home, 'clone');
  await run('git', ['clone', '--quiet', repositoryRoot(), clone]);
  return clone;
}

/** Runs `npm pack` in `folder`, and returns the path of the archive. */
export async function pack(folder: string, destination = folder): Promise<string> {
  const args = ['pack', '--silent', '--pack-destination', destination];
  const { stdout } = await run('npm', args, { cwd: folder, timeout: installTimeoutMs });
  return join(destination, defined(stdout.trim().split('\n').at(-1), 'npm names the file'));
}

/** `packages` are the arguments of `npm install`. */
export async function emptyProject(home: string, packages: readonly string[]): Promise<string> {
  const project = join(home, 'project');
  await mkdir(project);
  await writeFile(join(project, 'package.json'), '{ "name": "project", "private": true }\n');
  await run('npm', ['install', '--no-audit', '--no-fund', ...packages], {
    cwd: project,
    timeout: installTimeoutMs,
  });
  return project;
}
