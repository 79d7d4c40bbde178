// Tilde expansion for paths. Shells expand `~` only at the start of a word, so --data-dir=~/x
// arrives unexpanded.
import { existsSync } from 'node:fs';

/**
 * Expands `~` to `home`. A path that exists under a directory literally named ~ is not expanded: an
 * earlier version may have stored data there, and a node that no longer found its data would start
 * empty. Throws if the home directory is unknown.
 */
export function expandHome(path: string, home: string | undefined): string {
  if (!path.startsWith('~')) return path;
  if (existsSync(path)) return `./${path}`;
  const [first = '', ...rest] = path.split('/');
  if (first === '~' && home !== undefined && home !== '') return [home, ...rest].join('/');
  throw new Error(`${first} is not a known home directory: use the full path, or ./${path}`);
}
