// Builds the zod schemas for query strings and bodies, which validate requests and generate
// /openapi.json. The lenient field parsers in input/ parse the values.
import { z } from 'zod';
import { InputError } from '../../shared/model/values/input-error.ts';
import type { FieldReader, FieldSchema } from '../../shared/model/values/fields.ts';
import { matchFields } from '../../shared/input/named-fields.ts';
import { isRawMap, type RawValue } from '../../shared/input/raw-value.ts';

/** A field's parser and its OpenAPI description. */
type FieldSpec = readonly [read: FieldReader, description: string];
export type FieldSpecs = Readonly<Record<string, FieldSpec>>;

/** The parsed values. Fields missing from the request are absent. */
export type Parsed<M extends FieldSpecs> = {
  readonly [Name in keyof M]?: M[Name][0] extends FieldReader<infer Value> ? Value : never;
};

export type Schema<T> = z.ZodType<T>;

/**
 * A schema for an object with only the fields in `specs`. `aliases` maps alternative names to field
 * names.
 */
export function objectSchema<const M extends FieldSpecs>(
  specs: M,
  aliases: Readonly<Record<string, string>> = {},
): Schema<Parsed<M>> {
  const shape = Object.entries(specs).map(([name, [read, description]]) => {
    const value = z.unknown().transform((raw) => read(name, raw as RawValue));
    return [name, value.meta({ ...read.schema, description }).optional()];
  });
  const readers = Object.fromEntries(Object.entries(specs).map(([name, [read]]) => [name, read]));
  const names = Object.keys(specs).join(', ');
  const objectSpec = {
    readers,
    aliases,
    suggestions: {},
    unknownHint: names === '' ? 'remove it' : `valid fields: ${names}`,
  };
  const resolveAliases = (raw: unknown): unknown => {
    const fields = matchFields(objectSpec, requireObject(raw), (key) => key);
    return Object.fromEntries([...fields].map(([name, { value }]) => [name, value]));
  };
  const schema = z.preprocess(resolveAliases, z.strictObject(Object.fromEntries(shape)));
  return schema as unknown as Schema<Parsed<M>>;
}

/** A schema that passes the whole value to one parser. */
export const customSchema = <T>(
  read: (raw: RawValue) => T,
  schema: FieldSchema | object,
  description: string,
): Schema<T> =>
  z
    .unknown()
    .transform((raw) => read(raw as RawValue))
    .meta({ ...schema, description });

function requireObject(raw: unknown): { readonly [key: string]: RawValue } {
  const value = raw as RawValue | undefined;
  if (value === undefined || value === null) return {};
  if (isRawMap(value)) return value;
  throw new InputError('', 'must be an object, as in {"name": value}');
}
