// Decodes user-supplied bytes as text. Input is UTF-8 unless a BOM or the first bytes indicate
// otherwise. Other encodings are not guessed, because a wrong guess would store garbled names.
import { isUtf8 } from 'node:buffer';

const LINE_END = 0x0a;

/**
 * Decodes UTF-8 or UTF-16, with or without a BOM. Throws on invalid input, naming the first invalid
 * line for UTF-8.
 */
export function decodeText(bytes: Uint8Array): string {
  const [first, second, third, fourth] = bytes;
  const hasBom = (first === 0xff && second === 0xfe) || (first === 0xfe && second === 0xff);
  if ((hasBom && first === 0xff && third === 0 && fourth === 0) || (first === 0 && second === 0)) {
    throw new Error('it is not UTF-8 text (possibly UTF-32): save it as UTF-8');
  }
  // Without a BOM, the first character determines the encoding: it is ASCII in all supported files
  // (YAML 1.2, section 5.2).
  if (first === 0xff ? hasBom : second === 0) return decodeUtf16(bytes, 'utf-16le');
  if (first === 0xfe ? hasBom : first === 0 && second !== undefined) {
    return decodeUtf16(bytes, 'utf-16be');
  }
  if (!isUtf8(bytes)) {
    throw new Error(`line ${firstInvalidLine(bytes)} is not UTF-8: save the file as UTF-8`);
  }
  return new TextDecoder().decode(bytes);
}

/**
 * A carriage return alone also ends a line (YAML 1.2, section 5.4). The parsers do not know that, and
 * would take the rest of the file for part of a comment.
 */
export const withLineFeeds = (text: string): string => text.replaceAll(/\r(?!\n)/g, '\n');

function decodeUtf16(bytes: Uint8Array, encoding: 'utf-16le' | 'utf-16be'): string {
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch (cause) {
    throw new Error('it is invalid UTF-16: save it as UTF-8', { cause });
  }
}

/** A UTF-8 sequence never spans a newline, so each line can be validated separately. */
function firstInvalidLine(bytes: Uint8Array): number {
  let line = 1;
  for (let start = 0; start <= bytes.length; line++) {
    const end = bytes.indexOf(LINE_END, start);
    if (end === -1 || !isUtf8(bytes.subarray(start, end))) break;
    start = end + 1;
  }
  return line;
}
