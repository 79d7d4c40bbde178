// Repairs UTF-8 that contains lone surrogates (WTF-8). protobufjs writes them for a short string
// that was cut inside a surrogate pair, and most other protobuf libraries reject such a message.

const REPLACEMENT_CHARACTER = [0xef, 0xbf, 0xbd];

/** The offset of the first encoded surrogate at or after `from`, or -1. */
export function indexOfSurrogate(bytes: Uint8Array, from = 0): number {
  let at = bytes.indexOf(0xed, from);
  while (at >= 0 && ((bytes[at + 1] ?? 0) >> 5 !== 0b101 || (bytes[at + 2] ?? 0) >> 6 !== 0b10)) {
    at = bytes.indexOf(0xed, at + 1);
  }
  return at;
}

/** Overwrites each surrogate with U+FFFD, which has the same length. */
export function replaceSurrogates(text: Uint8Array): void {
  for (let at = indexOfSurrogate(text); at >= 0; at = indexOfSurrogate(text, at)) {
    text.set(REPLACEMENT_CHARACTER, at);
  }
}
