// The cost of a YAML mapping is linear in its keys. A quadratic reader does not finish this test.
import { expect, test } from 'vitest';
import { parseRawDocuments } from '../../../../src/shared/input/raw-value.ts';

test('a duplicate is found among 150,000 keys', () => {
  const text = Array.from({ length: 150_000 }, (_, at) => `k${at}:\n`).join('');
  expect(() => parseRawDocuments(`${text}k7:\n`)).toThrow(/150001/);
});
