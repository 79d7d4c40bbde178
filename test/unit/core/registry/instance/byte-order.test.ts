// Checks compareBytewise against a comparison of the UTF-8 bytes.
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  compareBytewise,
  sortBytewise,
} from '../../../../../src/core/registry/instance/byte-order.ts';
import { forAll } from '../../../../support/properties.ts';

test('strings sort by their UTF-8 bytes', async () => {
  const encoder = new TextEncoder();
  const text = fc.string({
    unit: fc.oneof(
      fc.constantFrom('a', '\u007f', '\u0080', '\ud7ff', '\ue000', '\uffff', '\u{10000}'),
      fc.string({ unit: 'binary', minLength: 1, maxLength: 1 }),
    ),
    maxLength: 4,
  });
  await forAll([text, text], { numRuns: 300 }, (left, right) => {
    const expected = Buffer.compare(encoder.encode(left), encoder.encode(right));
    expect(Math.sign(compareBytewise(left, right))).toBe(expected);
    const pair = [left, right];
    sortBytewise(pair);
    expect(pair).toEqual(expected > 0 ? [right, left] : [left, right]);
  });
});
