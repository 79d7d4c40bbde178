// Compares EntryMap with a plain list, using enough frames for its arrays to grow, move and shrink.
import { expect, test } from 'vitest';
import { logIndex, term } from '../../../../../src/shared/lib/ids.ts';
import { seededRandom } from '../../../../../src/shared/lib/random.ts';
import { EntryMap } from '../../../../../src/core/storage/wal/entry-map.ts';

interface MappedEntry {
  readonly index: number;
  readonly term: number;
  readonly sector: number;
}

test('locates thousands of frames across appends, truncations, compactions and restarts', () => {
  let maxLength = 0;
  for (let seed = 1; seed <= 5; seed++) {
    const random = seededRandom(seed);
    const map = new EntryMap({ index: logIndex(0), term: term(0) });
    let list: MappedEntry[] = [];
    let compacted = { index: logIndex(0), term: term(0) };
    // Exceeds 32 bits: a compacted log eventually passes 2 TiB written.
    let sector = 2 ** 32 - 5_000;
    let now = 1;
    const last = (): number => list.at(-1)?.index ?? compacted.index;
    for (let step = 0; step < 2_000; step++) {
      const kind = random.next();
      if (kind < 0.94) {
        for (let count = random.integer(1, 4); count > 0; count--) {
          const entry = { index: last() + 1, term: now, sector };
          list.push(entry);
          map.append(logIndex(entry.index), term(now), { sector, sectors: 3 });
        }
        sector += 3;
      } else if (kind < 0.97) {
        const cut = random.next() < 0.1 ? list.length : random.integer(0, 20);
        const after = logIndex(Math.max(compacted.index, last() - cut));
        list = list.filter(({ index }) => index <= after);
        map.truncate(after);
        now++;
      } else if (kind < 0.997 || list.length === 0) {
        const distance = random.next() < 0.1 ? list.length : random.integer(0, 30);
        const at = list[Math.min(distance, list.length) - 1];
        if (at !== undefined) compacted = { index: logIndex(at.index), term: term(at.term) };
        list = list.filter(({ index }) => index > compacted.index);
        map.compact(compacted);
      } else {
        compacted = { index: logIndex(last() + random.integer(1, 50)), term: term(++now) };
        list = [];
        map.restart(compacted);
      }
      maxLength = Math.max(maxLength, list.length);
      expect(map.compacted).toEqual(compacted);
      expect(map.lastIndex).toBe(last());
      expect(map.firstSector).toBe(list[0]?.sector);
      if (step % 50 !== 0 || list.length === 0) continue;
      const frames = map.locate(logIndex(compacted.index + 1), logIndex(last()), Infinity);
      const sectors = [...new Set(list.map((entry) => entry.sector))];
      expect(frames.map((frame) => frame.sector)).toEqual(sectors);
      expect(frames.map(({ lastIndex }) => lastIndex)).toEqual(
        sectors.map((one) => list.findLast((entry) => entry.sector === one)?.index),
      );
      const middle = list[random.integer(0, list.length)];
      const index = logIndex(middle?.index ?? 0);
      expect(map.locate(index, index, 1)).toMatchObject([{ sector: middle?.sector }]);
      expect(map.runs.has({ index, term: term(middle?.term ?? 0) })).toBe(true);
      expect(map.runs.has({ index, term: term((middle?.term ?? 0) + 1) })).toBe(false);
      expect(map.runs.has(compacted)).toBe(true);
      expect(map.runs.has({ ...compacted, term: term(compacted.term + 1) })).toBe(false);
      expect(() => map.locate(compacted.index, index, 1)).toThrow('not compacted');
    }
  }
  expect(maxLength).toBeGreaterThan(500);
});
