// Parses timestamps: 10m and 2h (ago), 2026-12-23, 2026-12-23 19:20, 19:20, today, yesterday 19:20,
// and common log and command output formats. Times without a zone are UTC, as in Rollcall's output.
import { unquote } from '../text/unquote.ts';
import { InputError } from '../model/values/input-error.ts';
import { MAX_TIME_CHARACTERS, parseDuration } from '../model/values/duration.ts';
import { type FieldReader, quoted, reader, readText } from '../model/values/fields.ts';

/** A Unix time (`at`), an offset before now (`ago`), or a time of day. All are in milliseconds. */
export type Timestamp =
  | { readonly kind: 'at'; readonly ms: number }
  | { readonly kind: 'ago'; readonly ms: number }
  /** A time of day in milliseconds since midnight, meaning its most recent occurrence. */
  | { readonly kind: 'timeOfDay'; readonly ms: number }
  /** A time of day on the day `agoMs` before today; `agoMs` is negative for tomorrow. */
  | { readonly kind: 'day'; readonly agoMs: number; readonly ms: number };

const DAY_MS = 86_400_000;
const DATE =
  /^(\d{4})[-/.](\d{2})[-/.](\d{2})(?:(?:T|,? )(\d{1,2}:\d{2}(?::\d{2}(?:[.,]\d+)?)?))? ?(Z|UTC|GMT|[+-]\d{2}(?::?\d{2})?)?$/i;
const TIME_OF_DAY = /^(\d{1,2}):(\d{2})(?::(\d{2}))?(?: ?(?:Z|UTC|GMT))?$/i;
const NAMED_DAY = /^(today|yesterday|tomorrow)(?:,? (?:at )?(.+))?$/i;
const DAYS_AGO: Readonly<Record<string, number>> = { yesterday: DAY_MS, tomorrow: -DAY_MS };

/** Returns undefined if the text is not a timestamp. */
export function parseTimestamp(raw: string): Timestamp | undefined {
  // Durations always refer to the past: -1h means 1h ago.
  const text = normalize(raw)
    .replace(/ ago$/i, '')
    .replace(/^- ?(?=\d)/, '');
  if (text.length > MAX_TIME_CHARACTERS) return undefined;
  if (/^\d{13}$/.test(text)) return { kind: 'at', ms: Number(text) };
  if (/^\d{10}$/.test(text)) return { kind: 'at', ms: Number(text) * 1000 };
  const [, day, time = '0:00'] = NAMED_DAY.exec(text) ?? [];
  const ms = parseTimeOfDay(day === undefined ? text : time);
  if (day !== undefined) {
    const agoMs = DAYS_AGO[day.toLowerCase()] ?? 0;
    return ms === undefined ? undefined : { kind: 'day', agoMs, ms };
  }
  if (ms !== undefined) return { kind: 'timeOfDay', ms };
  const ago = parseDuration(text);
  return ago === undefined ? parseDate(numericMonth(yearFirst(text))) : { kind: 'ago', ms: ago };
}

/** Strips quotes and normalizes Unicode spaces and dashes to ASCII. */
const normalize = (raw: string): string =>
  unquote(raw)
    .replaceAll(/\s+/g, ' ')
    .replaceAll(/[\u2010-\u2015\u2212]/g, '-');

function parseTimeOfDay(text: string): number | undefined {
  const [, hours, minutes, seconds = '0'] = TIME_OF_DAY.exec(text) ?? [];
  if (hours === undefined) return undefined;
  const ms = ((Number(hours) * 60 + Number(minutes)) * 60 + Number(seconds)) * 1000;
  return ms < DAY_MS && Number(minutes) < 60 && Number(seconds) < 60 ? ms : undefined;
}

const MONTHS = 'jan feb mar apr may jun jul aug sep oct nov dec'.split(' ');

/**
 * Converts dates with month names: `24/Dec/2026:13:01:36 +0000` (access logs), `Thu, 24 Dec 2026
 * 13:01:36 GMT` (HTTP), `Thu Dec 24 13:01:36 UTC 2026` (`date`), and git's format, which ends with
 * the zone.
 */
function numericMonth(text: string): string {
  const ordered = text
    .replace(
      /^(?:[a-z]{3} )?([a-z]{3}) (\d{1,2}) ([\d:]+)( [a-z]+)? (\d{4})( [+-]\d{4})?$/i,
      '$2 $1 $5 $3$4$6',
    )
    .replace(/^[a-z]{3}, /i, '');
  const [match, day = '', name = '', year] =
    /^(\d{1,2})[ /-]([a-z]{3})[ /-](\d{4})(?:[ :]|$)/i.exec(ordered) ?? [];
  const month = MONTHS.indexOf(name.toLowerCase()) + 1;
  if (match === undefined || month === 0) return text;
  const date = `${year}-${String(month).padStart(2, '0')}-${day.padStart(2, '0')}`;
  return `${date} ${ordered.slice(match.length)}`.trim();
}

const YEAR_LAST = /^(\d{1,2})([./-])(\d{1,2})\2(\d{4})\b/;

/** Reorders unambiguous dates such as 31.12.2026 and 12/31/2026. Other text is unchanged. */
function yearFirst(text: string): string {
  const [match = '', one = '', , other = '', year = ''] = YEAR_LAST.exec(text) ?? [];
  const [day, month] = Number(one) > 12 ? [one, other] : [other, one];
  if (match === '' || (Number(day) <= 12 && Number(day) !== Number(month))) return text;
  return `${year}-${month.padStart(2, '0')}-${day.padStart(2, '0')}${text.slice(match.length)}`;
}

function parseDate(text: string): Timestamp | undefined {
  const [, year, month, day, time = '00:00', zone = 'Z'] = DATE.exec(text) ?? [];
  if (year === undefined) return undefined;
  const date = `${year}-${month}-${day}`;
  const offset = /^(?:Z|UTC|GMT)$/i.test(zone)
    ? 'Z'
    : zone.replace(/^(...):?(..)?$/, (_, hours: string, minutes = '00') => `${hours}:${minutes}`);
  const ms = Date.parse(`${date}T${time.replace(',', '.').replace(/^\d:/, '0$&')}${offset}`);
  if (Number.isNaN(ms)) return undefined;
  // Date rolls the 31st of a shorter month over into the next month.
  const exists = new Date(`${date}T00:00Z`).toISOString().startsWith(date);
  return exists ? { kind: 'at', ms } : undefined;
}

/** Unix time in milliseconds. */
export function unixTimeOf(time: Timestamp, nowMs: number): number {
  if (time.kind === 'at') return time.ms;
  if (time.kind === 'ago') return Math.max(0, nowMs - time.ms);
  const midnight = nowMs - (nowMs % DAY_MS);
  if (time.kind === 'day') return midnight - time.agoMs + time.ms;
  const today = midnight + time.ms;
  return today <= nowMs ? today : today - DAY_MS;
}

const HINT = 'use 10m, 2h, 2026-12-23 or 2026-12-23T19:20Z';

/** Explains why the text is not a valid timestamp, and suggests a fix. */
export function timestampProblem(raw: string): string {
  const text = normalize(raw);
  if (text === '') return `is empty: ${HINT}`;
  if (/^-?\d{1,9}$/.test(text)) return `has no unit: use ${text.replace('-', '')}m for minutes`;
  return dateProblem(text) ?? `is not a valid time: ${HINT}`;
}

/** Explains why a date is ambiguous. Returns undefined if the text is not an ambiguous date. */
export function dateProblem(raw: string): string | undefined {
  const text = normalize(raw);
  if (YEAR_LAST.test(yearFirst(text))) {
    return 'is an ambiguous date: put the year first, as in 2026-12-23';
  }
  const zone = /^\d{4}-\d{2}-\d{2}[T ][\d:.]+ ?([a-z]{3,5})$/i.exec(text)?.[1];
  return zone && `has the ambiguous time zone ${zone}: use an offset such as +01:00`;
}

/**
 * Restores the plus sign of a zone offset, which URL decoding turns into a space. The offset
 * follows the time, or the year in git's format.
 */
const restorePlus = (text: string): string =>
  text.replace(/(:\d{2}(?:\.\d+)?(?: \d{4})?) {1,2}(?=\d{2}:?\d{2}$)/, '$1 +');

export const readTimestamp: FieldReader<Timestamp> = reader({ type: 'string' }, (path, value) => {
  const text = readText(path, value);
  const time = parseTimestamp(text) ?? parseTimestamp(restorePlus(text));
  if (time !== undefined) return time;
  throw new InputError(path, `${quoted(text)} ${timestampProblem(text)}`);
});
