// Determines the command that starts this program from any directory, for hints that users paste
// into another terminal.
import { realpathSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { shellWord } from '../../shared/text/printable.ts';

/**
 * Returns `rollcall` if PATH resolves it to this program, otherwise the program's path. Ignores
 * `node_modules/.bin`, which npm and npx add to PATH but another terminal lacks.
 */
export function launchCommand(programPath: string, searchPath: string | undefined): string {
  const program = tryRealpath(programPath);
  const found = (searchPath ?? '')
    .split(delimiter)
    .filter((folder) => folder !== '' && !folder.includes('node_modules'))
    .map((folder) => tryRealpath(join(folder, 'rollcall')))
    .find((path) => path !== undefined);
  return program !== undefined && found === program ? 'rollcall' : shellWord(programPath);
}

/** Returns undefined if the path does not exist. */
function tryRealpath(path: string): string | undefined {
  try {
    return realpathSync(path);
  } catch {
    return undefined;
  }
}
