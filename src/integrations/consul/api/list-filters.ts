// The query parameters that narrow a list: `filter`, `tag` and `node-meta`.
import type { ConsulNode } from '../format/entry-types.ts';
import { compileFilter, type Filter, type ItemTest } from '../format/filter/filter.ts';
import type { Shape } from '../format/filter/shapes.ts';
import { type Expression, FilterError, parseFilter } from '../format/filter/syntax.ts';
import { singleStep, type Slicer } from '../../../shared/scheduling/time-slicing.ts';
import type { CatalogQuery } from './catalog-reader.ts';
import { badRequest } from './errors.ts';
import type { Query } from './query.ts';

const MAX_VALUES = 64;
const MAX_CACHED_FILTERS = 64;

const ACCEPT_ALL: Filter = () => () => singleStep(() => true);

const toHttpError = (error: unknown): unknown =>
  error instanceof FilterError ? badRequest(`filter: ${error.message}`) : error;

/** Compiles `?filter=`, and keeps the recent filters because clients repeat their queries. */
export class Filters {
  readonly #shape: Shape;
  readonly #slicer: Slicer;
  readonly #recent = new Map<string, Filter>();

  constructor(shape: Shape, slicer: Slicer) {
    this.#slicer = slicer;
    this.#shape = shape;
  }

  /** Rejects with 400 for an invalid filter. The evaluation throws 400 at its work limit. */
  of(query: Query): Filter | Promise<Filter> {
    const source = query.get('filter');
    return source === '' ? ACCEPT_ALL : (this.#recent.get(source) ?? this.#compile(source));
  }

  async #compile(source: string): Promise<Filter> {
    const compiled = await compileFilter(source, this.#shape, this.#slicer).catch(
      (error: unknown) => {
        throw toHttpError(error);
      },
    );
    const filter: Filter = () => withHttpErrors(compiled());
    if (this.#recent.size >= MAX_CACHED_FILTERS) this.#recent.clear();
    this.#recent.set(source, filter);
    return filter;
  }
}

const withHttpErrors = (test: ItemTest): ItemTest =>
  function* (item) {
    try {
      return yield* test(item);
    } catch (error) {
      throw toHttpError(error);
    }
  };

const METADATA_VALUE = /^Service\.?Meta\.(.+)$/;
const TAGS = /^Service\.?Tags$/;
/** Stored unchanged, after a length of one byte. */
const SHORT_ASCII = /^[ -~]{1,127}$/;
/** The Meta of a native instance also shows these fields. */
const NATIVE_FIELDS: ReadonlySet<string> = new Set(['version', 'region', 'zone']);

/** A tag, or with `key` a value of Meta. */
interface RequiredValue {
  readonly key: string | undefined;
  readonly value: string;
}

/** The tags and metadata values that every matching instance has. */
function requiredValues(expression: Expression): readonly RequiredValue[] {
  if (expression.kind === 'and') return expression.operands.flatMap(requiredValues);
  if (expression.kind !== 'comparison' || expression.isNegated) return [];
  const { selector, operator, value } = expression;
  const path = selector.join('.');
  const [, key] = METADATA_VALUE.exec(path) ?? [];
  const isRequired =
    key === undefined ? operator === 'contains' && TAGS.test(path) : operator === '==';
  return isRequired && SHORT_ASCII.test(value) ? [{ key, value }] : [];
}

/**
 * Rules out most records that fail a valid filter, without decoding them. The registry's index
 * finds those with the required `metadata`, and `mayMatch` searches their bytes for all values.
 */
export function narrowingOf(filter: string): Pick<CatalogQuery, 'metadata' | 'mayMatch'> {
  const values = filter === '' ? [] : requiredValues(parseFilter(filter));
  if (values.length === 0) return {};
  const pairs = values.flatMap(({ key = '', value }) =>
    SHORT_ASCII.test(key) && !NATIVE_FIELDS.has(key) ? [[key, value] as const] : [],
  );
  const needles = values.map(({ value }) => Buffer.from(String.fromCharCode(value.length) + value));
  return {
    metadata: new Map(pairs),
    mayMatch({ encoded, bodyLength }) {
      const body = Buffer.from(encoded.buffer, encoded.byteOffset, bodyLength);
      return needles.every((needle) => body.includes(needle));
    },
  };
}

export function valuesOf(query: Query, name: 'tag' | 'node-meta'): readonly string[] {
  const values = query.all(name);
  if (values.length <= MAX_VALUES) return values;
  throw badRequest(`${name}: has ${values.length} values, limit ${MAX_VALUES}`);
}

/** The service must have every tag, in any case. */
export function hasTags(tags: readonly string[], wanted: readonly string[]): boolean {
  if (wanted.length === 0) return true;
  const present = new Set(tags.map((tag) => tag.toLowerCase()));
  return wanted.every((tag) => present.has(tag.toLowerCase()));
}

/** The `node-meta` pairs. As in Consul, the last value of a repeated key applies. */
export const nodeMetaOf = (query: Query): readonly string[] => [
  ...new Map(valuesOf(query, 'node-meta').map((pair) => [pair.split(':')[0], pair])).values(),
];

/** The node must have every `key:value` pair. */
export const hasNodeMeta = ({ Meta: meta }: ConsulNode, pairs: readonly string[]): boolean =>
  pairs.every((pair) => {
    const [key = '', ...value] = pair.split(':');
    return meta[key] === value.join(':');
  });
