// Builds earlier commits, each in its own temporary directory.
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { haveSameDependencies } from '../../../support/locked-dependencies.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';

const buildTimeoutMs = 300_000;

export class Builds {
  readonly #built = new Map<string, string>();
  #scratch: string | undefined;

  /**
   * Returns the path of the commit's dist/cli/main.js, building it on first use. Needs the commit in
   * this clone, and a package registry only if its dependencies differ.
   */
  mainOf(commit: string): string {
    const main = this.#built.get(commit) ?? this.#build(commit);
    this.#built.set(commit, main);
    return main;
  }

  remove(): void {
    if (this.#scratch !== undefined) rmSync(this.#scratch, { recursive: true, force: true });
  }

  #build(commit: string): string {
    const root = repositoryRoot();
    if (spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: root }).status !== 0) {
      throw new Error(`this clone lacks the commit ${commit}: run git fetch --unshallow`);
    }
    this.#scratch ??= mkdtempSync(join(tmpdir(), 'rollcall-builds-'));
    const directory = mkdtempSync(join(this.#scratch, `${commit}-`));
    run('git', ['archive', '-o', `${directory}.tar`, commit], root);
    run('tar', ['-xf', `${directory}.tar`], directory);
    installAt(directory, root);
    run('npm', ['run', '--silent', 'build'], directory);
    return join(directory, 'dist/cli/main.js');
  }
}

/**
 * Reuses this checkout's dependencies if they are the same. Otherwise installs them, without the
 * script `prepare`, which would build a second time.
 */
function installAt(directory: string, root: string): void {
  if (haveSameDependencies(directory, root) && existsSync(join(root, 'node_modules'))) {
    symlinkSync(join(root, 'node_modules'), join(directory, 'node_modules'));
  } else
    run(
      'npm',
      ['ci', '--prefer-offline', '--no-audit', '--no-fund', '--ignore-scripts'],
      directory,
    );
}

/** A failure throws with the program's standard error. */
function run(program: string, args: readonly string[], cwd: string): void {
  execFileSync(program, args, { cwd, stdio: 'pipe', timeout: buildTimeoutMs });
}
