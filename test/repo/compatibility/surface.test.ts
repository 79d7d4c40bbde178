// Backward compatibility: no public name of a release may be removed. The Go, Python and Java APIs
// need their compilers, so `npm run suite -- clients` checks those.
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { repositoryRoot } from '../../support/repository-root.ts';
import { removedSinceReleases } from './release-records.ts';
import { publicSurface } from './surface.ts';

test('the protos, commands, settings, routes, metrics, chart values, Compose names, labels, Spring properties, election records, release files and exports of every release exist', async () => {
  expect(removedSinceReleases('rollcall', await publicSurface())).toEqual({
    '3b0f2b9': [],
    a6967ec: [],
    c66c229: [],
    e4e68b3: [],
    '6e9394ed': [],
  });
});

test('the program resolves by its path in the package, as in 8a57bee', () => {
  const root = repositoryRoot();
  const { resolve } = createRequire(join(root, 'package.json'));
  for (const path of ['rollcall/dist/cli/main.js', 'rollcall/dist/cli/main']) {
    expect(resolve(path)).toBe(join(root, 'dist/cli/main.js'));
  }
});
