// Free disk space, as a number that peers and clients accept.
import { execFile } from 'node:child_process';
import { tmpdir } from 'node:os';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { freeSpaceReader } from '../../../../src/core/storage/data-dir/free-space.ts';
import { frameFromArray, frameToArray } from '../../../../src/core/transport/frame-wire.ts';

const notCalled = (): Promise<number> => Promise.reject(new Error('unexpected call'));
const unavailable = (): Promise<undefined> => Promise.resolve(undefined);
const stats = { bavail: 1000, bsize: 1 << 20 };

test('uses the fragment size of the file system, queried only once', async () => {
  const calls: string[] = [];
  const free = freeSpaceReader(
    'somewhere',
    () => Promise.resolve(stats),
    (path) => {
      calls.push(path);
      return Promise.resolve(4096);
    },
  );
  expect([await free(), await free(), calls]).toEqual([4_096_000, 4_096_000, ['somewhere']]);
});

test('prefers the fragment size from Node, and falls back to the block size', async () => {
  const known = { ...stats, frsize: 512 };
  expect(await freeSpaceReader('x', () => Promise.resolve(known), notCalled)()).toBe(512_000);
  expect(await freeSpaceReader('x', () => Promise.resolve(stats), unavailable)()).toBe(
    1000 * 2 ** 20,
  );
});

test('roughly matches `df` on this machine', async () => {
  const { stdout } = await promisify(execFile)('df', ['-Pk', tmpdir()]);
  const freeKiB = Number(stdout.split('\n')[1]?.split(/\s+/)[3]);
  const bytes = await freeSpaceReader(tmpdir())();
  // Other processes write concurrently.
  expect(Math.abs(bytes / 1024 - freeKiB)).toBeLessThan(0.2 * freeKiB);
});

// Amazon EFS is an example.
test('is capped to a value that peers accept on an unbounded file system', async () => {
  const freeBytes = await freeSpaceReader('somewhere', () =>
    Promise.resolve({ bavail: 2 ** 53 - 1, bsize: 1 << 20, frsize: 1 << 20 }),
  )();
  const report = { kind: 'diskReport', freeBytes, lowOnSpace: false } as const;
  expect(frameFromArray(frameToArray(report))).toEqual(report);
});
