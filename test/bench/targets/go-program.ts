// Builds a peer system from its Go module, cached per version in the temporary directory.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';

/** The version behind the figures of docs/reference/benchmarks.md. */
export const ETCD_VERSION = '3.7.1';

export interface GoProgram {
  readonly name: string;
  readonly module: string;
  readonly version: string;
  /** `MODULE@VERSION` of libraries that replace the versions which `module` requires. */
  readonly upgrades?: readonly string[];
  /** The content of main.go. */
  readonly main: string;
  /** The content of further files of its package. */
  readonly others?: readonly string[];
  /** A second program that writes packages which `main` imports. */
  readonly generator?: {
    readonly main: string;
    readonly module: string;
    readonly args: readonly string[];
  };
}

/** Returns the path of the executable. */
export function buildGo(program: GoProgram): string {
  const { name, module, version, upgrades = [], main, others = [], generator } = program;
  const built = join(tmpdir(), 'rollcall-peers', `${name}-${version}`);
  if (existsSync(built)) return built;
  process.stderr.write(`building ${name} ${version}; the first time takes minutes\n`);
  mkdirSync(dirname(built), { recursive: true });
  const directory = mkdtempSync(`${built}-`);
  writeFileSync(join(directory, 'main.go'), main);
  for (const [at, source] of others.entries()) writeFileSync(join(directory, `${at}.go`), source);
  const go = (...args: readonly string[]): void => {
    // Compile at low priority, because the machine may be shared.
    execFileSync('nice', ['-n', '19', 'go', ...args], { cwd: directory, stdio: 'pipe' });
  };
  try {
    go('mod', 'init', 'peer');
    go('get', `${module}@v${version}`, ...upgrades);
    if (generator !== undefined) {
      mkdirSync(join(directory, 'generator'));
      writeFileSync(join(directory, 'generator', 'main.go'), generator.main);
      go('get', generator.module);
      go('run', '-mod=mod', './generator', ...generator.args);
    }
    go('build', '-mod=mod', '-p', '1', '-o', 'program', '.');
    renameSync(join(directory, 'program'), built);
  } catch (error) {
    const reason = error instanceof Error ? error.message.trim() : String(error);
    throw new Error(`cannot build ${name} with the go in the PATH: ${reason}`, { cause: error });
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
  return built;
}
