// Free disk space, as a number that peers and clients accept.
import { execFile } from 'node:child_process';
import { tmpdir } from 'node:os';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { availableBytes, freeSpace } from '../../../../src/core/storage/data-dir/free-space.ts';
import { frameFromArray, frameToArray } from '../../../../src/core/transport/frame-wire.ts';

test('counts fragments, also if the block size is larger', () => {
  const stats = { bavail: 1000, bsize: 1 << 20, frsize: 512 };
  expect(availableBytes(stats)).toBe(512_000);
});

test('roughly matches `df` on this machine', async () => {
  const { stdout } = await promisify(execFile)('df', ['-Pk', tmpdir()]);
  const freeKiB = Number(stdout.split('\n')[1]?.split(/\s+/)[3]);
  const bytes = await freeSpace(tmpdir());
  // Other processes write concurrently.
  expect(Math.abs(bytes / 1024 - freeKiB)).toBeLessThan(0.2 * freeKiB);
});

// Amazon EFS is an example.
test('is capped to a value that peers accept on an unbounded file system', () => {
  const freeBytes = availableBytes({ bavail: 2 ** 53 - 1, frsize: 1 << 20 });
  const report = { kind: 'diskReport', freeBytes, lowOnSpace: false } as const;
  expect(frameFromArray(frameToArray(report))).toEqual(report);
});
