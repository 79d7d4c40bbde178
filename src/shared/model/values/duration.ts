// Parses durations with a unit: 10s, 500ms, 1m30s, 5 minutes, 90d.
import { InputError } from './input-error.ts';
import { quoted, type RawValue, reader, readText } from './fields.ts';
import { parseWholeNumber } from './whole-number.ts';

const UNITS: readonly (readonly [RegExp, number])[] = [
  [/^(?:ms|msecs?|milliseconds?)$/, 1],
  [/^(?:s|secs?|seconds?)$/, 1000],
  [/^(?:m|mins?|minutes?)$/, 60_000],
  [/^(?:h|hrs?|hours?)$/, 3_600_000],
  [/^(?:d|days?)$/, 86_400_000],
  [/^(?:w|weeks?)$/, 604_800_000],
  [/^(?:y|years?)$/, 31_536_000_000],
];

/**
 * Maximum length of a duration or date, ignoring repeated spaces. Longer text is rejected before
 * the parsing regular expressions run on it.
 */
export const MAX_TIME_CHARACTERS = 128;

/**
 * Returns milliseconds, or undefined if the text is not a duration with a unit or not a whole
 * number of milliseconds.
 */
export function parseDuration(text: string): number | undefined {
  const compact = text.replaceAll(' ', '');
  if (compact.length > MAX_TIME_CHARACTERS) return undefined;
  // Reject M, which often means months: a token with the lifetime 1M would expire after one minute.
  if (/\dM(?![A-Za-z])/.test(compact)) return undefined;
  const plain = compact.toLowerCase();
  const parts = [...plain.matchAll(/(\d+(?:\.\d+)?)([a-z]+)/gy)];
  if (parts.length === 0 || parts.map(([part]) => part).join('') !== plain) return undefined;
  const sum = parts.reduce((total, [, number, unit = '']) => {
    const [, unitMs = Number.NaN] = UNITS.find(([names]) => names.test(unit)) ?? [];
    return total + Number(number) * unitMs;
  }, 0);
  // Remove floating-point error: 0.07 s is slightly more than 70 ms.
  const ms = Math.round(sum * 1000) / 1000;
  return Number.isSafeInteger(ms) ? ms : undefined;
}

/** Requires a unit in the value of a duration whose key has no `_ms` suffix. */
export function checkUnit(path: string, value: RawValue): void {
  const number = typeof value === 'string' ? parseWholeNumber(value) : undefined;
  if (number === undefined) return;
  throw new InputError(path, `${number} has no unit: use ${number}s or ${number}ms`);
}

/** The uint32 maximum; the registry's limits are lower. */
const MAX_MS = 2 ** 32 - 1;

/** Reads a milliseconds field. Accepts both `ttl_ms: 30s` and `ttl_ms: 30000`. */
export const readMilliseconds = reader(
  { type: 'integer', minimum: 0, maximum: MAX_MS },
  (path, value) => {
    const text = readText(path, value);
    const ms = parseWholeNumber(text) ?? parseDuration(text);
    if (ms !== undefined && ms >= 0 && ms <= MAX_MS) return ms;
    const problem = `invalid duration ${quoted(text)}: use 10s, or 10000 for milliseconds`;
    throw new InputError(path, problem);
  },
);
