// Natural sort order, in which payment-2 precedes payment-10. Cached keys are used instead of
// Intl.Collator, which is too slow to sort 10,000 rows within a frame.

const MAX_CACHED_KEYS = 200_000;
const keys = new Map<string, string>();

/** Prefixes each number with its length, so that plain string comparison orders it by value. */
export function naturalKey(text: string): string {
  let key = keys.get(text);
  if (key === undefined) {
    key = text
      .toLowerCase()
      .replaceAll(/\d+/g, (digits) => `0${String.fromCodePoint(48 + digits.length)}${digits}`);
    if (keys.size >= MAX_CACHED_KEYS) keys.clear();
    keys.set(text, key);
  }
  return key;
}

export const compareKeys = (a: string | number, b: string | number): number =>
  a < b ? -1 : Number(a > b);

export const sortByText = <Row>(rows: Iterable<Row>, read: (row: Row) => string): readonly Row[] =>
  Array.from(rows, (row) => ({ row, key: naturalKey(read(row)) }))
    .toSorted((a, b) => compareKeys(a.key, b.key))
    .map(({ row }) => row);
