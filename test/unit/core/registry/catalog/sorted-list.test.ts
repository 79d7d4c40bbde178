// Checks the chunked list against a plain sorted array.
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { seededRandom } from '../../../../../src/shared/lib/random.ts';
import {
  type Cursor,
  cursorFrom,
  insert,
  firstItem,
  remove,
  type SortedList,
  sortedList,
} from '../../../../../src/core/registry/catalog/sorted-list.ts';
import { forAll } from '../../../../support/properties.ts';

function drain<T>(cursor: Cursor<T>): readonly T[] {
  const items: T[] = [];
  for (let item = cursor(); item !== undefined; item = cursor()) items.push(item);
  return items;
}

function listOf(keys: Iterable<string>): SortedList<string> {
  const list = sortedList((key: string) => key);
  for (const key of keys) insert(list, key);
  return list;
}

describe('a sorted list', () => {
  test('iterates like a sorted array from any key, present or not', async () => {
    const keys = fc.uniqueArray(fc.string({ maxLength: 3 }), { maxLength: 40 });
    await forAll(
      [keys, fc.string({ maxLength: 3 }), fc.boolean()],
      { numRuns: 100 },
      (given, from, exclusive) => {
        const list = listOf(given);
        const expected = given.toSorted().filter((key) => (exclusive ? key > from : key >= from));
        expect(drain(cursorFrom(list, from, exclusive))).toEqual(expected);
        expect(drain(cursorFrom(list, undefined, exclusive))).toEqual(given.toSorted());
      },
    );
  });

  test('stays sorted across many chunks under insertions and removals', () => {
    const random = seededRandom(7);
    const list = listOf([]);
    const model = new Set<string>();
    for (let step = 0; step < 40_000; step++) {
      const key = `k${random.integer(0, 6_000)}`;
      // Grows, then shrinks to nothing.
      if (step < 20_000 ? !model.has(key) : false) {
        insert(list, key);
        model.add(key);
      } else if (model.has(key)) {
        remove(list, key);
        model.delete(key);
      }
      if (step % 2_000 === 0) {
        expect(list.size).toBe(model.size);
        expect(drain(cursorFrom(list, undefined, false))).toEqual([...model].toSorted());
        const from = `k${random.integer(0, 6_000)}`;
        const expected = [...model].filter((other) => other > from).toSorted();
        expect(drain(cursorFrom(list, from, true))).toEqual(expected);
      }
    }
    for (const key of model) remove(list, key);
    expect(list.chunks).toEqual([]);
    expect(list.size).toBe(0);
  });

  test('includes all unordered insertions in interleaved reads', () => {
    const random = seededRandom(11);
    const list = listOf([]);
    const model = new Set<string>();
    for (const count of [1, 3, 700, 5000, 20, 1, 3000, 40]) {
      for (let n = 0; n < count;) {
        const key = `k${random.integer(0, 1_000_000)}`;
        if (model.has(key)) continue;
        insert(list, key);
        model.add(key);
        n++;
      }
      const sorted = [...model].toSorted();
      expect(list.size).toBe(sorted.length);
      expect(firstItem(list)).toBe(sorted[0]);
      expect(drain(cursorFrom(list, '', false))).toEqual(sorted);
      expect(drain(cursorFrom(list, 'k5', true))).toEqual(sorted.filter((key) => key > 'k5'));
      expect(Math.max(...list.chunks.map((chunk) => chunk.length))).toBeLessThanOrEqual(512);
      expect(Math.min(...list.chunks.map((chunk) => chunk.length))).toBeGreaterThan(0);
    }
    expect(list.chunks.length).toBeLessThan(80);
  });

  test('bounds the size and number of its chunks', () => {
    const ascending = listOf(Array.from({ length: 20_000 }, (_, n) => String(n).padStart(6, '0')));
    expect(Math.max(...ascending.chunks.map((chunk) => chunk.length))).toBeLessThanOrEqual(512);
    expect(ascending.chunks.length).toBeLessThan(100);
    for (let n = 0; n < 20_000; n++) {
      if (n % 100 !== 0) remove(ascending, String(n).padStart(6, '0'));
    }
    expect(ascending.size).toBe(200);
    expect(ascending.chunks.length).toBeLessThan(40);
  });

  test('treats removing a missing key as an invariant violation', () => {
    const list = listOf(['a', 'c']);
    expect(() => remove(list, 'b')).toThrow('must be in the list');
    expect(() => remove(list, 'd')).toThrow('must be in the list');
  });
});
