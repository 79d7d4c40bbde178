// Checks the files of an installed package, and that npx leaves a checkout's build alone.
import { execFile } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { assert } from '../../../../src/shared/lib/assert.ts';

const MONITORING_FILES = ['rules.yml', 'dashboard.json', 'prometheus.yml'];

/** Every relative link of the README and the manual must lead to a file in the package. */
export function checkLinkedFiles(root: string): void {
  const manual = readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.md'))
    .map((name) => join('docs', name));
  const linked = ['README.md', 'CHANGELOG.md', ...manual].flatMap((page) => {
    const links = readFileSync(join(root, page), 'utf8').matchAll(/\]\((?!\w+:)([^)#\s]+)/g);
    return [...links].map(([, target = '']) => join(dirname(page), target));
  });
  assert(linked.length > 100, 'the manual has links');
  const monitoring = MONITORING_FILES.map((name) => join('cluster', 'prometheus', name));
  const missing = [...linked, ...monitoring].filter((path) => !existsSync(join(root, path)));
  assert(missing.length === 0, `the package lacks ${[...new Set(missing)].join(', ')}`);
}

/** `clone` must be built. npx gets a cache of its own in `home`. */
export async function checkNpxInCheckout(clone: string, home: string): Promise<void> {
  const builtAt = (): number => statSync(join(clone, 'dist', 'cli', 'main.js')).mtimeMs;
  const before = builtAt();
  const env = { ...process.env, npm_config_cache: join(home, 'npm-cache') };
  const options = { cwd: clone, env, timeout: 120_000 };
  await promisify(execFile)('npx', ['rollcall', '--version'], options);
  assert(builtAt() === before, 'npx must not rebuild a checkout');
}
