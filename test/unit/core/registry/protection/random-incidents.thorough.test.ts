// The first seeds of random-incidents.ts.
import { test } from 'vitest';
import { simulateSeeds } from './random-incidents.ts';

test('G27: protected services use the instances that the rules give', () => simulateSeeds(1, 12));

test('G27: so do those whose instances fail checks', () => simulateSeeds(1, 12, true));
