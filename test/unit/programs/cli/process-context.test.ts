// How the process context reads files.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { processContext } from '../../../../src/programs/cli/process-context.ts';
import { tempDirForEach } from '../../../support/hooks.ts';

describe('a file named on the command line', () => {
  const home = tempDirForEach('home');
  beforeEach(() => {
    vi.stubEnv('HOME', home);
  });
  afterEach(() => {
    vi.unstubAllEnvs();
  });

  test('may start with ~, which a shell does not expand after an equals sign', () => {
    writeFileSync(join(home, 'a.yaml'), '\ufeffhost: h\n');
    expect(processContext().readText('~/a.yaml')).toBe('host: h\n');
  });

  test('gives a clear error if it does not exist', () => {
    expect(() => processContext().readText('~/gone')).toThrow('no such file');
    expect(() => processContext().readText('~')).toThrow('it is a directory');
  });

  test('is rejected with the line number if it is not UTF-8', () => {
    writeFileSync(join(home, 'a.yaml'), Buffer.from('a\nM\xfcller', 'latin1'));
    expect(() => processContext().readText(join(home, 'a.yaml'))).toThrow('line 2 is not UTF-8');
  });
});
