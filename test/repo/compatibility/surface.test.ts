// Backward compatibility: no public name of a release may be removed. The Go, Python and Java APIs
// need their compilers, so `npm run suite -- clients` checks those.
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { repositoryRoot } from '../../support/repository-root.ts';
import { removedSinceReleases } from './release-records.ts';
import { publicSurface } from './surface.ts';
import { hasProc } from '../../support/process-state.ts';

const METRICS_FROM_PROC = ['heap_bytes', 'max_fds', 'open_fds', 'virtual_memory_bytes'].map(
  (name) => `metric rollcall_process_${name} gauge`,
);

test('the protos, commands, settings, routes, metrics, chart values, Compose names, labels, Spring properties, election records, release files and exports of every release exist', async () => {
  const surface = [...(await publicSurface()), ...(hasProc ? [] : METRICS_FROM_PROC)];
  expect(removedSinceReleases('rollcall', surface)).toEqual({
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
