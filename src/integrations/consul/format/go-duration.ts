// Parses durations as Go encodes them: text such as 1m30s, or a number of nanoseconds.

const UNIT_MS: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  µs: 1e-3,
  μs: 1e-3,
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
};
const PART = /(\d+(?:\.\d*)?|\.\d+)(ns|[uµμ]s|ms|s|m|h)/g;
const MAX_LENGTH = 64;
const NS_PER_MS = 1e6;

/**
 * Returns milliseconds, rounded up, or undefined if the text is invalid or negative. A number below
 * one millisecond is invalid too, because it is a value in another unit, such as `10` for `10s`.
 */
export function parseGoDuration(text: string): number | undefined {
  if (text.length > MAX_LENGTH) return undefined;
  if (/^\d+(?:\.\d+)?(?:e\+?\d{1,2})?$/i.test(text)) {
    const ns = Number(text);
    return ns > 0 && ns < NS_PER_MS ? undefined : Math.ceil(ns / NS_PER_MS);
  }
  let ms = 0;
  const rest = text.replace(/^\+/, '').replaceAll(PART, (_part, count: string, unit: string) => {
    ms += Number(count) * (UNIT_MS[unit] ?? 0);
    return ' ';
  });
  return /^ +$/.test(rest) && !text.includes(' ')
    ? Math.ceil(Number(ms.toPrecision(15)))
    : undefined;
}
