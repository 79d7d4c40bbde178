// Text that codecs tend to change.
import type { Random } from '../../src/shared/lib/random.ts';

/** Long enough for msgpackr to drop a byte order mark each time it decodes it. */
export const MARKED_TEXT = `\ufeff\ufeff\ufeff${'x'.repeat(70)}`;

const PARTS = [
  '\ufeff',
  '\ufeff',
  '\ufeff\ufeff',
  '\ud83d',
  '\udc00',
  '😀',
  '\0',
  '\ufffd',
  '\uffff',
  '\ud7ff',
  'e\u0301',
  '\u2028',
  '\u0080',
  '\u{10ffff}',
  '\r\n',
  '"\\',
];
/** Around the lengths at which msgpackr and protobufjs switch their method or header. */
const LENGTHS = [0, 0, 10, 26, 34, 54, 60, 70, 250];

/** Never empty. */
export function unusualText(random: Random): string {
  const part = (): string => PARTS[random.integer(0, PARTS.length)] ?? '';
  const length = (LENGTHS[random.integer(0, LENGTHS.length)] ?? 0) + random.integer(0, 6);
  return part() + part() + 'x'.repeat(length) + part();
}

/** Replaces each U+FFFD with the bytes that release 0.3.0 stored for a lone surrogate. */
export function withSurrogates(encoded: Uint8Array): Uint8Array {
  const text = Buffer.from(encoded).toString('latin1').replaceAll('\xef\xbf\xbd', '\xed\xa0\xbd');
  return new Uint8Array(Buffer.from(text, 'latin1'));
}
