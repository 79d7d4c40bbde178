// The version of this package, from its package.json.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { findUp } from './find-up.ts';

export function softwareVersion(): string {
  // dist/cli has a package.json too, which only sets the module format.
  const folder = findUp('.', 'proto/rollcall');
  if (folder === undefined) return 'unknown';
  const text = readFileSync(join(folder, 'package.json'), 'utf8');
  return (JSON.parse(text) as { readonly version: string }).version;
}
