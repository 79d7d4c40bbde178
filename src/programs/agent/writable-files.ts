// Finds the paths through which any user of the host could choose the commands that the agent runs.
import { realpath, stat } from 'node:fs/promises';
import { dirname, isAbsolute } from 'node:path';

const WORLD_WRITABLE = 0o002;
const STICKY = 0o1000;

/** A path that the agent trusts, and the configuration file that a message about it names. */
export type TrustedPath = readonly [path: string, file: string];

/** The program that a command starts, if the command gives its absolute path. */
export function programsOf([program = '', flag, script = '']: readonly string[]): string[] {
  const first = flag === '-c' ? /[^\s;&|]+/.exec(script)?.[0] : undefined;
  return [program, first ?? ''].filter((path) => isAbsolute(path));
}

const ancestorsOf = (path: string): readonly string[] =>
  dirname(path) === path ? [] : [dirname(path), ...ancestorsOf(dirname(path))];

/** Returns one message for each world-writable path, with the first file that depends on it. */
export async function worldWritable(trusted: readonly TrustedPath[]): Promise<readonly string[]> {
  // Windows has no permission bits.
  if (process.platform === 'win32') return [];
  const modes = new Map<string, number>();
  const problems = new Map<string, string>();
  for (const [path, file] of trusted) {
    const target = await realpath(path).catch(() => path);
    for (const one of [path, ...ancestorsOf(path), ...ancestorsOf(target)]) {
      const mode = modes.get(one) ?? (await stat(one).catch(() => undefined))?.mode ?? 0;
      modes.set(one, mode);
      // The sticky bit protects the entries of a directory, but still allows new ones.
      const isProtected = one !== path && (mode & STICKY) !== 0;
      if ((mode & WORLD_WRITABLE) === 0 || isProtected || problems.has(one)) continue;
      const problem = `${one === file ? 'is' : `${one} is`} world-writable`;
      const fix = `run chmod o-w ${one}`;
      problems.set(one, `${file}: ${problem}, so any user can choose the checks' commands: ${fix}`);
    }
  }
  return [...problems.values()];
}
