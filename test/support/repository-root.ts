// Finds the repository root, from both source files and compiled files.
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** The nearest directory above this file that holds package-lock.json, proto/ and dist/. */
export function repositoryRoot(): string {
  let directory = import.meta.dirname;
  while (!existsSync(join(directory, 'package-lock.json'))) {
    if (dirname(directory) === directory) throw new Error('no package-lock.json above this file');
    directory = dirname(directory);
  }
  return directory;
}

/** The path of what `npm run build:tools` compiles from `source`, a path below the root. */
export const compiled = (source: string): string =>
  join(repositoryRoot(), 'build', source.replace(/\.ts$/, '.js'));
