// Decides whether the build of another commit can use this checkout's node_modules.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/** Omits the entry of the package itself, which has its version. */
function lockOf(checkout: string): string {
  const text = readFileSync(join(checkout, 'package-lock.json'), 'utf8');
  const { packages } = JSON.parse(text) as { readonly packages: object };
  return JSON.stringify({ ...packages, '': undefined });
}

export const haveSameDependencies = (one: string, other: string): boolean =>
  lockOf(one) === lockOf(other);
