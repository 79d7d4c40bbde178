// The in-place decoder of stored instances must agree with msgpackr on any input.
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { pack, unpack } from '../../../../../src/shared/msgpack/positional.ts';
import { readStoredInstance } from '../../../../../src/core/registry/codec/stored-instance.ts';
import { forAll } from '../../../../support/properties.ts';

const count = fc.oneof(
  fc.nat(300),
  fc.constantFrom(127, 128, 255, 256, 65_535, 65_536, 2 ** 32 - 1, 2 ** 32),
  fc.constantFrom(1_700_000_000_000, Number.MAX_SAFE_INTEGER),
);
const bytes = fc.uint8Array({ maxLength: 300 });
const common = [
  fc.stringMatching(/^[a-z0-9.-]{0,70}$/),
  fc.nat(3),
  fc.boolean(),
  count,
  count,
  count,
  count,
  count,
  count,
] as const;
/** Without and with health. */
const fields = fc.oneof(
  fc.tuple(fc.constant(1), ...common, bytes),
  fc.tuple(fc.constant(2), ...common, bytes, bytes),
);

function packedFields(stored: Uint8Array): readonly unknown[] | undefined {
  const read = readStoredInstance(stored);
  if (read === undefined) return undefined;
  const { encodedLength, ...rest } = read;
  const before = Object.values(rest).filter((value) => value !== undefined);
  return [...before, stored.subarray(stored.length - encodedLength)];
}

/** Normalizes the subclass that msgpackr returns for binary values. */
function plain(value: unknown): unknown {
  if (!Array.isArray(value)) return value;
  return value.map((field) => (field instanceof Uint8Array ? [...field] : field));
}

function unpackOrFailure(stored: Uint8Array): unknown {
  try {
    return unpack(stored);
  } catch {
    return 'no msgpack';
  }
}

describe('a stored instance', () => {
  test('round-trips through the in-place decoder', async () => {
    await forAll([fields], { numRuns: 100 }, (values) => {
      expect(plain(packedFields(pack(values)))).toEqual(plain(values));
    });
  });

  test('that is corrupt is decoded as by msgpackr, or declined', async () => {
    const damage = fc.array(fc.tuple(fc.nat(), fc.integer({ min: 0, max: 255 })), { maxLength: 3 });
    await forAll([fields, damage, fc.nat(4)], { numRuns: 5000 }, (values, changes, cut) => {
      const intact = pack(values);
      const stored = intact.slice(0, intact.length - (cut > 2 ? cut - 2 : 0));
      for (const [at, byte] of changes) stored[at % stored.length] = byte;
      const read = packedFields(stored);
      if (read === undefined) return;
      expect(plain(unpackOrFailure(stored))).toEqual(plain(read));
    });
  });

  test('falls back to msgpackr if this version would not have written it', () => {
    const values = [1, 'web', 0, false, 10, 1, 1, 1, 1, 4, new Uint8Array(4)];
    expect(readStoredInstance(pack(values))).toMatchObject({ serviceName: 'web', ttlMs: 10 });
    const others = [
      values.with(0, 2),
      [...values.slice(0, 10), new Uint8Array(1), new Uint8Array(4)],
      values.with(1, 'wéb'),
      values.with(3, 0),
      values.with(4, -1),
      values.with(4, 0.5),
      values.with(10, 'text'),
      [...values, 1],
    ];
    for (const other of others) expect(readStoredInstance(pack(other))).toBeUndefined();
    expect(readStoredInstance(new Uint8Array([...pack(values), 0]))).toBeUndefined();
    expect(readStoredInstance(new Uint8Array())).toBeUndefined();
  });
});
