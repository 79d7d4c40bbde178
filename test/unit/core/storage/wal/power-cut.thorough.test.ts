// After a power failure at any disk operation, the log opens and contains all acknowledged batches,
// and possibly some that were in flight.
import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../../../src/shared/lib/ids.ts';
import { seededRandom } from '../../../../../src/shared/lib/random.ts';
import { LogModel, payload, type BatchPlan } from '../../../../support/log-batches.ts';
import { MemoryDisk } from '../../../../support/memory-disk.ts';
import { runProcess, recoveredModel, type CrashPlan } from './crashing-process.ts';

const options = { segmentBytes: 4096, owner: '0123456789abcdef0123456789abcdef' };
const filling = (mark: number, commit = 2): BatchPlan => ({
  payloads: [payload(700, mark), payload(900, mark + 1)],
  commit,
});

/** The log is compacted, has segments freed and recycled, is replaced, and is compacted again. */
const histories: readonly (readonly [string, readonly (readonly BatchPlan[])[]])[] = [
  [
    'a compaction that frees three segments, twice',
    [
      ...[1, 2, 3, 4, 5].map((mark) => [{ rise: mark % 2, membership: true, ...filling(mark) }]),
      [{ compact: 7 }],
      ...[6, 7].map((mark) => [filling(mark)]),
      [{ compact: 3, ...filling(8) }, { payloads: [payload(5)] }],
      [filling(9), { rise: 1, cut: 1, votedFor: nodeId('n2'), payloads: [payload(80)] }],
      [{ compact: 1000, payloads: [payload(1)] }],
    ],
  ],
  [
    'a log that is replaced twice',
    [
      ...[1, 2, 3].map((mark) => [{ membership: true, ...filling(mark, 1) }]),
      [{ install: { beyond: 30, kept: false }, ...filling(4, 0) }],
      [filling(5, 0), { install: { beyond: 2, kept: false } }, { payloads: [payload(3)] }],
      [{ install: { beyond: 1, kept: true } }, filling(6)],
      [{ compact: 2 }],
    ],
  ],
];

const crashes: readonly Omit<CrashPlan, 'after'>[] = [
  { power: true, keepChance: 0 },
  { power: true, keepChance: 0.5 },
  { power: true, keepChance: 1 },
  { power: false, keepChance: 0.5 },
];

describe('G1', () => {
  test.for(histories)('%s: crash at each operation', async ([, groups]) => {
    const baseline = await runProcess(new MemoryDisk(), new LogModel(), groups, {
      ...options,
      random: seededRandom(1),
    });
    expect(baseline.wal?.stats().freed).toBeGreaterThan(2);
    expect(baseline.wal?.stats().reused).toBeGreaterThan(0);
    let crashed = 0;
    let ackedOnly = 0;
    for (let after = 0; after < baseline.operations; after++) {
      for (const [variant, crash] of crashes.entries()) {
        const random = seededRandom(after * 10 + variant);
        const disk = new MemoryDisk();
        const run = await runProcess(disk, new LogModel(), groups, {
          ...options,
          random,
          crashPlan: { ...crash, after },
        });
        if (run.crashed) crashed++;
        // The next process also crashes, while it opens the log or cleans up.
        const again = { ...crash, after: random.integer(0, 12) };
        await runProcess(disk, new LogModel(), [], { ...options, random, crashPlan: again });
        const model = await recoveredModel(disk, run, options);
        if (model === run.candidates[0]) ackedOnly++;
        // The log is still writable.
        const resumed = await runProcess(disk, model, groups, { ...options, random });
        await recoveredModel(disk, resumed, options);
        expect(disk.paths().filter((path) => path.endsWith('.wal')).length).toBeLessThan(6);
      }
    }
    expect(crashed).toBeGreaterThan(baseline.operations * 3);
    expect(ackedOnly).toBeGreaterThan(0);
    expect(ackedOnly).toBeLessThan(crashed);
  });
});
