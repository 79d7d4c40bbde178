// Sanitizes client-supplied text for terminals and messages.

/**
 * Replaces control characters, line separators and bidirectional controls, so that a name cannot
 * spoof other output.
 */
export function printable(text: string): string {
  return text.replaceAll(/[\p{Cc}\p{Zl}\p{Zp}\u202a-\u202e\u2066-\u2069]/gu, '\u{fffd}');
}

/** Quotes an argument of a command that the user may copy into a shell. */
export const shellWord = (text: string): string =>
  /^[\w.:/-]+$/.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`;
