// The public surface of each release, one line per name, in releases/PART/COMMIT.txt.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { repositoryRoot } from '../../support/repository-root.ts';

/**
 * Returns, by the commit of each release, its lines that `surface` lacks. With RELEASE=<commit>, it
 * first records `surface` as that release. An existing record is never overwritten.
 */
export function removedSinceReleases(
  part: 'rollcall' | 'go' | 'python' | 'java',
  surface: readonly string[],
): Readonly<Record<string, readonly string[]>> {
  const folder = join(repositoryRoot(), 'test/repo/compatibility/releases', part);
  const present = new Set(surface);
  const { RELEASE } = process.env;
  if (RELEASE !== undefined) {
    const text = `${[...present].toSorted().join('\n')}\n`;
    writeFileSync(join(folder, `${RELEASE}.txt`), text, { flag: 'wx' });
  }
  return Object.fromEntries(
    readdirSync(folder).map((file) => {
      const released = readFileSync(join(folder, file), 'utf8').trimEnd().split('\n');
      return [basename(file, '.txt'), released.filter((line) => !present.has(line))];
    }),
  );
}
