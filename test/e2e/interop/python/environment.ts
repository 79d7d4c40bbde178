// Creates a Python virtual environment under .tmp, once per set of packages.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from '../../../support/repository-root.ts';

/** The interpreter that has these packages. */
export function pythonWith(packages: readonly string[]): string {
  const name = createHash('sha256').update(packages.join(' ')).digest('hex').slice(0, 12);
  const environment = join(repositoryRoot(), '.tmp', `python-${name}`);
  const interpreter = join(environment, 'bin', 'python');
  const ready = join(environment, 'ready');
  if (!existsSync(ready)) {
    process.stdout.write(`preparing a virtual environment with ${packages.join(', ')}\n`);
    execFileSync('python3', ['-m', 'venv', environment], { stdio: 'inherit' });
    execFileSync(interpreter, ['-m', 'pip', 'install', '-q', ...packages], { stdio: 'inherit' });
    writeFileSync(ready, '');
  }
  return interpreter;
}
