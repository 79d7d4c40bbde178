// Compares strings by their UTF-8 bytes, the order shared by LevelDB, protobuf maps and clients in
// other languages.

/**
 * Ranks surrogates above the rest of the Basic Multilingual Plane, as UTF-8 sorts the characters
 * they encode.
 */
function rank(unit: number): number {
  if (unit < 0xd800) return unit;
  return unit < 0xe000 ? unit + 0x2000 : unit - 0x800;
}

/**
 * Returns a negative number, 0 or a positive number if `a` sorts before, equal to or after `b`. For
 * ASCII, `<` gives the same order and is faster.
 */
export function compareBytewise(a: string, b: string): number {
  const length = Math.min(a.length, b.length);
  for (let index = 0; index < length; index++) {
    const left = a.charCodeAt(index);
    const right = b.charCodeAt(index);
    if (left !== right) return rank(left) - rank(right);
  }
  return a.length - b.length;
}

/** Sorts in place. Without surrogates, the faster default order is the same as the bytewise one. */
export function sortBytewise(texts: string[]): void {
  texts.sort(texts.some((text) => /[\ud800-\udfff]/.test(text)) ? compareBytewise : undefined);
}
