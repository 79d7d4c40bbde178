// Tilde expansion for paths that the shell left unexpanded.
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { cleanPath } from '../../../../src/shared/text/unquote.ts';
import { tempDirForEach } from '../../../support/hooks.ts';

describe('a path that begins with ~', () => {
  const cwd = process.cwd();
  const folder = tempDirForEach('tilde');
  beforeEach(() => {
    process.chdir(folder);
  });
  afterEach(() => {
    process.chdir(cwd);
  });

  test('resolves to the home directory', () => {
    expect(cleanPath('~/n1', '/home/ops')).toBe('/home/ops/n1');
  });

  test('loses the quotes of an environment file, unless a directory has them', () => {
    expect(cleanPath('"~/n1"\r', '/home/ops')).toBe('/home/ops/n1');
    mkdirSync(join(folder, '"~', 'n1"'), { recursive: true });
    expect(cleanPath('"~/n1"', '/home/ops')).toBe('"~/n1"');
  });

  test('is used literally if it exists, with or without a home directory', () => {
    mkdirSync(join(folder, '~', 'n1'), { recursive: true });
    expect(cleanPath('~/n1', '/home/ops')).toBe('./~/n1');
    expect(cleanPath('~/n1', undefined)).toBe('./~/n1');
    expect(cleanPath('~/n2', '/home/ops')).toBe('/home/ops/n2');
  });
});
