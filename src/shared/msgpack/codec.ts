// Two-way combinators that declare a positional msgpack format once (docs/design/formats.md). The
// order of the properties in a layout is their order in the array, so it is part of the format.
import { assert } from '../lib/assert.ts';
import type { LogIndex, NodeId, Revision, Term } from '../lib/ids.ts';
import {
  asBytes,
  asFields,
  asFlag,
  asList,
  asText,
  asUint,
  type Fields,
  MalformedArrayError,
  pack,
  unpack,
} from './positional.ts';

/** Converts between a value and the form that `pack` takes and `unpack` returns. */
export interface Codec<T, Wire = unknown> {
  readonly encode: (value: T) => Wire;
  /** Throws MalformedArrayError, in which `what` names the value. */
  readonly decode: (wire: unknown, what: string) => T;
}

export function malformed(what: string, problem: string): never {
  throw new MalformedArrayError(`${what}: ${problem}`);
}

const identity = <T>(value: T): T => value;

export const text: Codec<string> = { encode: identity, decode: asText };
export const uint: Codec<number> = { encode: identity, decode: asUint };
export const flag: Codec<boolean> = { encode: identity, decode: asFlag };
/** Decodes to a view into the message, without copying. */
export const binary: Codec<Uint8Array> = { encode: identity, decode: asBytes };

/** Stores a T as an S. */
export const convert = <T, S, Wire>(
  { encode, decode }: Codec<S, Wire>,
  to: (value: T) => NoInfer<S>,
  from: (stored: S, what: string) => NoInfer<T>,
): Codec<T, Wire> => ({
  encode: (value) => encode(to(value)),
  decode: (wire, what) => from(decode(wire, what), what),
});

/** Rejects decoded values for which `isValid` does not hold. */
export const refine = <T, Wire>(
  codec: Codec<T, Wire>,
  isValid: (value: T) => boolean,
  problem: string,
): Codec<T, Wire> =>
  convert(codec, identity<T>, (value, what) => (isValid(value) ? value : malformed(what, problem)));

const branded = <T extends Plain, Plain>(codec: Codec<Plain>): Codec<T> =>
  codec as unknown as Codec<T>;

export const revisionField: Codec<Revision> = branded(uint);
export const termField: Codec<Term> = branded(uint);
export const indexField: Codec<LogIndex> = branded(uint);
export const nodeIdField: Codec<NodeId> = branded(refine(text, (id) => id !== '', 'empty'));

export const list = <T>({ encode, decode }: Codec<T>): Codec<readonly T[]> => ({
  encode: encode === identity ? identity : (values) => values.map((value) => encode(value)),
  decode: (wire, what) => asList(wire, what).map((item) => decode(item, what)),
});

/** Stores undefined as `none`. */
export const maybe = <T>(codec: Codec<T>, none: null | 0 = null): Codec<T | undefined> => ({
  encode: (value) => (value === undefined ? none : codec.encode(value)),
  decode: (wire, what) => (wire === none ? undefined : codec.decode(wire, what)),
});

export const literal = <const T>(value: T): Codec<T> => ({
  encode: identity,
  decode: (wire, what) => (wire === value ? value : malformed(what, `must be ${String(value)}`)),
});

function unknownValue(wire: unknown, what: string): never {
  const found = typeof wire === 'number' ? wire : `of type ${typeof wire}`;
  return malformed(what, `unknown enum value: ${found}`);
}

/** Stores a name as its number. Numbers are never reused. */
export function enumeration<Name extends string>(
  numbers: Readonly<Record<Name, number>>,
): Codec<Name> {
  const names = new Map(Object.entries<unknown>(numbers).map(([name, at]) => [at, name as Name]));
  return {
    encode: (name) => numbers[name],
    decode: (wire, what) => names.get(wire) ?? unknownValue(wire, what),
  };
}

/** Stores a value as its index, so `values` is append only. */
export const indexed = <const T>(values: readonly T[]): Codec<T> =>
  convert(
    refine(uint, (at) => at < values.length, 'unknown enum value'),
    (value: T) => values.indexOf(value),
    (at) => values[at] as T,
  );

interface Field<T> extends Codec<T> {
  readonly trailing?: 'added' | 'optional' | 'independent';
  readonly fallback?: unknown;
  /** The number of positions of an `inline` field. */
  readonly width?: number;
}

/** A codec for each property, in the order of the array. A missing one does not compile. */
export type Layout<T> = { readonly [Key in keyof T]-?: Field<T[Key]> };

/**
 * A trailing field that is omitted while it and all later fields have their fallback, so that
 * versions without the field can read the array. Nothing is written after an undefined one.
 */
export const added = <T, const Fallback extends T | undefined>(
  codec: Codec<T>,
  fallback: Fallback,
): Field<T | NoInfer<Fallback>> =>
  ({ ...codec, trailing: 'added', fallback }) as unknown as Field<T | Fallback>;

/** Like `added(codec, undefined)`, but decodes to an object without the property. */
export const optional = <T>(codec: Codec<T>): Field<T | undefined> => ({
  ...added(codec, undefined),
  trailing: 'optional',
});

/** Like `optional`, but also written after undefined fields, whose positions then hold nil. */
export const independent = <T>(codec: Codec<T>): Field<T | undefined> => ({
  ...added(codec, undefined),
  trailing: 'independent',
});

/** A nested object whose fields are stored in its parent's array. Each takes one position. */
export const inline = <T>(name: string, layout: Layout<T>): Field<T> => ({
  ...struct(name, layout),
  width: Object.keys(layout).length,
});

/** A codec that names itself in errors. */
export interface ArrayCodec<T> extends Codec<T, Fields> {
  readonly decode: (wire: unknown) => T;
}

/** An object as an array. An array with missing or unknown fields is malformed. */
export const struct = <T>(name: string, layout: Layout<T>): ArrayCodec<T> => row(name, layout);

/** The array starts with `tag`, which the caller checks, and the decoded object with `kind`. */
function row<T>(name: string, layout: object, tag?: number, kind?: string): ArrayCodec<T> {
  const start = tag === undefined ? 0 : 1;
  let [minLength, maxLength] = [start, start];
  const slots = Object.entries(layout as Record<string, Field<unknown>>).map(([key, field]) => {
    const { encode, decode, trailing, fallback, width } = field;
    const at = maxLength;
    maxLength += width ?? 1;
    if (trailing === undefined) minLength = maxLength;
    return { key, what: `${name}.${key}`, at, encode, decode, trailing, fallback, width };
  });
  const firstIndependent = slots.find(({ trailing }) => trailing === 'independent')?.at ?? Infinity;
  // Copying an array of the right size is faster than growing one.
  const template: Fields = Array.from({ length: minLength }, (_, at) => (at === 0 ? tag : null));
  return {
    encode(object) {
      const fields = template.slice();
      let length = minLength;
      let hasGap = false;
      for (const { key, at, encode, trailing, fallback, width } of slots) {
        const value = (object as Record<string, unknown>)[key];
        if (trailing !== undefined) {
          hasGap ||= value === undefined;
          if (value === undefined || (hasGap && trailing !== 'independent')) {
            if (firstIndependent === Infinity) break;
            fields[at] = null;
            continue;
          }
          if (value !== fallback) length = at + 1;
        }
        if (width === undefined) fields[at] = encode === identity ? value : encode(value);
        else fields.splice(at, width, ...(encode(value) as Fields));
      }
      return fields.length > length ? fields.slice(0, length) : fields;
    },
    decode(wire) {
      const fields = asFields(wire, minLength, name, maxLength);
      const object: Record<string, unknown> = {};
      if (kind !== undefined) object['kind'] = kind;
      const hasGaps = fields.length > firstIndependent;
      for (const { key, what, at, decode, trailing, fallback, width } of slots) {
        const isGap = hasGaps && trailing !== undefined && fields[at] === null;
        if (width !== undefined) object[key] = decode(fields.slice(at, at + width), what);
        else if (at < fields.length && !isGap) object[key] = decode(fields[at], what);
        else if (trailing === 'added') object[key] = fallback;
      }
      return object as T;
    },
  };
}

/** The tag of a union's member, which is never reused, and the fields that follow it. */
export type Variant<T> = readonly [
  tag: number,
  fields: Layout<Omit<T, 'kind'>> | Codec<Omit<T, 'kind'>, Fields>,
];

export type Variants<T extends { readonly kind: string }> = {
  readonly [Member in T as Member['kind']]: Variant<Member>;
};

function member<T>(kind: string, tag: number, fields: object): ArrayCodec<T> {
  if (!('decode' in fields)) return row(kind, fields, tag, kind);
  const { encode, decode } = fields as Codec<T, Fields>;
  return {
    encode: (value) => [tag, ...encode(value)],
    decode: (wire) => ({ kind, ...decode(asList(wire, kind).slice(1), kind) }),
  };
}

/** A union that is discriminated by `kind`, as [tag, ...fields]. */
export function union<T extends { readonly kind: string }>(
  name: string,
  variants: Variants<T>,
): ArrayCodec<T> {
  const byKind = new Map<string, ArrayCodec<T>>();
  const byTag = new Map<unknown, ArrayCodec<T>>();
  for (const [kind, variant] of Object.entries(variants as object)) {
    const [tag, fields] = variant as Variant<T>;
    assert(!byTag.has(tag), `${name}: tag ${tag} is used twice`);
    const codec = member<T>(kind, tag, fields);
    byKind.set(kind, codec);
    byTag.set(tag, codec);
  }
  return {
    encode: (value) => (byKind.get(value.kind) as ArrayCodec<T>).encode(value),
    decode(wire) {
      const tag = asList(wire, name)[0];
      return (byTag.get(tag) ?? unknownValue(tag, `${name} kind`)).decode(wire);
    },
  };
}

const FORMAT_VERSION = 1;

/** A value of the state store, as the bytes of [format version, ...fields]. */
export function versioned<T>(
  name: string,
  layout: Layout<T>,
  FormatError: new (message: string) => Error = MalformedArrayError,
): { readonly store: (value: T) => Uint8Array; readonly load: (bytes: Uint8Array) => T } {
  const { encode, decode } = row<T>(name, layout, FORMAT_VERSION);
  return {
    store: (value) => pack(encode(value)),
    load: (bytes) => decode(requireVersion(unpack(bytes), name, FormatError)),
  };
}

export function requireVersion(
  array: unknown,
  name: string,
  FormatError: new (message: string) => Error,
): unknown {
  const version = Array.isArray(array) ? asUint(array[0], `${name} version`) : undefined;
  if (version === FORMAT_VERSION) return array;
  throw new FormatError(
    `a stored ${name} has format ${version}, this version reads ${FORMAT_VERSION}`,
  );
}
