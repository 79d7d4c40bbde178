// Builds earlier commits, each in its own temporary directory. Processes share none of them.
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { hasDependenciesOf } from '../../../support/locked-dependencies.ts';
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
    this.#scratch ??= mkdtempSync(join(tmpdir(), 'rollcall-builds-'));
    const directory = mkdtempSync(join(this.#scratch, `${commit}-`));
    extractCommit(commit, directory);
    installAt(directory, root);
    compile(directory);
    return join(directory, 'dist/cli/main.js');
  }
}

/** Writes the files of the commit into an existing directory. */
function extractCommit(commit: string, directory: string): void {
  const root = repositoryRoot();
  if (spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: root }).status !== 0) {
    throw new Error(`this clone lacks the commit ${commit}: run git fetch --unshallow`);
  }
  run('git', ['archive', '-o', `${directory}.tar`, commit], root);
  run('tar', ['-xf', `${directory}.tar`], directory);
  rmSync(`${directory}.tar`);
}

/**
 * Reuses this checkout's dependencies if they include the commit's. Otherwise installs them, without the
 * script `prepare`, which would build a second time. The build script of 0.2.0 cannot use a link,
 * because it finds its sources relative to node_modules.
 */
function installAt(directory: string, root: string): void {
  const isReusable = hasDependenciesOf(root, directory) && existsSync(join(root, 'node_modules'));
  if (isReusable && needsOnlyBundler(directory)) {
    symlinkSync(join(root, 'node_modules'), join(directory, 'node_modules'));
  } else
    run(
      'npm',
      ['ci', '--prefer-offline', '--no-audit', '--no-fund', '--ignore-scripts'],
      directory,
    );
}

/**
 * Where tsc emits only declarations, the bundler alone builds the server, the CLI and the SDK, in a
 * third of the time. Such a build lacks the console.
 */
function compile(directory: string): void {
  if (!needsOnlyBundler(directory)) return run('npm', ['run', '--silent', 'build'], directory);
  // From 0.6.0 on, the bundle includes generated descriptors.
  if (existsSync(join(directory, 'packaging/descriptors.mjs')))
    run('npm', ['run', '--silent', 'gen'], directory);
  run(join(directory, 'node_modules/.bin/rolldown'), ['-c', 'rolldown.config.ts'], directory);
}

const needsOnlyBundler = (directory: string): boolean =>
  existsSync(join(directory, 'tsconfig.build.json')) &&
  readFileSync(join(directory, 'tsconfig.build.json'), 'utf8').includes('emitDeclarationOnly');

/** A failure throws with the program's standard error. */
function run(program: string, args: readonly string[], cwd: string): void {
  execFileSync(program, args, { cwd, stdio: 'pipe', timeout: buildTimeoutMs });
}
