// The table of command levels agrees with docs/design/formats.md.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import * as running from '../../src/shared/model/levels/command-levels.ts';
import * as replayed from '../../src/shared/model/levels/replay-levels.ts';
import { RELEASES } from '../support/releases.ts';
import { repositoryRoot } from '../support/repository-root.ts';

const levels = { ...running, ...replayed };
const page = readFileSync(join(repositoryRoot(), 'docs/design/formats.md'), 'utf8');
const rows = [...page.matchAll(/^\| (\d+) \| (\d+\.\d+\.\d+) \|/gm)].map(([, level, release]) => ({
  level: Number(level),
  release,
}));

test('every command level is documented', () => {
  expect(new Set(rows.map(({ level }) => level))).toEqual(new Set(Object.values(levels)));
  expect(rows).toHaveLength(levels.NEWEST_LEVEL);
});

test('every level but the newest belongs to a release that the tests know', () => {
  const released = rows.filter(({ level }) => level < levels.NEWEST_LEVEL);
  expect(RELEASES.map(({ version }) => version)).toEqual(
    expect.arrayContaining(released.map(({ release }) => release)),
  );
});

test('a release after 0.4.0 adds at most one level', () => {
  const releases = rows.filter(({ level }) => level >= 19).map(({ release }) => release);
  expect(releases).toEqual([...new Set(releases)]);
});
