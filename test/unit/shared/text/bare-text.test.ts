// Stripping of values from environment files.
import { expect, test } from 'vitest';
import { unquote } from '../../../../src/shared/text/unquote.ts';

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
