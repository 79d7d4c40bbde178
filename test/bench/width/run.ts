// The benchmark of width: npm run suite -- width. It measures every command and route among more
// and more instances, and exits with 1 if one costs more than its result explains.
import { Command, InvalidArgumentError, Option } from 'commander';
import { messageOf } from '../../../src/shared/lib/errors.ts';
import { batchSize } from '../targets/payload.ts';
import { startFixture } from './fixture.ts';
import { flagsOf } from './flags.ts';
import { measure } from './measure.ts';
import { Meter } from './meter.ts';
import { type Population, SHAPES } from './population.ts';
import { flagsOfRow, report, type Row } from './report.ts';
import type { Sample } from './sample.ts';
import { samples } from './samples/all.ts';

interface WidthOptions {
  readonly only?: RegExp;
  readonly sizes: readonly number[];
  readonly shape?: Population['shape'];
}

/** A signal ends the run after the current sample, so that the nodes stop and a report is printed. */
const interruption = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => interruption.abort());

async function measureAll(population: Population, rows: ReadonlyMap<Sample, Row>): Promise<void> {
  if (interruption.signal.aborted) return;
  const name = `${population.size} instances in ${population.shape} services`;
  process.stderr.write(`${name}: registering\n`);
  await using fixture = await startFixture(population);
  const meter = await Meter.calibrate(fixture.cluster);
  for (const [sample, { measurements, errors }] of rows) {
    if (interruption.signal.aborted) return;
    try {
      const own = await measure(fixture, meter, sample, measurements.at(-1));
      const notes = [`${own.nodeMs.toFixed(0)} ms`, ...flagsOf(own, measurements.at(-1))];
      measurements.push(own);
      process.stderr.write(`${name}: ${sample.label}: ${notes.join('; ')}\n`);
    } catch (error) {
      errors.push(`at ${population.size}: failed: ${messageOf(error)}`);
      process.stderr.write(`${name}: ${sample.label}: ${messageOf(error)}\n`);
    }
  }
}

async function main({ only, sizes, shape: onlyShape }: WidthOptions): Promise<void> {
  const chosen = samples.filter(({ label }) => only?.test(label) ?? true);
  if (chosen.length === 0) throw new Error(`--only: no sample matches ${only}`);
  const all: Row[] = [];
  for (const shape of onlyShape === undefined ? SHAPES : [onlyShape]) {
    const rows = new Map<Sample, Row>(
      chosen.map((sample) => [
        sample,
        { label: sample.label, shape, measurements: [], errors: [] },
      ]),
    );
    for (const size of sizes) await measureAll({ shape, size }, rows);
    all.push(...rows.values());
  }
  process.stdout.write(report(all, sizes));
  if (interruption.signal.aborted || all.some((row) => flagsOfRow(row).length > 0))
    process.exitCode = 1;
}

function parseSizes(list: string): readonly number[] {
  const sizes = list.split(',').map(Number);
  if (!sizes.every((size) => size > 0 && size % batchSize === 0))
    throw new InvalidArgumentError(`Each must be a multiple of ${batchSize}.`);
  return sizes.toSorted((one, other) => one - other);
}

await new Command('npm run suite -- width')
  .description('Measures every command and route among more and more instances.')
  .option('--only <pattern>', 'only the operations that match', (text) => new RegExp(text))
  .option('--sizes <list>', 'numbers of instances', parseSizes, [1000, 10_000, 100_000])
  .addOption(new Option('--shape <name>', 'only small services, or one large').choices(SHAPES))
  .action(main)
  .parseAsync();
