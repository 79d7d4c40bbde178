// The table of command levels agrees with docs/design/formats.md.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import * as running from '../../src/shared/model/levels/command-levels.ts';
import * as replayed from '../../src/shared/model/levels/replay-levels.ts';
import { repositoryRoot } from '../support/repository-root.ts';

const levels = { ...running, ...replayed };
const page = readFileSync(join(repositoryRoot(), 'docs/design/formats.md'), 'utf8');
const rows = [...page.matchAll(/^\| (\d+) \| (\d+\.\d+\.\d+) \| (\w+) \| (\w+) \|/gm)].map(
  ([, level, release, first, final]) => ({ level: Number(level), release, first, final }),
);

test('every command level is documented with its release and commits', () => {
  // A commit cannot name itself, so the one that adds or changes a level may leave them open.
  for (const { level, first, final } of rows) {
    const commit = level === levels.NEWEST_LEVEL ? /^([\da-f]{7,}|pending)$/ : /^[\da-f]{7,}$/;
    expect([first, final]).toEqual([expect.stringMatching(commit), expect.stringMatching(commit)]);
  }
  expect(new Set(rows.map(({ level }) => level))).toEqual(new Set(Object.values(levels)));
  expect(rows).toHaveLength(levels.NEWEST_LEVEL);
});

test("a released level is final in its release's commit", () => {
  const releases = [...page.matchAll(/^\| (0\.[1-9][\d.]+) \| ([\da-f]{7,}) \|$/gm)];
  const commits = new Map(releases.map(([, release, commit]) => [release, commit]));
  const released = rows.filter(({ release }) => commits.has(release));
  expect(released.map(({ first }) => first)).not.toContain('pending');
  expect(released.map(({ final }) => final)).toEqual(
    released.map(({ release }) => commits.get(release)),
  );
});

test('a release after 0.4.0 adds at most one level', () => {
  const releases = rows.filter(({ level }) => level >= 19).map(({ release }) => release);
  expect(releases).toEqual([...new Set(releases)]);
});
