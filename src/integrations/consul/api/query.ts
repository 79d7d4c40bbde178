// The query string of a Consul request. Unknown parameters are ignored.
import { badRequest } from './errors.ts';

export type RawQuery = Readonly<Record<string, string | readonly string[] | undefined>>;

/** The spellings that Go's strconv.ParseBool accepts. */
const TRUE = new Set(['1', 't', 'T', 'true', 'TRUE', 'True']);
const FALSE = new Set(['0', 'f', 'F', 'false', 'FALSE', 'False']);

export class Query {
  readonly #raw: RawQuery;

  constructor(raw: RawQuery) {
    this.#raw = raw;
  }

  has(name: string): boolean {
    return this.#raw[name] !== undefined;
  }

  /** The first value; '' if the parameter is absent. */
  get(name: string): string {
    const value = this.#raw[name];
    return typeof value === 'string' ? value : (value?.[0] ?? '');
  }

  all(name: string): readonly string[] {
    const value = this.#raw[name];
    return typeof value === 'string' ? [value] : (value ?? []);
  }

  /** False if absent, true if present without a value. Throws 400 for other than a boolean. */
  flag(name: string): boolean {
    const value = this.get(name);
    if (value === '') return this.has(name);
    if (TRUE.has(value) || FALSE.has(value)) return TRUE.has(value);
    throw badRequest(`Invalid value for ?${name}: use true or false`);
  }
}
