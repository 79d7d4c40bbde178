// Stripping of values from environment files, and expansion of paths that no shell has processed.
import { homedir } from 'node:os';
import { expect, test } from 'vitest';
import { cleanPath, unquote } from '../../../../src/shared/text/unquote.ts';

test.for([
  ['payment', 'payment'],
  [' "payment"\r\n', 'payment'],
  ["'a b'", 'a b'],
  ['""', ''],
  ['it\'s "here"', 'it\'s "here"'],
  ['"a" and "b"', '"a" and "b"'],
] as const)('%j becomes %j', ([text, bare]) => {
  expect(unquote(text)).toBe(bare);
});

test.for(['~/a', '$HOME/a', '"${HOME}/a"'])('%s expands to the home directory', (path) => {
  expect(cleanPath(path)).toBe(`${homedir()}/a`);
});
