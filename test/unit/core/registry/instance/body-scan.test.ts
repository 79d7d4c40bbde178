// Compares a part of a record with other bytes, both in a loop and natively.
import { expect, test } from 'vitest';
import { sameBytes } from '../../../../../src/core/registry/instance/body-scan.ts';

test.for([1, 64, 65, 14_000])('a range of %i bytes is equal only if every byte is', (length) => {
  const bytes = Uint8Array.from({ length: length + 4 }, (_, at) => at % 251);
  const wanted = bytes.slice(2, length + 2);
  expect(sameBytes(bytes, 2, length + 2, wanted)).toBe(true);
  expect(sameBytes(bytes, 2, length + 3, wanted)).toBe(false);
  for (const at of [0, length - 1])
    expect(sameBytes(bytes, 2, length + 2, wanted.with(at, 255))).toBe(false);
});
