// Runs one seed of the traffic suite and sends the verdict to its parent. A process can have only
// one testbed.
import { print } from '../../../../../support/print.ts';
import { runSeed, type SeedOptions } from '../rounds.ts';

const options = JSON.parse(process.argv[2] ?? '') as SeedOptions;
process.once('disconnect', () => process.exit(1));
const verdict = await runSeed(options, (line) => print(`seed ${options.seed}: ${line}`));
process.send?.(verdict, () => process.exit(0));
