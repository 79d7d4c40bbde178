// Formatting of the console's chart values.
import { expect, test } from 'vitest';
import { formatLatency, formatMinute } from '../../../../src/programs/console/model/format.ts';

test('a latency has a unit instead of a thousands suffix', () => {
  expect([12.54, 999.6, 1840].map(formatLatency)).toEqual(['12.5 ms', '1 s', '1.84 s']);
});

test('a time axis is labelled with the local hour and minute', () => {
  expect(formatMinute(new Date(2026, 0, 2, 9, 5, 59).getTime())).toBe('09:05');
});
