// Installs pinned programs of other projects from conda-forge into .tmp.
import { spawnSync } from 'node:child_process';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from './repository-root.ts';

/**
 * Installs the packages, given as NAME=VERSION, unless an earlier call has. Returns the directory of
 * their programs. The PATH is not searched, because a program there may have any version.
 */
export function condaInstall(...packages: readonly string[]): string {
  const prefix = join(repositoryRoot(), '.tmp', packages.join('_').replaceAll('=', '-'));
  const marker = join(prefix, '.installed');
  if (!existsSync(marker)) {
    rmSync(prefix, { recursive: true, force: true });
    const channel = ['--override-channels', '--channel', 'conda-forge'];
    const args = ['create', '--quiet', '--yes', '--prefix', prefix, ...channel, ...packages];
    const { status, error, stderr } = spawnSync('micromamba', args, { encoding: 'utf8' });
    if (status !== 0) {
      throw new Error(`micromamba cannot install ${packages.join(' ')}: ${error ?? stderr.trim()}`);
    }
    writeFileSync(marker, '');
  }
  return join(prefix, 'bin');
}
