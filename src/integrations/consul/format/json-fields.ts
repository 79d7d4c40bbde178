// Reads Consul's JSON: keys ignore case and underscores, null means absent, and an unknown field is
// an error only if it has a value, because clients send every field of their own version.
import { InputError } from '../../../shared/model/values/input-error.ts';
import { isRawMap, type RawValue } from '../../../shared/input/raw-value.ts';
import { nearestWord } from '../../../shared/text/nearest-word.ts';
import { printable } from '../../../shared/text/printable.ts';
import { parseGoDuration } from './go-duration.ts';

export const normalize = (key: string): string => key.toLowerCase().replaceAll('_', '');

const MAX_SHOWN_LENGTH = 64;

/** Client text for an error message. */
export const shown = (text: string): string =>
  printable(text.length > MAX_SHOWN_LENGTH ? `${text.slice(0, MAX_SHOWN_LENGTH)}…` : text);

/** The fields of one kind of object. */
export interface ObjectSpec<Name extends string> {
  /** Consul's spelling, by normalized key. */
  readonly names: ReadonlyMap<string, Name>;
  /** The error for each field that is rejected if it has a value, by normalized key. */
  readonly unsupported: ReadonlyMap<string, string>;
}

export const objectSpec = <const Name extends string>(
  names: readonly Name[],
  unsupported: Readonly<Record<string, string>> = {},
): ObjectSpec<Name> => ({
  names: new Map(names.map((name) => [normalize(name), name])),
  unsupported: new Map(Object.entries(unsupported).map(([key, text]) => [normalize(key), text])),
});

const MAX_EMPTY_DEPTH = 8;
/** The one object that has a meaning when it is empty: a sidecar proxy with default settings. */
const SIDECAR = 'sidecarservice';

/** Whether this is the JSON of a Go zero value, such as `{"Native": false}`. */
function isEmpty(value: RawValue, depth = 0): boolean {
  if (value === null) return true;
  if (typeof value === 'string') return value === '' || value === '0' || value === 'false';
  if (!isRawMap(value)) return value.length === 0;
  if (depth === MAX_EMPTY_DEPTH) return false;
  return Object.entries(value).every(
    ([key, one]) => isEmpty(one, depth + 1) && !(isRawMap(one) && normalize(key) === SIDECAR),
  );
}

/** Repeated HCL blocks are read as a list of objects. Consul rejects them too. */
const objectProblem = (value: RawValue | undefined): string =>
  Array.isArray(value) && value.length > 1 && value.every(isRawMap)
    ? `must be one object, but is repeated ${value.length} times: merge the blocks`
    : 'must be a JSON object';

/** The fields of one JSON object. Each reader throws an InputError that names the field. */
export class Fields<Name extends string> {
  readonly path: string;
  readonly #values = new Map<Name, RawValue>();

  /** `path` is '' for the whole body. */
  constructor(path: string, value: RawValue | undefined, spec: ObjectSpec<Name>) {
    this.path = path;
    if (!isRawMap(value)) throw new InputError(path, objectProblem(value));
    for (const [key, item] of Object.entries(value)) {
      if (item === null) continue;
      const name = spec.names.get(normalize(key));
      if (name === undefined) this.#rejectUnlessEmpty(key, item, spec);
      else if (!this.#values.has(name) || !isEmpty(item)) this.#values.set(name, item);
    }
  }

  #rejectUnlessEmpty(key: string, value: RawValue, spec: ObjectSpec<Name>): void {
    if (isEmpty(value)) return;
    const unsupported = spec.unsupported.get(normalize(key));
    if (unsupported !== undefined) throw new InputError(this.pathTo(shown(key)), unsupported);
    const nearest = nearestWord(shown(key), spec.names.values());
    const fix = nearest === undefined ? 'remove it' : `use ${nearest}`;
    throw new InputError(this.pathTo(shown(key)), `unknown field: ${fix}`);
  }

  pathTo(name: string): string {
    return this.path === '' ? name : `${this.path}.${name}`;
  }

  error(name: Name, problem: string): InputError {
    return new InputError(this.pathTo(name), problem);
  }

  /** Undefined if the field is absent or has only zero values. */
  value(name: Name): RawValue | undefined {
    const value = this.#values.get(name);
    return value === undefined || isEmpty(value) ? undefined : value;
  }

  object<Inner extends string>(name: Name, spec: ObjectSpec<Inner>): Fields<Inner> | undefined {
    const value = this.#values.get(name);
    return value === undefined ? undefined : new Fields(this.pathTo(name), value, spec);
  }

  text(name: Name): string {
    return readText(this.pathTo(name), this.#values.get(name) ?? null);
  }

  requiredText(name: Name, fix: string): string {
    const text = this.text(name);
    if (text === '') throw this.error(name, `is missing: ${fix}`);
    return text;
  }

  flag(name: Name): boolean {
    const text = this.text(name);
    if (text === '' || text === 'false' || text === 'true') return text === 'true';
    throw this.error(name, 'must be true or false');
  }

  integer(name: Name, max: number): number {
    const text = this.text(name);
    if (/^\d{0,16}$/.test(text) && Number(text) <= max) return Number(text);
    throw this.error(name, `must be a whole number from 0 to ${max}`);
  }

  /** Milliseconds; 0 if absent. */
  duration(name: Name): number {
    const text = this.text(name);
    const ms = text === '' ? 0 : parseGoDuration(text);
    if (ms !== undefined) return ms;
    throw this.error(name, `invalid duration "${shown(text)}": use a value such as 10s or 1m30s`);
  }

  list<T>(name: Name, read: (path: string, item: RawValue) => T): readonly T[] {
    const value = this.#values.get(name) ?? [];
    if (typeof value === 'string' || isRawMap(value)) throw this.error(name, 'must be a list');
    return value.map((item, at) => read(`${this.pathTo(name)}[${at}]`, item));
  }

  map<T>(name: Name, read: (path: string, item: RawValue) => T): ReadonlyMap<string, T> {
    const value = this.#values.get(name) ?? [];
    // PHP and Lua encode an empty map as `[]`.
    if (Array.isArray(value) && value.length === 0) return new Map();
    if (!isRawMap(value)) throw this.error(name, objectProblem(value));
    const path = this.pathTo(name);
    return new Map(
      Object.entries(value).map(([key, item]) => [key, read(`${path}.${shown(key)}`, item)]),
    );
  }
}

export function readText(path: string, value: RawValue): string {
  if (value === null || typeof value === 'string') return value ?? '';
  throw new InputError(path, `must not be ${isRawMap(value) ? 'an object' : 'a list'}`);
}
