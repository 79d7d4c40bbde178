// The helpers of the property-based tests report a false property.
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { assert } from '../../src/shared/lib/assert.ts';
import { forAll, outcomeOf } from '../support/properties.ts';

const isSmall = (value: number): boolean => value < 10;

test.for<[string, (value: number) => Promise<boolean> | boolean | void]>([
  ['returns false', isSmall],
  ['resolves with false', (value) => Promise.resolve(isSmall(value))],
  ['throws', (value) => assert(isSmall(value), 'the value is small')],
])('forAll rejects with the smallest counterexample if the predicate %s', async ([, predicate]) => {
  await expect(forAll([fc.nat()], {}, predicate)).rejects.toThrow('Counterexample: [10]');
});

test('a predicate receives only the generated values', () =>
  forAll([fc.nat()], {}, (...values) => values.length === 1));

test('outcomeOf returns the counterexample instead of rejecting', async () => {
  const outcome = await outcomeOf(fc.property(fc.nat(), isSmall), {});
  expect(outcome).toMatchObject({ failed: true, counterexample: [10] });
});
