// Field readers, which convert raw values to API types. Each throws InputError with the field
// path, the problem and a suggested fix.
import { InputError } from './input-error.ts';
import { cleanHost } from './host.ts';
import { parseWholeNumber } from './whole-number.ts';

/**
 * Strings, numbers and booleans are kept as text. Null is an explicit null or an empty YAML value.
 */
export type RawValue = string | null | readonly RawValue[] | RawMap;

export interface RawMap {
  readonly [key: string]: RawValue;
}

export const isRawMap = (value: RawValue | undefined): value is RawMap =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

export interface FieldReader<T = unknown> {
  (path: string, value: RawValue): T;
  /** The canonical form of the field, for generated documentation. */
  readonly schema?: FieldSchema;
}

/** A subset of JSON Schema. */
export interface FieldSchema {
  readonly type?: 'string' | 'integer' | 'boolean' | 'array' | 'object';
  readonly minimum?: number;
  readonly maximum?: number;
  readonly format?: string;
  readonly enum?: readonly string[];
  readonly items?: FieldSchema;
  readonly additionalProperties?: FieldSchema;
  readonly properties?: Readonly<Record<string, FieldSchema>>;
}

export const reader = <T>(schema: FieldSchema, read: FieldReader<T>): FieldReader<T> =>
  Object.assign(read, { schema });

const STRING_SCHEMA = { type: 'string' } as const;

export const readText = reader<string>(STRING_SCHEMA, (path, value) => {
  if (typeof value === 'string') return value;
  throw new InputError(
    path,
    value === null
      ? 'is null: omit the key, or quote "null" if you mean the string'
      : `is ${kindOf(value)}: expected a string`,
  );
});

/** Trims the value, because names never start or end with whitespace. */
export const readName = reader(STRING_SCHEMA, (path, value) => readText(path, value).trim());

export const readHost = reader(STRING_SCHEMA, (path, value) => {
  const clean = cleanHost(readText(path, value));
  if (clean.kind === 'host') return clean.host;
  throw new InputError(path, clean.problem);
});

export const integerReader = (min: number, max: number): FieldReader<number> =>
  reader({ type: 'integer', minimum: min, maximum: max }, (path, value) => {
    const text = readText(path, value);
    const number = parseWholeNumber(text);
    if (number !== undefined && number >= min && number <= max) return number;
    throw new InputError(path, `${quoted(text)} is not a whole number, ${min} to ${max}`);
  });

/** 64-bit integers stay strings, as in the API's JSON. */
export const readInt64 = reader({ type: 'string', format: 'int64' }, (path, value) => {
  const text = readText(path, value).trim();
  if (/^-?\d{1,19}$/.test(text)) return text;
  throw new InputError(path, `${quoted(text)} is not a whole number`);
});

export const readBoolean = reader({ type: 'boolean' }, (path, value) => {
  const text = readText(path, value);
  const word = text.trim().toLowerCase();
  if (word === 'true' || word === 'false') return word === 'true';
  throw new InputError(path, `${quoted(text)} is not true or false`);
});

/** Reads an enum, ignoring case. `words` are upper case, as in the proto. */
export const oneOf = <const Word extends string>(words: readonly Word[]): FieldReader<Word> =>
  reader({ type: 'string', enum: words.map((word) => word.toLowerCase()) }, (path, value) => {
    const text = readText(path, value);
    const wanted = text.trim().toUpperCase();
    const word = words.find((known) => known === wanted);
    if (word !== undefined) return word;
    throw new InputError(path, `${quoted(text)} is not one of ${words.join(', ').toLowerCase()}`);
  });

export const listOf = <T>(read: FieldReader<T>): FieldReader<readonly T[]> =>
  reader({ type: 'array', items: read.schema ?? {} }, (path, value) => {
    if (Array.isArray(value)) {
      return value.map((item: RawValue, position) => read(`${path}[${position}]`, item));
    }
    throw new InputError(path, `is ${kindOf(value)}: expected a list, as in [a, b]`);
  });

export const mapOf = <T>(read: FieldReader<T>): FieldReader<Readonly<Record<string, T>>> =>
  reader({ type: 'object', additionalProperties: read.schema ?? {} }, (path, value) => {
    if (!isRawMap(value)) {
      throw new InputError(path, `is ${kindOf(value)}: expected a mapping, as in {a: 1}`);
    }
    return Object.fromEntries(
      Object.entries(value).map(([key, inner]) => [key, read(`${path}.${key}`, inner)]),
    );
  });

const MAX_QUOTE_LENGTH = 60;

export const quoted = (text: string): string =>
  JSON.stringify(text.length > MAX_QUOTE_LENGTH ? `${text.slice(0, MAX_QUOTE_LENGTH)}…` : text);

function kindOf(value: RawValue): string {
  if (value === null) return 'null';
  if (typeof value === 'string') return 'a single value';
  return isRawMap(value) ? 'a mapping' : 'a list';
}
