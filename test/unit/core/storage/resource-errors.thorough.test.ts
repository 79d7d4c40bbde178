// Resource and permission errors are not treated as disk failure or corruption, and never cause
// data to be discarded.
import { chmod, chown, mkdir, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeEach, describe, expect, test } from 'vitest';
import {
  dnsConnections,
  fileBudget,
  openFileLimit,
} from '../../../../src/programs/server/open-files.ts';
import { fatalCode } from '../../../../src/programs/server/fatal-handler.ts';
import { InvariantError } from '../../../../src/shared/lib/assert.ts';
import { stateHasher } from '../../../../src/core/registry/index.ts';
import { openDataDir } from '../../../../src/core/storage/data-dir/data-dir.ts';
import { DiskError, isShortage } from '../../../../src/core/storage/errors.ts';
import { openStateStore } from '../../../../src/core/storage/state/state-store.ts';
import { retryOnFileLimit } from '../../../../src/core/storage/wal/wal-files.ts';
import { makeDataDir, options } from '../../../support/data-dirs.ts';
import { tempDirForEach } from '../../../support/hooks.ts';

const NOBODY = 65_534;

const root = tempDirForEach('hindered');
beforeEach(async () => {
  if (process.getuid?.() === 0) await chown(root, NOBODY, NOBODY);
});

/** Root bypasses permissions, so this switches to an unprivileged user while `run` executes. */
async function withoutPrivileges<T>(run: () => Promise<T>): Promise<T> {
  if (process.getuid?.() !== 0) return run();
  process.setegid?.(NOBODY);
  process.seteuid?.(NOBODY);
  try {
    return await run();
  } finally {
    process.seteuid?.(0);
    process.setegid?.(0);
  }
}

const withCode = (code: string): Error => Object.assign(new Error(`${code}: refused`), { code });
const levelError = (message: string): Error =>
  new Error('Database failed to open', { cause: new Error(`IO error: /d/000005.ldb: ${message}`) });

describe('permissions', () => {
  test('works under a parent directory that is traversable but not readable (mode 0711)', async () => {
    const parent = join(root, 'srv');
    await withoutPrivileges(async () => {
      await mkdir(parent);
      await chmod(parent, 0o311);
      for (const name of ['n1', join('made', 'n1')]) {
        for (let start = 1; start <= 2; start++) {
          await (await openDataDir(join(parent, name), options)).release();
        }
      }
    });
    await chmod(parent, 0o755);
    expect((await readdir(parent)).toSorted()).toEqual(['made', 'n1']);
  });

  test('an identity without read permission is not reported as corrupt', async () => {
    await withoutPrivileges(async () => {
      await (await openDataDir(root, options)).release();
      await chmod(join(root, 'identity.json'), 0);
      const error: unknown = await openDataDir(root, options).catch((caught: unknown) => caught);
      expect(error).toBeInstanceOf(DiskError);
      expect(String(error)).toMatch(/identity\.json failed: EACCES.*chown/);
      expect(fatalCode(10, error, 'auto')).toBe(14);
    });
  });

  test('a state without read permission is left in place', async () => {
    await withoutPrivileges(async () => {
      await makeDataDir(root, { instances: 5, flushedAt: 5 });
      const state = join(root, 'state');
      const before = await readdir(state);
      for (const name of before) await chmod(join(state, name), 0);
      const opened = openStateStore(state, { stateHasher });
      await expect(opened).rejects.toThrow(/Permission denied/);
      expect(await readdir(state)).toEqual(expect.arrayContaining(before));
    });
  });
});

describe('resource limits', () => {
  test('retries an open until a descriptor is free, and throws other errors immediately', async () => {
    let calls = 0;
    const busy = async (): Promise<string> => {
      if (++calls < 4)
        throw calls === 2 ? levelError('No file descriptors available') : withCode('EMFILE');
      return 'open';
    };
    expect(await retryOnFileLimit(busy)).toBe('open');
    expect(calls).toBe(4);
    await expect(retryOnFileLimit(() => Promise.reject(withCode('EIO')))).rejects.toThrow('EIO');
  });

  test.for([
    [withCode('EMFILE'), 1],
    [withCode('ENFILE'), 1],
    [withCode('ENOMEM'), 1],
    [levelError('Too many open files'), 1],
    [levelError('No file descriptors available'), 1],
    [withCode('EACCES'), 14],
    [withCode('EPERM'), 14],
    [withCode('EIO'), 10],
    [withCode('ENOSPC'), 10],
    [levelError('Input/output error'), 10],
  ] as const)('%s makes the node exit with %i', ([cause, code]) => {
    expect(fatalCode(10, new DiskError('Writing the log', cause), 'auto')).toBe(code);
    expect(isShortage(cause)).toBe(code === 1 || cause.message.startsWith('ENOSPC'));
  });

  test('an invariant violation is a bug regardless of its message', () => {
    const bug = new InvariantError('Too many open files');
    expect(fatalCode(13, bug, 'auto')).toBe(13);
    expect(fatalCode(13, withCode('EMFILE'), 'auto')).toBe(1);
  });

  test('a low open file limit reserves descriptors for the node and is reported in one line', () => {
    expect(fileBudget(10_000, undefined)).toEqual({ connections: 10_000, shortage: undefined });
    expect(fileBudget(10_000, 10_200).shortage).toBeUndefined();
    const { connections, shortage } = fileBudget(10_000, 1024);
    expect(connections).toBe(824);
    expect(shortage?.message).toMatch(/limit of 1024 allows only 824 .* to 11000 /);
    expect(fileBudget(10_000, 256).connections).toBe(128);
    expect([dnsConnections(), dnsConnections(1024)]).toEqual([500, 102]);
    expect(fileBudget(10_000, 1024, 102).connections).toBe(connections - 102);
  });

  test.runIf(process.platform === 'linux')(
    'reads the open file limit of this process',
    async () => {
      expect(await openFileLimit()).toBeGreaterThan(0);
      expect(await openFileLimit(join(root, 'none'))).toBeUndefined();
    },
  );
});
