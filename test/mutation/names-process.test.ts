// Mutants are compiled without type checks. After a rename, a patch that uses the old name would
// crash, and count as detected without testing anything.
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { repositoryRoot } from '../support/repository-root.ts';
import { mutants } from './catalogue.ts';
import type { Patch } from './mutant.ts';

/** The compiler's errors for an unknown variable or property. */
const UNKNOWN_NAME = /error TS(?:2304|2339|2551|2552|2561):/;

test('no mutant uses a name that does not exist', () => {
  const root = repositoryRoot();
  mkdirSync(join(root, '.tmp'), { recursive: true });
  const copy = mkdtempSync(join(root, '.tmp', 'names-'));
  onTestFinished(() => rmSync(copy, { recursive: true }));
  cpSync(join(root, 'tsconfig.json'), join(copy, 'tsconfig.json'));
  // Mutants that overlap an earlier one wait for the next round.
  for (let pending = mutants; pending.length > 0;) {
    cpSync(join(root, 'src'), join(copy, 'src'), { recursive: true });
    const partsOf = ({ file, find }: Patch): string[] =>
      readFileSync(join(copy, 'src', file), 'utf8').split(find);
    const remaining = pending.filter(({ patches }) => {
      if (patches.some((patch) => partsOf(patch).length !== 2)) return true;
      for (const patch of patches) {
        writeFileSync(join(copy, 'src', patch.file), partsOf(patch).join(patch.replace));
      }
      return false;
    });
    expect(remaining.length).toBeLessThan(pending.length);
    pending = remaining;
    const compiler = join(root, 'node_modules', 'typescript', 'bin', 'tsc');
    const { stdout, stderr } = spawnSync(process.execPath, [compiler, '-p', copy], {
      encoding: 'utf8',
    });
    expect(stderr).toBe('');
    expect(stdout.split('\n').filter((line) => UNKNOWN_NAME.test(line))).toEqual([]);
  }
});
