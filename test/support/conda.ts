// Installs pinned programs of other projects from conda-forge into .tmp.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { repositoryRoot } from './repository-root.ts';

/** Takes the prefix and the packages. Another process may have installed them during the wait. */
const INSTALL = `test -e "$0/.installed" && exit
  rm -rf "$0"
  micromamba create --quiet --yes --prefix "$0" --override-channels --channel conda-forge "$@"
  touch "$0/.installed"`;

/**
 * Installs the packages, given as NAME=VERSION, unless an earlier call has. Returns the directory of
 * their programs. The PATH is not searched, because a program there may have any version.
 */
export function condaInstall(...packages: readonly string[]): string {
  const prefix = join(repositoryRoot(), '.tmp', packages.join('_').replaceAll('=', '-'));
  if (!existsSync(join(prefix, '.installed'))) {
    mkdirSync(dirname(prefix), { recursive: true });
    const args = [join(dirname(prefix), 'conda.lock'), 'sh', '-ec', INSTALL, prefix, ...packages];
    const { status, error, stderr } = spawnSync('flock', args, { encoding: 'utf8' });
    if (status !== 0) {
      throw new Error(`micromamba cannot install ${packages.join(' ')}: ${error ?? stderr.trim()}`);
    }
  }
  return join(prefix, 'bin');
}

export const installGrpcurl = (): string => condaInstall('grpcurl=1.9.3');
