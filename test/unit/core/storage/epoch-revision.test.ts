// The first revision of a new epoch exceeds every revision of earlier epochs (G11).
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { epochRevision } from '../../../../src/core/storage/offline/epoch-revision.ts';
import { forAll } from '../../../support/properties.ts';

const now = Date.UTC(2026, 10, 23);
const day = 86_400_000;

describe('the revisions of a new epoch', () => {
  test('exceed those of every earlier epoch, whichever backup each started from', async () => {
    const step = fc.record({
      /**
       * The epoch's lifetime in days, its revisions per second, and the backup that the next epoch
       * starts from.
       */
      days: fc.double({ min: 0.0001, max: 2000, noNaN: true }),
      perSecond: fc.nat(1_000_000),
      backup: fc.nat(20),
    });
    await forAll([fc.array(step, { maxLength: 12 })], { numRuns: 100 }, (steps) => {
      let clock = now;
      const backups = [5];
      let highest = 5;
      for (const { days, perSecond, backup } of steps) {
        const from = backups[backup % backups.length] ?? 0;
        const first = epochRevision({ from, above: 0 }, clock);
        expect(first).toBeGreaterThan(highest);
        clock += days * day;
        highest = first + Math.floor(days * 86_400 * perSecond);
        backups.push(first, highest);
      }
    });
  });

  test('exceed known revisions even if the clock is stopped or behind', () => {
    expect(epochRevision({ from: 1000, above: 0 }, 0)).toBe(1000 + 2 ** 40);
    expect(epochRevision({ from: 1000, above: 2 ** 52 }, now)).toBe(2 ** 52 + 2 ** 40);
  });

  test('are rejected with the reason if they would leave no headroom', () => {
    expect(() => epochRevision({ from: 1, above: 0 }, Date.UTC(2230, 0))).toThrow(
      /the system clock/,
    );
    const used = Number.MAX_SAFE_INTEGER - 2 ** 50;
    expect(() => epochRevision({ from: used, above: 0 }, now)).toThrow(/too high/);
  });
});
