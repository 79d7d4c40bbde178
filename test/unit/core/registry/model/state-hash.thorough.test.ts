// Distribution and avalanche tests for the state hash: states that differ in one bit must hash
// differently.
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  type Hash64,
  hashRecord,
  hashText,
} from '../../../../../src/core/registry/model/state-hash.ts';
import { hashOfRecords } from '../../../../support/records-hash.ts';
import { forAll } from '../../../../support/properties.ts';
import { rev } from '../fixtures.ts';

const stampAt = (count: number, registryTimeMs: number, level?: number) => ({
  revision: rev(count),
  registryTimeMs,
  ...(level === undefined ? {} : { level }),
});

function bitsOf(hash: Hash64): readonly number[] {
  return [hash.a, hash.b].flatMap((lane) =>
    Array.from({ length: 32 }, (_, bit) => (lane >>> bit) & 1),
  );
}

/** Small, similar records, like those of a registry. */
function samples(count: number): readonly { readonly key: string; readonly value: Uint8Array }[] {
  return Array.from({ length: count }, (_, index) => ({
    key: `i/default/inst-${index}`,
    value: new Uint8Array([1, 2, 3, index & 255, index >> 8, 0, 0]),
  }));
}

describe('the hash of a record', () => {
  test('sets each of its 64 bits for about half of 20,000 similar records', () => {
    const counts = Array.from({ length: 64 }, () => 0);
    for (const { key, value } of samples(20_000)) {
      for (const [bit, set] of bitsOf(hashRecord(key, value)).entries()) {
        counts[bit] = (counts[bit] ?? 0) + set;
      }
    }
    // Six standard deviations of the binomial distribution.
    for (const count of counts) expect(Math.abs(count - 10_000)).toBeLessThan(430);
  });

  test('flips about half of its bits for one input bit, and each of them sometimes', () => {
    let total = 0;
    let trials = 0;
    const flips = Array.from({ length: 64 }, () => 0);
    for (const { key, value } of samples(400)) {
      const before = bitsOf(hashRecord(key, value));
      for (let bit = 0; bit < value.length * 8; bit++) {
        const other = value.slice();
        other[bit >> 3] = (other[bit >> 3] ?? 0) ^ (1 << (bit & 7));
        for (const [at, set] of bitsOf(hashRecord(key, other)).entries()) {
          if (set === before[at]) continue;
          total += 1;
          flips[at] = (flips[at] ?? 0) + 1;
        }
        trials += 1;
      }
    }
    expect(total / trials).toBeGreaterThan(31.5);
    expect(total / trials).toBeLessThan(32.5);
    for (const count of flips) {
      expect(count / trials).toBeGreaterThan(0.45);
      expect(count / trials).toBeLessThan(0.55);
    }
  });

  test('has no more collisions per lane than expected among 100,000 records', () => {
    const lanes = { a: new Set<number>(), b: new Set<number>() };
    const hashes = new Set<string>();
    for (const { key, value } of samples(100_000)) {
      const hash = hashRecord(key, value);
      lanes.a.add(hash.a);
      lanes.b.add(hash.b);
      hashes.add(hashText(hash));
    }
    // Expected collisions for 10^5 draws from 2^32: 1.2.
    expect(100_000 - lanes.a.size).toBeLessThan(10);
    expect(100_000 - lanes.b.size).toBeLessThan(10);
    expect(hashes.size).toBe(100_000);
  });

  test('detects trailing zeros, and a byte moved from key to value', () => {
    const texts = new Set<string>();
    for (let length = 0; length < 12; length++) {
      texts.add(hashText(hashRecord('k', new Uint8Array(length))));
      texts.add(hashText(hashRecord('k\0', new Uint8Array(length))));
    }
    expect(texts.size).toBe(24);
  });
});

describe('the hash of a stored state', () => {
  const records = fc.uniqueArray(
    fc.record({ key: fc.string({ maxLength: 8 }), value: fc.uint8Array({ maxLength: 40 }) }),
    { selector: (record) => record.key, maxLength: 20 },
  );

  test('does not depend on the order of the records', async () => {
    await forAll([records], { numRuns: 100 }, (given) => {
      const hash = hashOfRecords(given, stampAt(3, 4));
      expect(hash).toMatch(/^[0-9a-f]{16}$/);
      expect(hashOfRecords(given.toReversed(), stampAt(3, 4))).toBe(hash);
    });
  });

  test('depends on each record, on the revision and on the registry time', async () => {
    await forAll([records, fc.nat()], { numRuns: 100 }, (given, where) => {
      const hash = hashOfRecords(given, stampAt(3, 4));
      expect(hashOfRecords(given, stampAt(4, 4))).not.toBe(hash);
      expect(hashOfRecords(given, stampAt(3, 5))).not.toBe(hash);
      expect(hashOfRecords(given, stampAt(3, 4, 2))).not.toBe(hash);
      if (given.length === 0) return;
      const without = given.filter((_, index) => index !== where % given.length);
      expect(hashOfRecords(without, stampAt(3, 4))).not.toBe(hash);
    });
  });

  test('changes if two records swap values', () => {
    const one = { key: 'i/default/a', value: new Uint8Array([1]) };
    const two = { key: 'i/default/b', value: new Uint8Array([2]) };
    const swapped = [
      { key: one.key, value: two.value },
      { key: two.key, value: one.value },
    ];
    expect(hashOfRecords(swapped, stampAt(0, 0))).not.toBe(
      hashOfRecords([one, two], stampAt(0, 0)),
    );
  });
});
