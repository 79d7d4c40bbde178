// Model-based test with compaction, whole-log replacement, truncation, restarts and crashes at any
// disk operation.
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { seededRandom } from '../../../../../src/shared/lib/random.ts';
import { anyCompactingPlan, LogModel, type BatchPlan } from '../../../../support/log-batches.ts';
import { MemoryDisk } from '../../../../support/memory-disk.ts';
import { forAll } from '../../../../support/properties.ts';
import { expectEntries, expectLog, openOn } from '../../../../support/wal-fixtures.ts';
import { runProcess, recoveredModel } from './crashing-process.ts';

const groups = (max: number): fc.Arbitrary<readonly (readonly BatchPlan[])[]> =>
  fc.array(fc.array(anyCompactingPlan, { minLength: 1, maxLength: 4 }), {
    minLength: 1,
    maxLength: max,
  });

describe('any history with compaction', () => {
  test('the log equals the acknowledged batches, on reads and after any restart (G1)', async () => {
    const options = { segmentBytes: 4096, maxFrameBytes: 1_500 };
    const counts = { freed: 0, reused: 0, restarts: 0, compactions: 0, multiple: 0 };
    const step = fc.record({
      plans: fc.array(anyCompactingPlan, { minLength: 1, maxLength: 4 }),
      next: fc.constantFrom('nothing', 'read', 'restart', 'power cut'),
    });
    await forAll(
      [fc.array(step, { minLength: 1, maxLength: 30 })],
      { numRuns: 300 },
      async (history) => {
        const disk = new MemoryDisk();
        const model = new LogModel();
        let wal = await openOn(disk, options);
        for (const { plans, next } of history) {
          const batches = plans.map((plan) => model.next(plan));
          const compactions = batches.filter(({ compacted }) => compacted !== undefined).length;
          counts.compactions += compactions;
          if (compactions > 1) counts.multiple++;
          await Promise.all(batches.map((batch) => wal.append(batch)));
          if (next === 'read') await expectEntries(wal, model);
          if (next !== 'restart' && next !== 'power cut') continue;
          counts.freed += wal.stats().freed;
          counts.reused += wal.stats().reused;
          await wal.close();
          if (next === 'power cut') disk.cutPower();
          wal = await openOn(disk, options);
          await expectLog(wal, model);
          counts.restarts++;
        }
        await wal.close();
        await expectLog(await openOn(disk, options), model);
      },
    );
    expect(counts.compactions).toBeGreaterThan(500);
    expect(counts.multiple).toBeGreaterThan(100);
    expect(counts.freed).toBeGreaterThan(300);
    expect(counts.reused).toBeGreaterThan(10);
    expect(counts.restarts).toBeGreaterThan(500);
  });

  test('a crash at any operation keeps all acknowledged batches, and possibly pending ones (G1)', async () => {
    // No batch spans frames, so each is atomic.
    const options = { segmentBytes: 16_384 };
    const counts = { runs: 0, crashed: 0, more: 0 };
    const anyRun = fc.record({
      groups: groups(12),
      after: fc.noBias(fc.nat(100)),
      power: fc.boolean(),
      keepChance: fc.constantFrom(0, 0.1, 0.5, 0.9, 1),
    });
    await forAll(
      [fc.array(anyRun, { minLength: 1, maxLength: 6 }), fc.nat()],
      { numRuns: 200 },
      async (runs, seed) => {
        const random = seededRandom(seed);
        const disk = new MemoryDisk();
        let model = new LogModel();
        for (const { groups: plans, ...crashPlan } of runs) {
          const run = await runProcess(disk, model, plans, { ...options, random, crashPlan });
          model = await recoveredModel(disk, run, options);
          counts.runs++;
          if (run.crashed) counts.crashed++;
          if (run.crashed && model !== run.candidates[0]) counts.more++;
        }
      },
    );
    expect(counts.crashed).toBeGreaterThan(counts.runs / 6);
    expect(counts.more).toBeGreaterThan(3);
  });
});
