// Installs the rollcall-client package into an empty project, from `npm pack` and from git.
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { readdir, readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { assert, defined } from '../../../../src/shared/lib/assert.ts';
import { tempDir } from '../../../support/disposable.ts';
import { startFixture } from '../../../unit/api/grpc/server-fixture.ts';
import { lintPackage, checkExports } from './exports.ts';
import { emptyProject, installTimeoutMs } from './project.ts';
import { checkModuleSystems, checkToolchains } from './toolchains.ts';

const run = promisify(execFile);
const NAME = 'rollcall-client';
const GRPC = '@grpc/grpc-js';
const MAX_BYTES = 1_000_000;

/** Builds the package and returns its directory. */
export async function makeClient(clone: string): Promise<string> {
  const options = { cwd: clone, timeout: installTimeoutMs };
  if (!existsSync(join(clone, 'node_modules'))) {
    await run('npm', ['ci', '--no-audit', '--no-fund', '--ignore-scripts'], options);
  }
  await run('npm', ['run', 'pack:client'], options);
  return join(clone, 'build/client-package');
}

export async function checkClient(
  method: 'client' | 'client-git',
  folder: string,
  home: string,
): Promise<string> {
  const project = await emptyProject(
    home,
    method === 'client' ? [] : [await commitToGit(folder), GRPC],
  );
  if (method === 'client') await lintPackage(await installAsDocumented(folder, project), home);
  const modules = join(project, 'node_modules');
  const all = await readdir(modules, { recursive: true });
  const native = all.filter((path) => /\.node$|binding\.gyp$/.test(path));
  assert(native.length === 0, `unexpected native code: ${native.join(', ')}`);
  const bytes = await sizeOf(join(modules, NAME));
  assert(bytes < MAX_BYTES, `the package is too large: ${bytes} bytes`);
  await using env = await startFixture();
  await checkExports(project, NAME, env.address);
  if (method === 'client') await checkModuleSystems(project, env.address);
  return `its exports work in an empty project, ${Math.round(bytes / 1000)} KB without native code`;
}

export async function checkBundlers(folder: string): Promise<string> {
  using home = tempDir('bundlers');
  const project = await emptyProject(home.path, []);
  await installAsDocumented(folder, project);
  await using env = await startFixture();
  await checkToolchains(project, env.address);
  return 'esbuild, ncc, Jest and TypeScript 5 can use it';
}

/** Runs the documented install line. Returns the path of the archive. */
async function installAsDocumented(folder: string, project: string): Promise<string> {
  const manual = await readFile(join(folder, '../../docs/install.md'), 'utf8');
  const line = defined(/^npm install .*npm pack.*$/m.exec(manual)?.[0], 'an install line');
  const command = line.replace('/path/to/rollcall/build/client-package', folder);
  await run('sh', ['-c', command], { cwd: project, timeout: installTimeoutMs });
  const archive = (await readdir(project)).find((name) => name.endsWith('.tgz'));
  return join(project, defined(archive, 'the archive is in the project'));
}

async function commitToGit(folder: string): Promise<string> {
  const git = (...args: readonly string[]) => run('git', args, { cwd: folder });
  await git('init', '--quiet');
  await git('add', '--all', '--force');
  const author = ['-c', 'user.name=packer', '-c', 'user.email=packer@localhost'];
  await git(...author, 'commit', '--quiet', '--message', 'client');
  return `git+file://${folder}`;
}

async function sizeOf(folder: string): Promise<number> {
  const paths = await readdir(folder, { recursive: true });
  const found = await Promise.all(paths.map((path) => stat(join(folder, path))));
  return found.reduce((sum, one) => sum + (one.isFile() ? one.size : 0), 0);
}
