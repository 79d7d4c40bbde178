// Parsing of durations with a unit.
import { expect, test } from 'vitest';
import { parseDuration } from '../../../../src/shared/model/values/duration.ts';

test.for([
  ['90d', 7_776_000_000],
  ['12H', 43_200_000],
  ['1h 30m', 5_400_000],
  ['5 Minutes', 300_000],
  ['250MS', 250],
  // M often means months, so neither 30 days nor a minute is a safe guess.
  ['1M', undefined],
  ['1 M', undefined],
  ['1y6M', undefined],
  ['90', undefined],
] as const)('%s is %s ms', ([text, ms]) => {
  expect(parseDuration(text)).toBe(ms);
});
