// Tests that rewriting a log yields several segments with the same content, whatever its size.
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { checkData, isIntact } from '../../../../src/core/storage/offline/data-check.ts';
import { makeDataDir } from '../../../support/data-dirs.ts';
import { tempDirForEach } from '../../../support/hooks.ts';
import { respool } from './respool.ts';
import { filesOf, logBytes } from './situations.ts';
import { readTree } from './stored-file.ts';

const root = tempDirForEach('respool');

test.for([
  ['short', { instances: 30, flushedAt: 10 }],
  ['compacted', { instances: 50, flushedAt: 20, trimmed: true, uncommitted: 2 }],
  ['long', { instances: 300, flushedAt: 200 }],
] as const)('a %s log gets an oldest segment and loses nothing', async ([, plan]) => {
  const directory = join(root, 'n1');
  await makeDataDir(directory, plan);
  const before = await checkData(directory);
  await respool(directory, logBytes(readTree(directory)));
  expect(filesOf('segment-oldest', readTree(directory))).toHaveLength(1);
  const after = await checkData(directory);
  expect(isIntact(after)).toBe(true);
  expect(after.log?.atOpen).toEqual(before.log?.atOpen);
  expect(after.rebuilt?.registry.meta()).toEqual(before.rebuilt?.registry.meta());
});
