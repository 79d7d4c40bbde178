// JSON serialization that is safe to print to a terminal.

/** Control, separator and bidirectional characters that JSON.stringify leaves unescaped. */
const UNSAFE_CHARS = /[\u007f-\u009f\u2028-\u202e\u2066-\u2069]/g;

/** Serializes the value on one line. */
export const jsonText = (value: unknown): string => safeJson(JSON.stringify(value));

/** Escapes those characters in serialized JSON, which keeps its value. */
export const safeJson = (json: string): string =>
  json.replaceAll(
    UNSAFE_CHARS,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
