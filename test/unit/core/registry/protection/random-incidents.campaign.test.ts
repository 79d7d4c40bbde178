// Further seeds of random-incidents.ts.
import { test } from 'vitest';
import { simulateSeeds } from './random-incidents.ts';

test.for([13, 33, 53, 73, 93])('G27 holds for 20 seeds from %i', (first) =>
  simulateSeeds(first, 20, 'heartbeats'),
);

test.for([13, 53, 93])('G27 holds with checks for 40 seeds from %i', (first) =>
  simulateSeeds(first, 40, 'checks'),
);

test('G27 holds at level 22 for 40 seeds', () => simulateSeeds(13, 40, 'refused checks'));
