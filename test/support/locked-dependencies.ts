// Decides whether the build of another commit can use this checkout's node_modules.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

type Packages = Readonly<Record<string, { readonly version?: string }>>;

function lockOf(checkout: string): Packages {
  const text = readFileSync(join(checkout, 'package-lock.json'), 'utf8');
  return (JSON.parse(text) as { readonly packages: Packages }).packages;
}

/** Whether `root` locks every dependency of `other`, at the same path and version. */
export function hasDependenciesOf(root: string, other: string): boolean {
  const available = lockOf(root);
  // The empty path is the package itself.
  return Object.entries(lockOf(other)).every(
    ([path, { version }]) => path === '' || available[path]?.version === version,
  );
}
