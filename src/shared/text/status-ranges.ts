// Lists of HTTP status codes and ranges, such as `200-299,401`.

type Range = readonly [first: number, last: number];

const DEFAULT_STATUSES = '200-299';

/**
 * Accepts codes, ranges and classes (`3xx`) from 200 to 599. Undefined if the list is malformed.
 */
function parseRanges(text: string): readonly Range[] | undefined {
  const ranges: Range[] = [];
  for (const part of text.split(',')) {
    const item = part.trim().replace(/^(\d)xx$/i, (_, digit: string) => `${digit}00-${digit}99`);
    const [, first, last = first] = /^([2-5]\d\d)(?:\s*-\s*([2-5]\d\d))?$/.exec(item) ?? [];
    if (first === undefined || Number(last) < Number(first)) return undefined;
    ranges.push([Number(first), Number(last)]);
  }
  return ranges;
}

/** The list without spaces and with classes expanded. Undefined if it is malformed. */
export const normalizeStatuses = (text: string): string | undefined =>
  parseRanges(text)
    ?.map(([first, last]) => (first === last ? `${first}` : `${first}-${last}`))
    .join(',');

/** Whether `status` is in the list. The empty list stands for 200 to 299. */
export const isExpectedStatus = (statuses: string, status: number): boolean =>
  (parseRanges(statuses || DEFAULT_STATUSES) ?? []).some(
    ([first, last]) => status >= first && status <= last,
  );
