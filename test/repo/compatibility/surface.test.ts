// Backward compatibility: no public name of a release may be removed. releases/ holds the public
// surface of each release. Run this file with RELEASE=<commit> to record that of the checkout
// (docs/reference/compatibility.md).
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { repositoryRoot } from '../../support/repository-root.ts';
import { publicSurface } from './surface.ts';

const releases = join(repositoryRoot(), 'test/repo/compatibility/releases');

test('the protos, commands, settings, routes, metrics and exports of every release exist', async () => {
  const surface = await publicSurface();
  const { RELEASE } = process.env;
  if (RELEASE !== undefined)
    writeFileSync(join(releases, `${RELEASE}.txt`), `${surface.join('\n')}\n`);
  const present = new Set(surface);
  expect(readdirSync(releases)).toEqual(expect.arrayContaining(['3b0f2b9.txt', 'a6967ec.txt']));
  for (const file of readdirSync(releases)) {
    const released = readFileSync(join(releases, file), 'utf8').trimEnd().split('\n');
    expect(
      released.filter((line) => !present.has(line)),
      `removed since ${file}`,
    ).toEqual([]);
  }
});

test('the program resolves by its path in the package, as in 8a57bee', () => {
  const root = repositoryRoot();
  const { resolve } = createRequire(join(root, 'package.json'));
  for (const path of ['rollcall/dist/cli/main.js', 'rollcall/dist/cli/main']) {
    expect(resolve(path)).toBe(join(root, 'dist/cli/main.js'));
  }
});
