// Copies and builds the sources once, then makes a patched copy of the build for each mutant. Later
// changes to the working tree do not affect the run.
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Patch, Mutant } from './mutant.ts';
import { start } from './process.ts';

export interface Workspace {
  readonly root: string;
  /** Holds the unmodified copy, and one folder per mutant while it is being tested. */
  readonly directory: string;
}

/**
 * A mutated folder: `src` and `test` for suites that run from source, and `build` for the others.
 */
export type MutatedTree =
  | { readonly kind: 'mutated'; readonly directory: string }
  | { readonly kind: 'problem'; readonly reason: string };

const CONFIGURATION = ['package.json', 'package-lock.json', 'tsconfig.json', 'vitest.config.ts'];

/** No type checking: a patch may leave unused code or violate the types. */
const COMPILER_OPTIONS = {
  noEmit: false,
  noCheck: true,
  noResolve: true,
  types: [],
  rootDir: '.',
  outDir: 'build',
};

export async function openWorkspace(root: string): Promise<Workspace> {
  const directory = join(root, '.tmp', 'mutants', String(process.pid));
  rmSync(directory, { recursive: true, force: true });
  const workspace: Workspace = { root, directory };
  const base = baseOf(workspace);
  copySources(workspace, base);
  const problem = await compile(workspace, base, { include: ['src', 'test'] });
  if (problem !== undefined) throw new Error(`the sources do not compile: ${problem}`);
  addEntryPoints(base);
  return workspace;
}

/** A node looks for its entry points where the bundler puts them. Mutants are only compiled. */
function addEntryPoints(base: string): void {
  const directory = join(base, 'build', 'cli');
  mkdirSync(join(directory, 'server'), { recursive: true });
  writeFileSync(join(directory, 'main.js'), "import '../src/programs/cli/main.js';\n");
  const watchdog = "import '../src/programs/cli/run/lease-watchdog-main.js';\n";
  writeFileSync(join(directory, 'lease-watchdog.js'), watchdog);
  for (const file of ['server/check-thread.js', 'server/dns-thread.js']) {
    writeFileSync(join(directory, file), `import '../../src/programs/${file}';\n`);
  }
}

export function closeWorkspace({ directory }: Workspace): void {
  rmSync(directory, { recursive: true, force: true });
}

const baseOf = ({ directory }: Workspace): string => join(directory, 'base');

export async function applyMutant(
  workspace: Workspace,
  { name, patches }: Pick<Mutant, 'name' | 'patches'>,
): Promise<MutatedTree> {
  const directory = join(workspace.directory, name.replaceAll(/\W+/g, '-'));
  // Hard links, because a copy takes longer than most detectors. Unlink a file before writing it.
  execFileSync('cp', ['-al', baseOf(workspace), directory]);
  const files = [...new Set(patches.map(({ file }) => file))];
  for (const file of files) {
    const own = patches.filter((patch) => patch.file === file);
    const path = join(directory, 'src', file);
    const patched = applyPatches(readFileSync(path, 'utf8'), own);
    if (patched.kind === 'problem') return patched;
    rmSync(path);
    rmSync(join(directory, 'build/src', file.replace(/\.tsx?$/, '.js')));
    writeFileSync(path, patched.source);
  }
  if (files.length === 0) return { kind: 'mutated', directory };
  const reason = await compile(workspace, directory, { files: files.map((file) => `src/${file}`) });
  return reason === undefined ? { kind: 'mutated', directory } : { kind: 'problem', reason };
}

export function removeMutant(tree: MutatedTree): void {
  if (tree.kind === 'mutated') rmSync(tree.directory, { recursive: true, force: true });
}

function applyPatches(
  original: string,
  patches: readonly Patch[],
):
  | { readonly kind: 'patched'; readonly source: string }
  | Extract<MutatedTree, { kind: 'problem' }> {
  let source = original;
  for (const { file, find, replace } of patches) {
    const matches = source.split(find).length - 1;
    if (matches !== 1) {
      const reason = `"${find}" occurs ${matches} times in ${file}; the patch needs exactly one match`;
      return { kind: 'problem', reason };
    }
    source = source.replace(find, () => replace);
  }
  return { kind: 'patched', source };
}

function copySources({ root }: Workspace, directory: string): void {
  mkdirSync(directory, { recursive: true });
  for (const name of ['src', 'test', ...CONFIGURATION]) {
    cpSync(join(root, name), join(directory, name), { recursive: true });
  }
  symlinkSync(join(root, 'proto'), join(directory, 'proto'));
}

/** Returns the compiler's diagnostics. */
async function compile(
  { root }: Workspace,
  directory: string,
  which: { readonly include: readonly string[] } | { readonly files: readonly string[] },
): Promise<string | undefined> {
  const project = join(directory, 'tsconfig.mutant.json');
  const options = { extends: './tsconfig.json', include: [], ...which };
  writeFileSync(project, JSON.stringify({ ...options, compilerOptions: COMPILER_OPTIONS }));
  const compiler = join(root, 'node_modules', 'typescript', 'bin', 'tsc');
  const { code, stdout, stderr } = await start(process.execPath, [compiler, '-p', project], {
    cwd: directory,
    limitMs: 60_000,
  });
  rmSync(project);
  return code === 0 ? undefined : (stdout || stderr).trim();
}
