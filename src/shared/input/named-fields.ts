// Matches the keys of a mapping to proto field names, in any naming style. Unknown keys are
// rejected with a suggestion.
import { InputError } from '../model/values/input-error.ts';
import type { FieldReader } from '../model/values/fields.ts';
import { nearestWord } from '../text/nearest-word.ts';
import type { RawValue, RawMap } from './raw-value.ts';
import { checkUnit } from '../model/values/duration.ts';

/** The fields allowed in one kind of mapping. */
export interface MappingSpec {
  /** Keyed by proto field name. */
  readonly readers: Readonly<Record<string, FieldReader>>;
  /** Accepted aliases. */
  readonly aliases?: Readonly<Record<string, string>>;
  /** Common names from other registries and tools, mapped to the field to suggest. */
  readonly suggestions?: Readonly<Record<string, string>>;
  /** Hint for an unknown key that resembles no field. */
  readonly unknownHint: string;
}

export interface MatchedField {
  /** The key as written. */
  readonly key: string;
  readonly value: RawValue;
}

/** Returns the fields by proto name. A null counts as an omitted field, as in protobuf JSON. */
export function matchFields(
  spec: MappingSpec,
  raw: RawMap,
  pathTo: (key: string) => string,
): ReadonlyMap<string, MatchedField> {
  const fields = new Map<string, MatchedField>();
  for (const key of Object.keys(raw)) {
    const value = raw[key] ?? null;
    const normalized = protoName(key);
    const name = resolveField(spec, normalized);
    if (name === undefined) throw new InputError(pathTo(key), unknownKey(spec, normalized));
    if (name === `${normalized}_ms`) checkUnit(pathTo(key), value);
    const duplicate = fields.get(name);
    if (duplicate !== undefined) {
      throw new InputError(pathTo(key), `sets ${name} again, which ${duplicate.key} already sets`);
    }
    if (value !== null) fields.set(name, { key, value });
  }
  return fields;
}

/** Resolves a name to its field, including aliases: `interval: 10s` sets interval_ms. */
export function resolveField(
  { readers, aliases = {} }: MappingSpec,
  name: string,
): string | undefined {
  const names = [name, `${name}_ms`, Object.hasOwn(aliases, name) ? aliases[name] : undefined];
  return names.find((one) => one !== undefined && Object.hasOwn(readers, one));
}

/** Applies each field's reader. Undefined results are omitted. */
export function readFields<Parsed extends object>(
  spec: MappingSpec,
  fields: ReadonlyMap<string, MatchedField>,
  pathTo: (key: string) => string,
): Partial<Parsed> & Record<string, unknown> {
  const read: Partial<Parsed> & Record<string, unknown> = {};
  for (const [name, { key, value }] of fields) {
    const result = spec.readers[name]?.(pathTo(key), value);
    if (result !== undefined) Object.assign(read, { [name]: result });
  }
  return read;
}

/** Normalizes serviceName, service-name and SERVICE_NAME to service_name. */
export function protoName(key: string): string {
  const words = key.trim().replaceAll(/([a-z0-9])([A-Z])/g, '$1_$2');
  return words.replaceAll('-', '_').toLowerCase();
}

/** Suggests a field for an unknown name. */
export const suggestedField = (spec: MappingSpec, name: string): string | undefined =>
  spec.suggestions && Object.hasOwn(spec.suggestions, name)
    ? spec.suggestions[name]
    : nearestWord(name, Object.keys(spec.readers));

function unknownKey(spec: MappingSpec, name: string): string {
  const match = suggestedField(spec, name);
  return match === undefined ? `no such field; ${spec.unknownHint}` : `no such field: use ${match}`;
}
