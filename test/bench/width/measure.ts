// Measures one sample, and repeats it to tell its cost from noise.
import type { Fixture } from './fixture.ts';
import { flagsOf, type Measurement } from './flags.ts';
import type { Meter } from './meter.ts';
import { instanceCounts } from './population.ts';
import { runSteps, type Sample } from './sample.ts';
import { changeOfHealth } from './samples/steps.ts';

const MAX_RUNS = 3;
const COLD_MS = 5;
const COLD_BYTES = 1 << 20;

async function runOnce(fixture: Fixture, meter: Meter, sample: Sample): Promise<Measurement> {
  const { population } = fixture;
  // A registry in use keeps changing, so a cached response must not count.
  await runSteps(fixture, [changeOfHealth, ...(sample.before ?? [])]);
  const [{ resultBytes, client }, measured] = await meter
    .measure(() => sample.run(fixture))
    .catch(async (error: unknown) => {
      // After a failure, some of these steps have nothing to undo.
      for (const step of sample.after ?? []) await runSteps(fixture, [step]).catch(() => undefined);
      throw error;
    });
  await runSteps(fixture, sample.after);
  const node = sample.isLocal ? { ...measured, cpuMs: 0, blockMs: 0 } : measured;
  return {
    size: population.size,
    ...(sample.covers === undefined
      ? { result: resultBytes, unit: 'bytes' }
      : { result: instanceCounts(population)[sample.covers], unit: 'instances' }),
    elapsedMs: node.elapsedMs,
    nodeMs: node.cpuMs,
    firstNodeMs: node.cpuMs,
    blockMs: node.blockMs,
    nodeMegabytes: node.peakMegabytes,
    clientMs: client?.cpuMs,
    clientMegabytes: client?.peakMegabytes,
  };
}

const lower = (one: number | undefined, other: number | undefined): number | undefined =>
  one === undefined || other === undefined ? undefined : Math.min(one, other);

/**
 * Noise only adds to a figure, so the lowest counts. A block is the exception: it must not happen
 * even once, as when an index is built on first use.
 */
const combined = (one: Measurement, other: Measurement): Measurement => ({
  ...one,
  nodeMs: Math.min(one.nodeMs, other.nodeMs),
  blockMs: Math.max(one.blockMs, other.blockMs),
  nodeMegabytes: Math.min(one.nodeMegabytes, other.nodeMegabytes),
  clientMs: lower(one.clientMs, other.clientMs),
  clientMegabytes: lower(one.clientMegabytes, other.clientMegabytes),
});

/** `smaller` is the sample's measurement in the next smaller population of the same shape. */
export async function measure(
  fixture: Fixture,
  meter: Meter,
  sample: Sample,
  smaller: Measurement | undefined,
): Promise<Measurement> {
  let best = await runOnce(fixture, meter, sample);
  for (let runs = 1; runs < MAX_RUNS; runs++) {
    // The first run compiles the node's code. For a small job, that would hide later growth.
    const isCold =
      runs === 1 && best.unit === 'bytes' && best.nodeMs > COLD_MS && best.result < COLD_BYTES;
    if (!isCold && flagsOf({ ...best, blockMs: 0 }, smaller).length === 0) break;
    best = combined(best, await runOnce(fixture, meter, sample));
  }
  return best;
}
