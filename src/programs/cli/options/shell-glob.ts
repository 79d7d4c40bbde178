// Detects an unquoted asterisk, as in --namespace *, that the shell expanded into file names.
import { readdirSync } from 'node:fs';
import { ConfigError } from '../../../shared/config/config-error.ts';

/** In a directory with fewer files, the arguments could match the file names by coincidence. */
const MIN_MATCHES = 3;

/**
 * Returns an error if `args` contains the file names in `dir`, the shell's working directory. One
 * name may be missing from `args`, because an option may have consumed it as its value.
 */
export function shellGlobError(args: readonly string[], dir = '.'): ConfigError | undefined {
  const files = visibleFiles(dir);
  const missing = files.filter((name) => !args.includes(name));
  if (files.length < MIN_MATCHES || missing.length > 1) return undefined;
  return new ConfigError("the shell expanded an asterisk into file names: quote it, as in '*'");
}

function visibleFiles(dir: string): readonly string[] {
  try {
    return readdirSync(dir).filter((name) => !name.startsWith('.'));
  } catch {
    // If the directory is unreadable (`sudo -u` in root's home), the shell could not expand it
    // either.
    return [];
  }
}
