// Token expiry warnings: early enough to act, but not for tokens that are rotated regularly.
import { expect, test } from 'vitest';
import {
  expiresSoon,
  expiryText,
  warnAtMs,
} from '../../../../src/shared/model/access/grant-expiry.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

test.for([
  ['a year', 365 * DAY_MS, 14 * DAY_MS],
  ['90 days', 90 * DAY_MS, 14 * DAY_MS],
  ['30 days', 30 * DAY_MS, 6 * DAY_MS],
  ['a day', DAY_MS, 4.8 * HOUR_MS],
] as const)('a lifetime of %s has a warning period at its end', ([, lifeMs, noticeMs]) => {
  const grant = { createdAtMs: 1000, expiresAtMs: 1000 + lifeMs };
  const from = grant.expiresAtMs - noticeMs;
  expect(warnAtMs(grant)).toBe(from);
  expect(
    [from - 1, from, grant.expiresAtMs - 1, grant.expiresAtMs].map((at) => expiresSoon(grant, at)),
  ).toEqual([false, true, true, false]);
});

test('a grant without an expiry never expires soon', () => {
  expect(expiresSoon({ createdAtMs: 0, expiresAtMs: 0 }, Number.MAX_SAFE_INTEGER)).toBe(false);
});

test('the expiry is formatted in days and as a UTC time', () => {
  const expiresAtMs = Date.UTC(2030, 0, 7, 10, 5);
  expect(expiryText({ createdAtMs: 0, expiresAtMs }, expiresAtMs - 6 * DAY_MS)).toBe(
    'expires in 6 days (2030-01-07 10:05 UTC)',
  );
});
