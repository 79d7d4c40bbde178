// The first seeds of random-incidents.ts.
import { test } from 'vitest';
import { simulateSeeds } from './random-incidents.ts';

test('G27: protected services use the instances that the rules give', () =>
  simulateSeeds(1, 12, 'heartbeats'));

test('G27: so do those whose instances fail checks', () => simulateSeeds(1, 12, 'checks'));

test('G27: so do they at level 22, where a refused check counts', () =>
  simulateSeeds(1, 12, 'refused checks'));
