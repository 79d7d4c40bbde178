// Parses integers in the notations that users, spreadsheets and programs produce.

const NUMBER = /^(?:0x[\da-f]+|0o[0-7]+|[+-]?\d+(?:\.\d*)?(?:e[+-]?\d+)?)$/i;

/**
 * 8080, " 8080 ", 8080.0, 8.08e3 and 0x1F90 are all equal. Returns undefined unless the text is a
 * safe integer.
 */
export function parseWholeNumber(text: string): number | undefined {
  const plain = text.trim();
  const value = NUMBER.test(plain) ? Number(plain) : Number.NaN;
  return Number.isSafeInteger(value) ? value : undefined;
}
