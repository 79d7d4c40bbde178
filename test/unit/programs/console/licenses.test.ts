// The built console contains copies of libraries, whose licenses require their notices.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { repositoryRoot } from '../../../support/repository-root.ts';

const read = (path: string): string => readFileSync(join(repositoryRoot(), path), 'utf8');

test('every package that the build copies has its license beside it', () => {
  const names = read('packaging/console-files.mjs').match(/(?<='node_modules\/)[\w-]+/g) ?? [];
  expect(names).toContain('preact');
  for (const name of names) expect(read(`dist/console/${name}.LICENSE`)).toContain('Copyright');
});
