// Tests the lock that lets two suites share the cache of tools.
import { join } from 'node:path';
import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { tempDir } from './disposable.ts';
import { withFileLock } from './file-lock.ts';

const isFree = (file: string): boolean => spawnSync('flock', ['-n', file, 'true']).status === 0;

test('another process gets the lock only after the work has ended', async () => {
  using temp = tempDir('lock');
  const file = join(temp.path, 'new', 'lock');
  expect(await withFileLock(file, async () => isFree(file))).toBe(false);
  expect(isFree(file)).toBe(true);
});

test('failed work releases the lock to the next caller', async () => {
  using temp = tempDir('lock');
  const file = join(temp.path, 'lock');
  const failed = withFileLock(file, () => Promise.reject(new Error('failed')));
  await expect(failed).rejects.toThrow('failed');
  expect(await withFileLock(file, async () => 'next')).toBe('next');
});
