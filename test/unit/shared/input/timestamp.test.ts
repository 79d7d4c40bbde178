// Parsing of typed and pasted timestamps.
import { expect, test } from 'vitest';
import {
  timestampProblem,
  parseTimestamp,
  unixTimeOf,
} from '../../../../src/shared/input/timestamp.ts';

const NOW_MS = Date.UTC(2026, 11, 23, 19, 20, 1);
const iso = (text: string): string | undefined => {
  const time = parseTimestamp(text);
  return time && new Date(unixTimeOf(time, NOW_MS)).toISOString();
};

test.for([
  ['10m', '2026-12-23T19:10:01.000Z'],
  ['2h', '2026-12-23T17:20:01.000Z'],
  ['1h30m', '2026-12-23T17:50:01.000Z'],
  ['90 minutes ago', '2026-12-23T17:50:01.000Z'],
  ['3d', '2026-12-20T19:20:01.000Z'],
  ['2 days', '2026-12-21T19:20:01.000Z'],
  ['today', '2026-12-23T00:00:00.000Z'],
  ['yesterday', '2026-12-22T00:00:00.000Z'],
  ['2026-12-01', '2026-12-01T00:00:00.000Z'],
  ['2026-12-01 14:05', '2026-12-01T14:05:00.000Z'],
  ['2026-12-01T14:05:06Z', '2026-12-01T14:05:06.000Z'],
  ['2026-12-01 14:05:06 UTC', '2026-12-01T14:05:06.000Z'],
  ['2026-12-01T14:05:06.789+01:00', '2026-12-01T13:05:06.789Z'],
  ['2026-12-01T14:05+0100', '2026-12-01T13:05:00.000Z'],
  ['2026-12-01T14:05+01', '2026-12-01T13:05:00.000Z'],
  ['19:00', '2026-12-23T19:00:00.000Z'],
  ['19:30', '2026-12-22T19:30:00.000Z'],
  ['9:05:07', '2026-12-23T09:05:07.000Z'],
  ['1766517601000', '2025-12-23T19:20:01.000Z'],
  ['1766517601', '2025-12-23T19:20:01.000Z'],
  ['-1h', '2026-12-23T18:20:01.000Z'],
  ['"2026-12-01 14:05"', '2026-12-01T14:05:00.000Z'],
  ['2026\u201112\u201101\u00a014:05', '2026-12-01T14:05:00.000Z'],
  ['2026/12/01 9:05', '2026-12-01T09:05:00.000Z'],
  ['2026-12-01, 14:05 GMT', '2026-12-01T14:05:00.000Z'],
  ['yesterday 18:00', '2026-12-22T18:00:00.000Z'],
  ['yesterday at 20:00', '2026-12-22T20:00:00.000Z'],
  ['today 23:00', '2026-12-23T23:00:00.000Z'],
  ['01/Dec/2026:14:05:06 +0100', '2026-12-01T13:05:06.000Z'],
  ['Tue, 01 Dec 2026 14:05:06 GMT', '2026-12-01T14:05:06.000Z'],
  ['Tue Dec  1 14:05:06 UTC 2026', '2026-12-01T14:05:06.000Z'],
  ['Tue Dec 1 14:05:06 2026 +0100', '2026-12-01T13:05:06.000Z'],
  ['1 Dec 2026', '2026-12-01T00:00:00.000Z'],
  ['23.12.2026', '2026-12-23T00:00:00.000Z'],
  ['12/23/2026 10:00', '2026-12-23T10:00:00.000Z'],
  ['5.5.2026, 9:05', '2026-05-05T09:05:00.000Z'],
  ['tomorrow', '2026-12-24T00:00:00.000Z'],
])('%s', ([text, expected]) => {
  expect(iso(text ?? '')).toBe(expected);
});

test.for([
  ['', 'is empty: use 10m'],
  ['10', 'has no unit: use 10m'],
  ['soon', 'is not a valid time: use 10m'],
  ['25:00', 'is not a valid time'],
  ['12:60', 'is not a valid time'],
  ['yesterday 25:00', 'is not a valid time'],
  ['2026-02-30', 'is not a valid time'],
  ['2026-13-01', 'is not a valid time'],
  ['1 Foo 2026', 'is not a valid time'],
  ['5.12.2026', 'is an ambiguous date: put the year first'],
  ['12/05/2026 10:00', 'is an ambiguous date: put the year first'],
  ['31.02.2026', 'is not a valid time'],
  ['2026-12-01 14:05 CET', 'has the ambiguous time zone CET: use an offset such as +01:00'],
])('"%s" %s', ([text = '', problem]) => {
  expect(parseTimestamp(text)).toBeUndefined();
  expect(timestampProblem(text)).toContain(problem);
});
