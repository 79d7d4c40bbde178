// The second half of the default seeds, in a separate file so that both halves run in parallel.
import { describeSeeds } from './seed-suite.ts';

describeSeeds(101, 20);
