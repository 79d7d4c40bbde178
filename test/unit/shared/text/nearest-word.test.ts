// "Did you mean" suggestions.
import { expect, test } from 'vitest';
import { nearestWord } from '../../../../src/shared/text/nearest-word.ts';

const KNOWN = ['payment', 'payment-7', 'orders', 'A1', 'web'];

test.for([
  ['paymnt', 'payment'],
  ['paymetn', 'payment'],
  ['Payment-7', 'payment-7'],
  ['payment-77', 'payment-7'],
  ['oders', 'orders'],
  ['wbe', 'web'],
  ['a1', 'A1'],
  ['a2', undefined],
  ['web-proxy', undefined],
  ['', undefined],
])('for %s, suggests %s', ([name, expected]) => {
  expect(nearestWord(name ?? '', KNOWN)).toBe(expected);
});

test('prefers a name that differs only in letter case', () => {
  expect(nearestWord('PAYMENT', ['payments', 'payment'])).toBe('payment');
});
