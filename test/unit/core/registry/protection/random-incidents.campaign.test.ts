// Further seeds of random-incidents.ts.
import { test } from 'vitest';
import { simulateSeeds } from './random-incidents.ts';

test.for([9, 29, 49, 69, 89])('G27 holds for 20 seeds from %i', (first) =>
  simulateSeeds(first, 20),
);
