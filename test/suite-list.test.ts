// Tests how `npm run suite` handles its arguments.
import { expect, test } from 'vitest';
import { usageMessage } from './suite-list.ts';
import { parseScenarioOptions } from './suite-options.ts';

test('a known suite runs, but one that takes no options does not start for --help or any other', () => {
  expect(usageMessage('demo', [])).toBeUndefined();
  expect(usageMessage('sim', ['--help'])).toBeUndefined();
  expect(usageMessage('demo', ['--help'])).toMatchObject({ isError: false });
  expect(usageMessage('demo', ['--quick'])).toMatchObject({ isError: true });
  expect(usageMessage('toString', [])).toMatchObject({ isError: true });
});

const parse = (...args: string[]) => parseScenarioOptions('a', { scenarios: '', about: '' }, args);

test('the options of a scenario suite become filters and variables of vitest', () => {
  expect(parse()).toEqual({ args: [], env: {}, quick: false });
  expect(parse('--quick', '--only', 'a b', '--seed', '7')).toEqual({
    args: ['--tagsFilter=!full', '--testNamePattern=a b'],
    env: { TEST_SEED: '7' },
    quick: true,
  });
  expect(() => parse('--seed', '4294967296')).toThrow(/--seed.*whole number/);
  expect(() => parse('--fast')).toThrow('--fast');
});
