// Parses YAML and JSON while keeping each scalar's source text, so that 1.10 stays 1.10 and 0123456
// keeps its zero. Field readers convert the text.
import { LosslessNumber, parse as parseJson, stringify } from 'lossless-json';
import { messageOf } from '../lib/errors.ts';
import { withLineFeeds } from './decode-text.ts';
import { checkDepth, NestingError, TOO_DEEP } from './nesting.ts';
import { parseYamlDocuments, type SkipsType } from './yaml-documents.ts';
import type { RawValue } from '../model/values/fields.ts';

export { isRawMap, type RawMap, type RawValue } from '../model/values/fields.ts';

const MAX_CHARACTERS = 8 * 1024 * 1024;

const keepText = (text: string): string => text;

/**
 * Parses all documents in the text, trying JSON first because it is faster. Throws a one-line Error
 * with the position. `checkYaml` can reject a text before the YAML parser gets it.
 */
export function parseRawDocuments(
  text: string,
  skips?: SkipsType,
  checkYaml?: (text: string) => void,
): readonly RawValue[] {
  if (text.length > MAX_CHARACTERS) {
    throw new Error(`it has ${text.length} characters, limit ${MAX_CHARACTERS}`);
  }
  const lines = withLineFeeds(text);
  const json = jsonDocument(lines);
  if (json !== undefined) return json;
  checkYaml?.(lines);
  return yamlDocuments(lines, skips);
}

/**
 * Returns undefined for invalid JSON. The YAML parser then accepts the text or reports the line and
 * column.
 */
function jsonDocument(text: string): readonly RawValue[] | undefined {
  if (!/^\s*[[{]/.test(text)) return undefined;
  try {
    return [toRaw(parseJson(text, null, keepText))];
  } catch (error) {
    if (isTooDeep(error)) throw new NestingError();
    return undefined;
  }
}

/** The JSON parser is recursive, and overflows the stack far beyond the limit. */
const isTooDeep = (error: unknown): boolean =>
  error instanceof RangeError || error instanceof NestingError;

/**
 * Parses JSON only, for API input: a YAML parser is too permissive, and slow on some input. Throws
 * a one-line Error with the position. If `text` is a fragment of a larger document, `positionOf`
 * maps an offset in the fragment to the offset in the document.
 */
export function parseRawJson(text: string, positionOf?: (at: number) => number): RawValue {
  return withPosition(() => toRaw(parseJson(text, null, keepText)), positionOf);
}

/** Like `parseRawJson`, but a list, object or null in `metadata` becomes its JSON text. */
export const parseWithJsonMetadata: typeof parseRawJson = (text, positionOf) =>
  withPosition(() => toRaw(flattenMetadata(parseJson(text))), positionOf);

function flattenMetadata(value: unknown, isMetadata = false): unknown {
  if (value instanceof LosslessNumber) return value.value;
  if (typeof value !== 'object' || value === null) return value;
  const fields = value as Record<string, unknown>;
  for (const [key, one] of Object.entries(fields)) {
    if (typeof one === 'string') continue;
    fields[key] = isMetadata ? stringify(one) : flattenMetadata(one, key === 'metadata');
  }
  return fields;
}

function withPosition(parse: () => RawValue, positionOf = (at: number): number => at): RawValue {
  try {
    return parse();
  } catch (cause) {
    if (isTooDeep(cause)) throw new Error(TOO_DEEP, { cause });
    const message = messageOf(cause)
      .replaceAll(/\s+/g, ' ')
      .replace(/(?<=at position )\d+$/, (at) => String(positionOf(Number(at))));
    throw new Error(`is not valid JSON: ${message}`, { cause });
  }
}

function yamlDocuments(text: string, skips: SkipsType | undefined): readonly RawValue[] {
  try {
    return parseYamlDocuments(text, false, skips);
  } catch (cause) {
    if (cause instanceof NestingError) throw cause;
    const lines = text.split('\n');
    const hints = HINTS.flatMap(([pattern, hint]) => {
      const line = lines.findIndex((one) => pattern.test(one)) + 1;
      return line === 0 ? [] : `line ${line} ${hint}`;
    });
    throw new Error([messageOf(cause), ...hints].join('; '), { cause });
  }
}

/** Causes that the parser's error does not name. They are added to it, as they may be harmless. */
const HINTS = [
  [/^\s*(?:\/[/*]|```)/, 'is not a comment, which begins with #'],
  [/[\u00a0\u2007\u202f\u3000]/, 'has a non-standard space, such as U+00A0'],
] as const;

/** Converts in place: copying a mapping with thousands of keys is slower than parsing it. */
function toRaw(value: unknown, depth = 1): RawValue {
  if (value === null || value === undefined) return null;
  if (typeof value === 'string') return value.toWellFormed();
  if (typeof value === 'boolean') return String(value);
  checkDepth(depth);
  if (Array.isArray(value)) return value.map((item) => toRaw(item, depth + 1));
  if (Object.getPrototypeOf(value) !== Object.prototype) throw new Error('it holds binary data');
  const mapping = value as Record<string, RawValue>;
  for (const key of Object.keys(mapping)) {
    mapping[key.toWellFormed()] = toRaw(mapping[key], depth + 1);
    if (!key.isWellFormed()) delete mapping[key];
  }
  return mapping;
}
