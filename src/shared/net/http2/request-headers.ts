// Validates the header and trailer sections of a request (RFC 9113, 8.1 to 8.3).
import type { HeaderField } from './header-field.ts';

/** Pseudo-headers come first, each at most once. The first three are required. */
const PSEUDO_HEADERS = new Map(
  [':method', ':scheme', ':path', ':authority'].map((name, at) => [name, 1 << at]),
);
const REQUIRED_MASK = 0b111;
/** Connection-specific fields, which belong to HTTP/1. */
const CONNECTION_FIELDS = new Set([
  'connection',
  'keep-alive',
  'proxy-connection',
  'transfer-encoding',
  'upgrade',
]);
const COLON = 58;
/** Matches capitals, the colon, and any character that is not visible ASCII. */
const INVALID_IN_NAME = /[^!-9;-@[-~]/;
// oxlint-disable-next-line no-control-regex -- these are the characters that 8.2.1 forbids
const INVALID_IN_VALUE = /[\0\n\r]/;

export function isValidRequest(fields: readonly HeaderField[]): boolean {
  let seen = 0;
  let hasRegularField = false;
  for (const field of fields) {
    if (field.name.charCodeAt(0) === COLON) {
      const bit = PSEUDO_HEADERS.get(field.name) ?? 0;
      if (bit === 0 || hasRegularField || (seen & bit) !== 0) return false;
      if (!isValidValue(field.value) || (field.value === '' && (bit & REQUIRED_MASK) !== 0))
        return false;
      seen |= bit;
    } else {
      hasRegularField = true;
      if (!isValidField(field)) return false;
    }
  }
  return (seen & REQUIRED_MASK) === REQUIRED_MASK;
}

export const areValidTrailers = (fields: readonly HeaderField[]): boolean =>
  fields.every(isValidField);

/** The declared length of the body: undefined if there is none, NaN if it is invalid. */
export function contentLength(fields: readonly HeaderField[]): number | undefined {
  let length: number | undefined;
  for (const { name, value } of fields) {
    if (name !== 'content-length') continue;
    const declared = /^\d{1,15}$/.test(value) ? Number(value) : Number.NaN;
    if (length !== undefined && length !== declared) return Number.NaN;
    length = declared;
  }
  return length;
}

function isValidField({ name, value }: HeaderField): boolean {
  if (name === 'te') return value === 'trailers';
  if (name === '' || INVALID_IN_NAME.test(name) || CONNECTION_FIELDS.has(name)) return false;
  return isValidValue(value);
}

const isValidValue = (value: string): boolean =>
  !INVALID_IN_VALUE.test(value) &&
  !isBlank(value.charCodeAt(0)) &&
  !isBlank(value.charCodeAt(value.length - 1));

const isBlank = (code: number): boolean => code === 32 || code === 9;
