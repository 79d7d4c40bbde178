// Installs other projects' clients in .tmp/interop-clients, once for each version.
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { messageOf } from '../../../src/shared/lib/errors.ts';
import { condaInstall } from '../../support/conda.ts';
import { withFileLock } from '../../support/file-lock.ts';
import { repositoryRoot } from '../../support/repository-root.ts';
import { print } from '../../support/print.ts';

export const CACHE = join(repositoryRoot(), '.tmp', 'interop-clients');

const INSTALL_MS = 20 * 60_000;
const installations = new Map<string, Promise<string>>();

/** Returns the directory `name` in the cache, which `install` fills unless any process has. */
export function cached(
  name: string,
  install: (directory: string) => Promise<void>,
): Promise<string> {
  const directory = join(CACHE, name);
  const marker = join(directory, '.installed');
  const fill = async (): Promise<string> => {
    if (existsSync(marker)) return directory;
    print(`installing ${name}`);
    rmSync(directory, { recursive: true, force: true });
    mkdirSync(directory, { recursive: true });
    await install(directory);
    writeFileSync(marker, '');
    return directory;
  };
  const installation = installations.get(name) ?? withFileLock(`${directory}.lock`, fill);
  installations.set(name, installation);
  return installation;
}

/** For the name of a build, so that a change to its sources causes a new one. */
export function digestOf(directory: string, ...paths: readonly string[]): string {
  const hash = createHash('sha256');
  for (const path of paths) hash.update(readFileSync(join(directory, path)));
  return hash.digest('hex').slice(0, 8);
}

/** Runs a package manager or a compiler. Rejects with its output if it fails. */
export async function build(
  cwd: string,
  [file = '', ...args]: readonly string[],
  variables: NodeJS.ProcessEnv = {},
): Promise<void> {
  const options = { cwd, env: { ...process.env, ...variables }, timeout: INSTALL_MS };
  try {
    await promisify(execFile)(file, args, options);
  } catch (cause) {
    // Maven reports errors on standard output.
    const { stdout = '' } = cause as { readonly stdout?: string };
    throw new Error(`${messageOf(cause)}${stdout}`.trim().slice(0, 2000), { cause });
  }
}

/** Creates a virtual environment in `cwd`, and passes the arguments to `pip install`. */
export async function pipInstall(cwd: string, ...args: readonly string[]): Promise<void> {
  await build(cwd, ['python3', '-m', 'venv', '.']);
  await build(cwd, ['bin/pip', 'install', '--quiet', ...args]);
}

/** Builds the Go module in `source`, which has one file, and returns the program's path. */
export async function goProgram(name: string, source: string): Promise<string> {
  const directory = await cached(
    `${name}-${digestOf(source, 'go.mod', 'main.go')}`,
    async (cwd) => {
      cpSync(source, cwd, { recursive: true });
      await build(cwd, ['go', 'mod', 'tidy']);
      await build(cwd, ['go', 'build', '-buildvcs=false', '-o', 'client']);
    },
  );
  return join(directory, 'client');
}

/** Returns the path of the program that has the package's name. */
export const condaProgram = async (name: string, version: string): Promise<string> =>
  join(condaInstall(`${name}=${version}`), name);
