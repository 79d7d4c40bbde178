// The verdict of a benchmark, and that the extended suites ask for one.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { judge } from '../bench/verdict.ts';
import { type Bound, figure, noRegression, type Round } from '../bench/workloads/workload.ts';
import { repositoryRoot } from '../support/repository-root.ts';

const rounds = (values: readonly number[], better: 'lower' | 'higher' = 'lower'): Round[] =>
  values.map((value) => ({ void: undefined, figures: [figure('count', value, '', better)] }));
const limit: Bound = { figures: /count/, max: 0 };
const relative: Bound = { figures: /count/, factor: 2, slack: 0.5 };

test('one round above a limit fails', () => {
  expect(judge([limit], rounds([0, 0]), [])).toEqual({ failures: [], isComplete: true });
  expect(judge([limit], rounds([0, 1, 0]), []).failures).toEqual(['count: 1, limit 0']);
});

test.each([
  [relative, rounds([0, 1, 0]), rounds([0, 0, 0]), 0],
  [relative, rounds([1, 1, 0]), rounds([0, 0, 0]), 1],
  [noRegression(/count/), rounds([500], 'higher'), rounds([100], 'higher'), 0],
  [noRegression(/count/), rounds([80], 'higher'), rounds([100], 'higher'), 0],
  [noRegression(/count/), rounds([70], 'higher'), rounds([100], 'higher'), 1],
])('only a clearly worse mean fails, case %#', (bound, own, earlier, failures) => {
  expect(judge([bound], own, earlier).failures).toHaveLength(failures);
});

test.each<[string, Bound[]]>([
  ['a bound', []],
  ['a matching figure', [{ ...limit, figures: /renamed/ }]],
  ['a baseline', [limit, relative]],
])('there is no verdict without %s', (_, bounds) => {
  expect(judge(bounds, rounds([0]), []).isComplete).toBe(false);
});

test('every benchmark of the extended suites has a verdict', () => {
  const script = readFileSync(join(repositoryRoot(), '.ci/extended'), 'utf8');
  const calls = script.split('\n').filter((line) => /\bsuite \S+ bench /.test(line));
  expect(calls).not.toEqual([]);
  expect(calls.filter((line) => !line.endsWith('--verdict'))).toEqual([]);
});
