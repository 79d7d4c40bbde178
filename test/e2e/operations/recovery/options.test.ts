// Tests the command line of the recovery suite.
import { expect, test } from 'vitest';
import { parseOptions } from './options.ts';

test('all scenarios run by default; one can be selected by name', () => {
  expect(parseOptions([])).toEqual({});
  expect(parseOptions(['--only', 'disk-replaced'])).toEqual({ only: 'disk-replaced' });
  expect(parseOptions(['--quick'])).toEqual({ quick: true });
});

test.for([
  [['--only', 'half-lost'], /--only.*all-lost, .*majority-lost, disk-replaced/],
  [['--only', 'all-lost', '--quick'], /--quick.*cannot be used with.*--only/],
  [['--slow'], /--slow/],
  [['all-lost'], /too many arguments/],
] as const)('%s is a usage error', ([args, error]) => {
  expect(() => parseOptions(args)).toThrow(error);
});
