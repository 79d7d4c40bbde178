// Finds programs of other projects, or installs them from conda-forge into .tmp.
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { repositoryRoot } from './repository-root.ts';

export interface ProgramRequest<Name extends string> {
  readonly programs: readonly Name[];
  /** The conda packages that contain them. */
  readonly packages: readonly string[];
  /** The directory in .tmp to install into. */
  readonly prefix: string;
  /** Searched before the PATH. */
  readonly directory?: string | undefined;
  /** Rejects a program of the wrong version. */
  readonly accepts?: (file: string) => boolean;
}

export type Programs<Name extends string> =
  | { readonly kind: 'installed'; readonly files: Readonly<Record<Name, string>> }
  | { readonly kind: 'unavailable'; readonly missing: readonly Name[]; readonly cause: string };

export function findOrInstall<Name extends string>(request: ProgramRequest<Name>): Programs<Name> {
  const { programs, packages, directory, accepts = () => true } = request;
  const prefix = join(repositoryRoot(), '.tmp', request.prefix);
  const path = (process.env['PATH'] ?? '').split(delimiter);
  const directories = [...(directory ? [directory] : []), ...path, join(prefix, 'bin')];
  const find = (name: Name): string | undefined =>
    directories.map((one) => join(one, name)).find((file) => existsSync(file) && accepts(file));
  const findMissing = (): readonly Name[] => programs.filter((name) => find(name) === undefined);
  if (findMissing().length > 0) {
    const create = ['create', '--quiet', '--yes', '--prefix', prefix, '--channel', 'conda-forge'];
    const { error, stderr } = spawnSync('micromamba', [...create, ...packages]);
    const missing = findMissing();
    const cause = error?.message ?? String(stderr).trim();
    if (missing.length > 0) return { kind: 'unavailable', missing, cause };
  }
  const files = Object.fromEntries(programs.map((name) => [name, find(name)]));
  return { kind: 'installed', files: files as Record<Name, string> };
}
