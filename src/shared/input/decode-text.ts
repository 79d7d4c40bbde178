// Decodes user-supplied bytes as text. Input is UTF-8 unless it has the BOM of UTF-16. Encodings are
// not guessed, because a wrong guess would store garbled names.
import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';

/** Throws on invalid input, naming the first invalid line. */
export function decodeText(bytes: Uint8Array): string {
  const encoding = getBOMEncoding(bytes) ?? 'utf-8';
  let text: string;
  try {
    text = new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch (cause) {
    const [valid = ''] = new TextDecoder(encoding).decode(bytes).split('\ufffd', 1);
    const line = valid.split('\n').length;
    throw new Error(`line ${line} is not ${encoding.toUpperCase()}: save the file as UTF-8`, {
      cause,
    });
  }
  if (!text.includes('\0')) return text;
  throw new Error('it has NUL bytes, as UTF-32 and UTF-16 without a BOM do: save it as UTF-8');
}

/**
 * A carriage return alone also ends a line (YAML 1.2, section 5.4). The parsers do not know that, and
 * would take the rest of the file for part of a comment.
 */
export const withLineFeeds = (text: string): string => text.replaceAll(/\r(?!\n)/g, '\n');
