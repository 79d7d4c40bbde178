// check-data on a read-only file system, as after a kernel remount on error. Uses a real mount, so
// it needs permission to mount.
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, type TestContext, test, vi } from 'vitest';
import { checkData, isIntact } from '../../../../src/core/storage/offline/data-check.ts';
import { openDataDir } from '../../../../src/core/storage/data-dir/data-dir.ts';
import { makeDataDir, options } from '../../../support/data-dirs.ts';

let root: string;
let directory: string;
let mounted: string | undefined;
beforeEach(async () => {
  root = mkdtempSync(join(tmpdir(), 'rollcall-read-only-'));
  directory = join(root, 'n1');
  await makeDataDir(directory, { instances: 20, flushedAt: 10 });
});
afterEach(() => {
  if (mounted !== undefined) execFileSync('umount', [mounted]);
  mounted = undefined;
  rmSync(root, { recursive: true });
});

/** The same directory through a read-only mount. */
function readOnly(context: TestContext): string {
  const target = join(root, 'frozen');
  mkdirSync(target);
  try {
    execFileSync('mount', ['--bind', directory, target], { stdio: 'pipe' });
  } catch (error) {
    const reason = `nothing can be mounted here: ${String(error)}`;
    process.stderr.write(`${reason}\n`);
    return context.skip(reason);
  }
  mounted = target;
  execFileSync('mount', ['-o', 'remount,ro,bind', target]);
  return target;
}

test('reads a read-only directory without the lock and reports that', async (context) => {
  const check = await checkData(readOnly(context));
  expect(check.findings[0]).toMatchObject({
    part: 'directory',
    verdict: 'note',
    text: expect.stringMatching(/read-only.*without the lock/),
  });
  expect(isIntact(check)).toBe(true);
  expect(check.rebuilt?.registry.instanceCount).toBe(20);
});

test('still rejects a read-only directory that is in use', async (context) => {
  const dataDir = await openDataDir(directory, options);
  const target = readOnly(context);
  await expect(checkData(target)).rejects.toMatchObject({
    exitCode: 14,
    message: expect.stringContaining(`in use by process ${process.pid}`),
  });
  await dataDir.release();
  expect(isIntact(await checkData(target))).toBe(true);
});

test('reports an unwritable temporary directory, with advice', async () => {
  vi.stubEnv('TMPDIR', join(root, 'nowhere'));
  try {
    const advice =
      /^ENOENT: .*nowhere.* The data is not affected: set TMPDIR to a writable directory$/;
    await expect(checkData(directory)).rejects.toThrow(advice);
  } finally {
    vi.unstubAllEnvs();
  }
});
