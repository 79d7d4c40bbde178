// Locates directories at the package root by searching upwards, because this code runs at different
// depths in src, dist and build/src.
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';

/**
 * Returns the nearest directory `name` in or above this file's directory, or undefined. It must
 * contain the file `markerFile`, which rules out unrelated directories with the same name.
 */
export function findUp(name: string, markerFile: string): string | undefined {
  let folder = import.meta.dirname;
  for (;;) {
    const candidate = join(folder, name);
    if (existsSync(join(candidate, markerFile))) return candidate;
    const parent = dirname(folder);
    if (parent === folder) return undefined;
    folder = parent;
  }
}
