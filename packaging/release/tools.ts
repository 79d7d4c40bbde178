// Runs the programs that build and publish a release, and edits the files of its clone.
import { spawnSync, type SpawnSyncOptions } from 'node:child_process';
import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { condaInstall } from '../../test/support/conda.ts';
import type { Release } from './part.ts';

/** Installed if they are not on the PATH. */
const CONDA_PACKAGES: Readonly<Record<string, readonly string[]>> = {
  gh: ['gh=2.102.0'],
  helm: ['kubernetes-helm=4.2.0'],
  syft: ['syft=1.44.0'],
  zip: ['zip=3.0'],
};
const VARIABLES = {
  SYFT_CHECK_FOR_APP_UPDATE: 'false',
  // An attestation turns an image into an index, which `docker manifest` rejects.
  BUILDX_NO_DEFAULT_ATTESTATIONS: '1',
};

function searchPath(program: string): string {
  const [path = '', packages] = [process.env['PATH'], CONDA_PACKAGES[program]];
  const has = (name: string): boolean =>
    path.split(delimiter).some((directory) => existsSync(join(directory, name)));
  if (program.includes('/') || has(program)) return path;
  if (packages && has('micromamba')) return [condaInstall(...packages), path].join(delimiter);
  throw new Error(`${program} is not on the PATH: install it${packages ? ', or micromamba' : ''}`);
}

/**
 * Returns standard output, unless `stdio` is inherited. Throws with the end of the output unless
 * the exit code is 0. `env` is added to the environment.
 */
export function run(
  cwd: string,
  [program = '', ...args]: readonly string[],
  options: Pick<SpawnSyncOptions, 'env' | 'stdio'> = {},
): string {
  const env = { ...process.env, ...VARIABLES, ...options.env, PATH: searchPath(program) };
  const result = spawnSync(program, args, { ...options, cwd, env, maxBuffer: 256 << 20 });
  const [stdout, stderr] = [result.stdout, result.stderr].map((bytes) => String(bytes ?? ''));
  if (result.status === 0) return stdout?.trim() ?? '';
  const output = result.error?.message ?? `${stdout}${stderr}`.trim().slice(-3000);
  throw new Error(`${program} ${args.join(' ')} failed${output && `:\n${output}`}`);
}

/** The file that lists the finished uploads of the build in `output`. */
export const uploadLog = (output: string): string => `${output}-uploads.log`;

/** Registries reject a second upload of a file, so a repeated publication leaves it out. */
export function runUpload(
  { output, scratch }: Release,
  name: string,
  command: readonly string[],
): void {
  const log = uploadLog(output);
  if (existsSync(log) && read(log).split('\n').includes(name)) return;
  // npm asks for a second factor only on a terminal.
  run(scratch, command, { stdio: 'inherit' });
  appendFileSync(log, `${name}\n`);
}

export function archive({ output }: Release, name: string, cwd: string, folder: string): void {
  run(cwd, [
    'tar',
    '--owner=0',
    '--group=0',
    '--mode=a+rX,go-w',
    '-czf',
    join(output, name),
    folder,
  ]);
}

export const read = (...path: readonly string[]): string => readFileSync(join(...path), 'utf8');

export function edit(path: string, change: (text: string) => string): void {
  writeFileSync(path, change(read(path)));
}

export function writeJson(path: string, value: object): void {
  writeFileSync(path, `${JSON.stringify(value, undefined, 2)}\n`);
}
