// Exit codes of the commands that work on files.
import { expect, test } from 'vitest';
import { CommandFailed } from '../../../../src/programs/cli/context.ts';
import { runOffline } from '../../../../src/programs/cli/offline.ts';
import { DataDirError } from '../../../../src/core/storage/errors.ts';

const failure = (code: string): Error => Object.assign(new Error(`${code}: refused`), { code });

test.each([
  [failure('ENOSPC'), 10],
  [failure('EROFS'), 10],
  [failure('EIO'), 10],
  [failure('ENOENT'), 1],
  [new Error('the clock is wrong'), 1],
  [new DataDirError(14, 'in use'), 14],
])('%s makes a command exit with %i', async (error, exitCode) => {
  const thrown = await runOffline(() => Promise.reject(error)).catch((caught: unknown) => caught);
  expect(thrown).toBeInstanceOf(CommandFailed);
  expect(thrown).toMatchObject({ message: error.message, exitCode });
});
