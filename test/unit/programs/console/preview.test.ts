// Deciding whether a preview still holds on confirmation.
import { expect, test } from 'vitest';
import { isSamePreview } from '../../../../src/programs/console/changes/preview.ts';

test.for([
  ['2 healthy instances remain', '2 healthy instances remain', true],
  ['1 healthy instance remains', 'No healthy instance remains', false],
  ['9 healthy instances remain', '8 healthy instances remain', false],
  ['1,020 healthy instances remain', '980 healthy instances remain', true],
  ['1,020 healthy instances remain', '20 healthy instances remain', false],
  ['50% on 200 instances', '50% on 190 instances', true],
  ['50% on 200 instances', '53% on 200 instances', false],
  ['cart-100 of cart', 'cart-101 of cart', false],
  ['stop using 10.0.0.100:8080 now', 'stop using 10.0.0.100:8081 now', false],
] as const)('"%s" and "%s" are the same: %s', ([shown, current, isSame]) => {
  expect(isSamePreview({ effect: [shown] }, { effect: [current] })).toBe(isSame);
  expect(
    isSamePreview({ effect: [], rows: [['a', shown]] }, { effect: [], rows: [['a', current]] }),
  ).toBe(isSame);
});
