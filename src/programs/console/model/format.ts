// Formats timestamps (in the browser's time zone), durations, sizes and counts.

const UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
  ['s', 1000],
] as const;

/** Formats a duration, such as 12 s, 5 min or 3 h. */
export function formatDuration(ms: number, round = Math.floor): string {
  const [unit, size] = UNITS.find(([, one]) => ms >= one) ?? ['s', 1000];
  return `${Math.max(0, round(ms / size))} ${unit}`;
}

/** Formats a configured duration without rounding, such as 1 h 30 min. */
export function formatExactDuration(ms: number): string {
  const parts: string[] = [];
  let rest = ms;
  for (const [unit, size] of [...UNITS, ['ms', 1] as const]) {
    if (rest >= size) parts.push(`${Math.floor(rest / size)} ${unit}`);
    rest %= size;
  }
  return parts.join(' ') || '0 s';
}

const pad2 = (value: number): string => String(value).padStart(2, '0');

const timeOfDay = (at: Date): string =>
  `${pad2(at.getHours())}:${pad2(at.getMinutes())}:${pad2(at.getSeconds())}`;
const dayOf = (at: Date): string =>
  `${at.getFullYear()}-${pad2(at.getMonth() + 1)}-${pad2(at.getDate())}`;

/** Formats the time of day, with the date unless it is today. */
export function formatTime(atMs: number, nowMs: number): string {
  const at = new Date(atMs);
  return dayOf(at) === dayOf(new Date(nowMs)) ? timeOfDay(at) : `${dayOf(at)} ${timeOfDay(at)}`;
}

/** Formats the hour and minute, such as 09:05. */
export const formatMinute = (atMs: number): string => timeOfDay(new Date(atMs)).slice(0, 5);

/** Formats a timestamp with milliseconds and the UTC offset. */
export function formatExactTime(atMs: number): string {
  const at = new Date(atMs);
  const minutes = -at.getTimezoneOffset();
  const utcOffset = `${minutes < 0 ? '-' : '+'}${pad2(Math.floor(Math.abs(minutes) / 60))}:${pad2(Math.abs(minutes) % 60)}`;
  return `${dayOf(at)} ${timeOfDay(at)}.${String(at.getMilliseconds()).padStart(3, '0')} ${utcOffset}`;
}

export const pluralize = (count: number, one: string, many = `${one}s`): string =>
  `${count.toLocaleString('en')} ${count === 1 ? one : many}`;

const compact = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 });

/** Formats a compact number, such as 1.24K. */
export const shortCount = (count: number): string => compact.format(count);

/** Formats a latency, such as 12.5 ms or 1.84 s. */
export const formatLatency = (ms: number): string =>
  ms < 999.5 ? `${shortCount(ms)} ms` : `${shortCount(ms / 1000)} s`;
