// The build skips a step only while its inputs and outputs are unchanged.
import { mkdirSync, mkdtempSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { repositoryRoot } from '../support/repository-root.ts';

const { unlessUpToDate } = (await import(join(repositoryRoot(), 'packaging/build-stamp.mjs'))) as {
  readonly unlessUpToDate: (step: object, make: () => void) => Promise<void>;
};

let root = '';
const at = (path: string): string => join(root, path);

function write(path: string, content: string): void {
  mkdirSync(dirname(at(path)), { recursive: true });
  writeFileSync(at(path), content);
}

/** Resolves with whether the step ran. */
async function build(finish = (): void => undefined): Promise<boolean> {
  let hasRun = false;
  const inputs = [at('src'), at('optional.ts')];
  const step = { stamp: at('stamps/dist'), inputs, outputs: [at('dist')], only: /\.ts$/ };
  await unlessUpToDate(step, () => {
    hasRun = true;
    write('dist/main.js', 'main');
    write('dist/parts/a.js', 'a');
    finish();
  });
  return hasRun;
}

beforeEach(async () => {
  root = mkdtempSync(join(tmpdir(), 'rollcall-stamp-'));
  write('src/lib/a.ts', 'a');
  await build();
});
afterEach(() => rmSync(root, { recursive: true }));

test('a step with the same content is skipped, and writes nothing', async () => {
  const stampedAt = statSync(at('stamps/dist')).mtimeMs;
  write('src/lib/a.ts', 'a');
  write('src/notes.md', 'not an input');
  expect(await build()).toBe(false);
  expect(statSync(at('stamps/dist')).mtimeMs).toBe(stampedAt);
});

test.for<[string, () => void]>([
  ['a changed input', () => write('src/lib/a.ts', 'b')],
  ['an added input', () => write('optional.ts', '')],
  ['a renamed input', () => renameSync(at('src/lib/a.ts'), at('src/lib/b.ts'))],
  ['a removed input', () => rmSync(at('src/lib/a.ts'))],
  ['a changed output', () => write('dist/main.js', 'edited')],
  ['a removed output', () => rmSync(at('dist/parts/a.js'))],
  ['a removed output directory', () => rmSync(at('dist'), { recursive: true })],
])('%s causes one more run', async ([, change]) => {
  change();
  expect([await build(), await build()]).toEqual([true, false]);
});

test('an interrupted step runs again, even if its input is restored', async () => {
  write('src/lib/a.ts', 'b');
  await expect(build(() => expect.unreachable('interrupted'))).rejects.toThrow('interrupted');
  write('src/lib/a.ts', 'a');
  expect(await build()).toBe(true);
});

test('an input that changes during a step causes another run', async () => {
  write('src/lib/a.ts', 'b');
  await build(() => write('src/lib/a.ts', 'c'));
  expect(await build()).toBe(true);
});
