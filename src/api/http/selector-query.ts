// Parses the instance selector of a list or watch from the query string.
import { z } from 'zod';
import {
  type FieldReader,
  listOf,
  mapOf,
  oneOf,
  reader,
  readText,
} from '../../shared/model/values/fields.ts';
import { runSteps } from '../../shared/scheduling/time-slicing.ts';
import type { SelectorInput } from '../validation/request-types.ts';
import { converterOf, STATUS_NAMES } from './decode.ts';
import { NAMESPACE, READ_OPTIONS } from './parameters.ts';
import { type FieldSpecs, objectSchema, type Parsed, type Schema } from './schema.ts';

/** Reads a repeatable parameter, as in ?tag=a&tag=b. */
function repeated<T>(read: FieldReader<T>): FieldReader<readonly T[]> {
  const list = listOf(read);
  return reader(list.schema ?? {}, (path, value) =>
    Array.isArray(value) ? list(path, value) : [read(path, value)],
  );
}

const SELECTOR = {
  ...NAMESPACE,
  status: [repeated(oneOf(STATUS_NAMES)), 'Matches any of these statuses.'],
  tag: [repeated(readText), 'Requires all of these tags.'],
  metadata: [mapOf(readText), 'Requires all of these pairs, given as metadata.KEY=VALUE.'],
  zone: [readText, ''],
  region: [readText, ''],
  version: [readText, ''],
  ...READ_OPTIONS,
} as const;

const METADATA_PREFIX = 'metadata.';

export function selectorQuery<const M extends FieldSpecs>(
  others: M,
): Schema<Parsed<typeof SELECTOR & M>> {
  const fields = objectSchema({ ...SELECTOR, ...others });
  return z.preprocess(gatherMetadata, fields);
}

const isMetadataParam = ([key]: readonly [string, unknown]): boolean =>
  key.startsWith(METADATA_PREFIX);

/** Collects metadata.a=1&metadata.b=2 into one map. */
function gatherMetadata(query: unknown): unknown {
  const entries = Object.entries((query ?? {}) as Readonly<Record<string, unknown>>);
  const pairs = entries.filter(isMetadataParam);
  if (pairs.length === 0) return query;
  const metadata = pairs.map(([key, value]) => [key.slice(METADATA_PREFIX.length), value]);
  return Object.fromEntries([
    ...entries.filter((entry) => !isMetadataParam(entry)),
    ['metadata', Object.fromEntries(metadata)],
  ]);
}

const convertSelector = converterOf('Selector');

/** `service` is a service name, or * for all services. */
export function selectorInput(service: string, query: Parsed<typeof SELECTOR>): SelectorInput {
  const services = service === '*' ? [] : [service];
  return runSteps(convertSelector({ services, tags: query.tag, statuses: query.status, ...query }));
}
