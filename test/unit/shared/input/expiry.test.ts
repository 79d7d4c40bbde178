// Parsing of token lifetimes and expiry dates.
import { expect, test } from 'vitest';
import { parseExpiry } from '../../../../src/shared/input/expiry.ts';

const NOW_MS = Date.UTC(2026, 11, 23, 19, 20, 1);
const expiryOf = (text: string): string => {
  const expiry = parseExpiry(text, NOW_MS);
  return typeof expiry === 'string' ? expiry : new Date(NOW_MS + expiry.expiresInMs).toISOString();
};

test.for([
  ['90d', '2027-03-23T19:20:01.000Z'],
  ['"30 days"', '2027-01-22T19:20:01.000Z'],
  ['2027-06-30', '2027-06-30T00:00:00.000Z'],
  ['2027-06-30 18:00 +02:00', '2027-06-30T16:00:00.000Z'],
  ['30 Jun 2027', '2027-06-30T00:00:00.000Z'],
  ['30.06.2027', '2027-06-30T00:00:00.000Z'],
  ['tomorrow', '2026-12-24T00:00:00.000Z'],
  ['today 23:00', '2026-12-23T23:00:00.000Z'],
  ['23:00', '2026-12-23T23:00:00.000Z'],
  ['18:00', '2026-12-24T18:00:00.000Z'],
  ['1800000000', '2027-01-15T08:00:00.000Z'],
  ['2026-12-23', 'is in the past: 2026-12-23 00:00 UTC'],
  ['-1d', 'is in the past: 2026-12-22 19:20 UTC'],
  ['05.06.2027', 'is an ambiguous date: put the year first, as in 2026-12-23'],
  ['2027-06-30 18:00 CET', 'has the ambiguous time zone CET: use an offset such as +01:00'],
  ['90', 'is not a duration or date: use 90d, 12h or a date such as 2027-06-30'],
  ['0d', 'is not a duration or date: use 90d, 12h or a date such as 2027-06-30'],
  ['1M', 'is not a duration or date: use 90d, 12h or a date such as 2027-06-30'],
])('%s', ([text = '', expected]) => {
  expect(expiryOf(text)).toBe(expected);
});
