// Builds Rollcall at another commit, as the baseline for comparisons within one run.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { hasDependenciesOf } from '../../support/locked-dependencies.ts';
import { repositoryRoot } from '../../support/repository-root.ts';

const run = (directory: string, program: string, ...rest: readonly string[]): string =>
  execFileSync(program, rest, { cwd: directory, encoding: 'utf8', maxBuffer: 1 << 26 });

/**
 * Returns the path of a built checkout of `commit`, cached by full hash in the temporary directory.
 */
export function buildBaseline(commit: string): string {
  const root = repositoryRoot();
  const hash = run(root, 'git', 'rev-parse', '--verify', `${commit}^{commit}`).trim();
  const parent = join(tmpdir(), 'rollcall-bench');
  const checkout = join(parent, hash);
  if (existsSync(join(checkout, 'dist', 'cli', 'main.js'))) {
    // The shared packages may have belonged to a checkout that no longer exists.
    sharePackages(root, checkout);
    return checkout;
  }
  process.stderr.write(`building ${hash}\n`);
  rmSync(checkout, { recursive: true, force: true });
  mkdirSync(parent, { recursive: true });
  run(root, 'git', 'clone', '--quiet', '--shared', '--no-checkout', root, checkout);
  run(checkout, 'git', 'checkout', '--quiet', hash);
  if (!sharePackages(root, checkout)) run(checkout, 'npm', 'ci', '--no-audit', '--no-fund');
  run(checkout, 'npm', 'run', '--silent', 'build');
  return checkout;
}

/** Returns false if the checkout needs different packages. */
function sharePackages(root: string, checkout: string): boolean {
  if (!hasDependenciesOf(root, checkout)) return false;
  const packages = join(checkout, 'node_modules');
  rmSync(packages, { recursive: true, force: true });
  symlinkSync(join(root, 'node_modules'), packages);
  return true;
}
