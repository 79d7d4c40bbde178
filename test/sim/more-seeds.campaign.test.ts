// Further seeds for the suite of seeds.test.ts.
import { describeSeeds } from './seed-suite.ts';

describeSeeds(15, 6);
describeSeeds(101, 20);
