// Formats durations and UTC timestamps for messages.

const UNITS = [
  [86_400_000, 'day'],
  [3_600_000, 'h'],
  [60_000, 'min'],
  [1000, 's'],
] as const;

/** Formats a duration with a single unit, as in "12 min" or "3 days". */
export function durationText(ms: number): string {
  const [unitMs, unit] = UNITS.find(([min]) => ms >= 2 * min) ?? [1000, 's'];
  const count = Math.max(0, Math.round(ms / unitMs));
  return `${count} ${unit === 'day' ? 'days' : unit}`;
}

/** Formats "12 min ago (19:20:01 UTC)", adding the date unless it is today. */
export function timeAgo(atMs: number, nowMs: number): string {
  const [date = '', time = ''] = new Date(atMs).toISOString().split('T');
  const isToday = new Date(nowMs).toISOString().startsWith(date);
  const clock = `${time.slice(0, 8)} UTC`;
  return `${durationText(nowMs - atMs)} ago (${isToday ? clock : `${date} ${clock}`})`;
}
