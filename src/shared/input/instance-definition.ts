// Parses instance definitions in YAML or JSON: one instance, a list, several documents or an API
// response. The registry validates the values; this module validates the structure, so that a
// misspelled field is never silently dropped.
import type { HealthCheck } from '../schema/gen/rollcall/v1/HealthCheck.ts';
import type { Instance } from '../schema/gen/rollcall/v1/Instance.ts';
import { readCheck, READERS } from './check-definition.ts';
import type { CheckedAddress } from '../model/instance/check-text.ts';
import { MAX_RESTART_TIMEOUT_MS, withRestartTimeout } from '../model/lifecycle/restart-timeout.ts';
import { readMilliseconds } from '../model/values/duration.ts';
import { InputError } from '../model/values/input-error.ts';
import {
  type FieldReader,
  listOf,
  mapOf,
  integerReader,
  oneOf,
  reader,
  readInt64,
  readHost,
  readName,
  readText,
} from '../model/values/fields.ts';
import { foreignFormatError, hclError, isConsulFile } from './foreign-format.ts';
import {
  protoName,
  suggestedField,
  resolveField,
  type MappingSpec,
  type MatchedField,
  matchFields,
  readFields,
} from './named-fields.ts';
import { isRawMap, parseRawDocuments, type RawMap, type RawValue } from './raw-value.ts';
import { MAX_WEIGHT } from '../model/instance/defaults.ts';
import { ZERO_WEIGHT_PROBLEM } from '../model/routing/zero-weight.ts';
import { parseWholeNumber } from '../model/values/whole-number.ts';
import { recordLimitSpecs } from '../model/instance/record-limits.ts';
import { INSTANCE_FIELDS } from '../model/instance/instance-fields.ts';

/** An instance with all required fields. The id is optional. */
export type InstanceDefinition = Instance & {
  readonly service_name: string;
  readonly host: string;
  readonly port: number;
};

const readPort = integerReader(1, 65_535);

const ORIGIN: MappingSpec = {
  readers: { source: readName, agent: readName, details: readText },
  unknownHint: 'an origin has source, agent and details',
};

const TEXT = { type: 'string' } as const;
const ORIGIN_SCHEMA = {
  type: 'object',
  properties: { source: TEXT, agent: TEXT, details: TEXT },
} as const;

const readOrigin = reader(ORIGIN_SCHEMA, (path, value) => {
  if (!isRawMap(value)) throw new InputError(path, 'is not an origin: specify at least source');
  const pathTo = (key: string): string => `${path}.${key}`;
  return readFields<object>(ORIGIN, matchFields(ORIGIN, value, pathTo), pathTo);
});

export const REQUIRED_FIELDS = {
  service_name: 'the name of the service',
  host: 'the address that clients connect to',
  port: 'the port that clients connect to',
} as const;

/** The names of rollcall.v1.Status and Instance.Lifecycle, by number. */
export const STATUS_NAMES = [
  'STATUS_UNSPECIFIED',
  'STARTING',
  'HEALTHY',
  'UNHEALTHY',
  'DRAINING',
] as const;
export const LIFECYCLE_NAMES = ['UNSPECIFIED', 'SERVING', 'STARTING', 'DRAINING'] as const;

const READER_BY_TYPE = {
  ...READERS,
  // The only counts of an instance are its weights.
  count: integerReader(0, MAX_WEIGHT),
  host: readHost,
  status: oneOf(STATUS_NAMES),
  lifecycle: oneOf(LIFECYCLE_NAMES),
  textList: listOf(readText),
  portMap: mapOf(readPort),
  // Parsed last, because checks refer to the instance's host and port.
  checks: reader({ type: 'array', items: {} }, (_path, value) => value),
  int64: readInt64,
  origin: readOrigin,
};

const WEIGHT = integerReader(1, MAX_WEIGHT);

const readWeight = reader(WEIGHT.schema ?? {}, (path, value) => {
  if (parseWholeNumber(readText(path, value)) !== 0) return WEIGHT(path, value);
  throw new InputError(path, ZERO_WEIGHT_PROBLEM);
});

export const INSTANCE_READERS: MappingSpec['readers'] = {
  ...Object.fromEntries(INSTANCE_FIELDS.map(({ name, type }) => [name, READER_BY_TYPE[type]])),
  weight: readWeight,
};

const readRestartTimeout = reader({}, (path, value) => {
  const timeoutMs = readMilliseconds(path, value);
  if (timeoutMs <= MAX_RESTART_TIMEOUT_MS) return timeoutMs;
  throw new InputError(path, 'is too long: use at most 1h');
});

const INSTANCE: MappingSpec = {
  // The restart timeout is stored in the metadata.
  readers: { ...INSTANCE_READERS, restart_timeout_ms: readRestartTimeout },
  aliases: { check: 'checks' },
  suggestions: {
    service: 'service_name',
    name: 'service_name',
    app: 'service_name',
    id: 'instance_id',
    address: 'host',
    ip: 'host',
    hostname: 'host',
    meta: 'metadata',
    labels: 'metadata',
    tag: 'tags',
    health_check: 'checks',
    health_checks: 'checks',
    healthcheck: 'checks',
    probe: 'checks',
    service_version: 'version',
  },
  unknownHint: 'put custom fields in metadata',
};

const WITHOUT_ORIGIN: MappingSpec = {
  ...INSTANCE,
  readers: { ...INSTANCE.readers, port: readPort },
};

/** Throws InputError, or an Error with the position if the text is neither YAML nor JSON. */
export function readInstanceDefinitions(
  text: string,
  readConsulFile?: (file: RawMap) => readonly InstanceDefinition[],
): readonly InstanceDefinition[] {
  try {
    const documents = parseRawDocuments(text);
    const consulFiles = documents.filter(isConsulFile).filter((one) => !isWrapper(one));
    if (readConsulFile !== undefined && consulFiles.length === documents.length) {
      return consulFiles.flatMap((file) => readConsulFile(file));
    }
    const items = documents.flatMap((document) => extractInstances(document));
    return items.map((item, position) =>
      readInstance(items.length === 1 ? '' : `instances[${position}]`, item),
    );
  } catch (error) {
    const problem = hclError(text);
    throw problem === undefined ? error : new InputError('', problem);
  }
}

const isWrapper = (document: RawValue): boolean =>
  isRawMap(document) && (document['instances'] ?? document['instance']) !== undefined;

/** Keys that appear next to `instances` or `instance` in --json output. */
const RESPONSE_KEYS = new Set(['revision', 'age_ms', 'next_page_token', 'all_unhealthy']);

/** Returns the raw instances in a document, for readInstance. Throws InputError. */
export function extractInstances(document: RawValue): readonly RawValue[] {
  if (document === null) return [];
  const foreign = isWrapper(document) ? undefined : foreignFormatError(document);
  if (foreign !== undefined) throw new InputError('', foreign);
  if (!isRawMap(document)) return Array.isArray(document) ? document : [document];
  const { instances, instance, ...others } = document;
  if (instances === undefined && instance === undefined) return [document];
  const isList = instance === undefined || (Array.isArray(instances) && !isRawMap(instance));
  const listed: RawValue | undefined = isList ? instances : [instance];
  if (isPresent(instance) && isPresent(instances))
    throw new InputError('instance', 'cannot be combined with instances: move it into that list');
  if (!Array.isArray(listed)) {
    throw new InputError('instances', 'is not a list: put - before each instance');
  }
  for (const [key, value] of Object.entries(others)) {
    if (isCheckResults(key, value) || !isMisplaced(key, listed)) continue;
    throw new InputError(key, 'is outside the instances: set it in each of them');
  }
  return listed;
}

const isPresent = (value: RawValue = null): boolean =>
  Array.isArray(value) ? value.length > 0 : value !== null;

/**
 * True for the check results in a response, which use the same `checks` key as check definitions.
 */
const isCheckResults = (key: string, value: RawValue): boolean =>
  key === 'checks' &&
  Array.isArray(value) &&
  value.every((item: RawValue) => isRawMap(item) && item['output'] !== undefined);

/**
 * True if a top-level key is an instance field that some instance lacks, and so is probably
 * misplaced. Other keys, such as descriptions or YAML anchors, are ignored.
 */
function isMisplaced(key: string, instances: readonly RawValue[]): boolean {
  if (RESPONSE_KEYS.has(key)) return false;
  const name = protoName(key);
  const field = resolveField(INSTANCE, name) ?? suggestedField(INSTANCE, name);
  if (field === undefined) return false;
  const hasField = (item: RawValue): boolean =>
    isRawMap(item) &&
    Object.keys(item).some((itemKey) => resolveField(INSTANCE, protoName(itemKey)) === field);
  return !instances.every(hasField);
}

/** `path` is '' for a single instance. Throws InputError. */
export function readInstance(path: string, raw: RawValue): InstanceDefinition {
  if (!isRawMap(raw)) {
    throw new InputError(path, 'is not an instance: specify service_name, host and port');
  }
  const pathTo = (key: string): string => (path === '' ? key : `${path}.${key}`);
  const fields = matchFields(INSTANCE, raw, pathTo);
  // Only an instance with an origin may have port 0.
  const spec = fields.has('origin') ? INSTANCE : WITHOUT_ORIGIN;
  const instance = readFields<InstanceDefinition & { restart_timeout_ms: number }>(
    spec,
    fields,
    pathTo,
  );
  for (const [name, what] of Object.entries(REQUIRED_FIELDS)) {
    if (instance[name] === undefined) {
      throw new InputError(pathTo(name), `is missing: specify ${what}`);
    }
  }
  const { checks: _, restart_timeout_ms: timeoutMs, ...given } = instance;
  const definition = withRestartTimeout(given as InstanceDefinition, timeoutMs);
  const checks = readChecks(fields.get('checks'), pathTo, definition);
  return checks.length === 0 ? definition : { ...definition, checks };
}

/** The highest value to which the server's `checks` limit can be set. */
const MAX_CHECKS = recordLimitSpecs.checks.max;
/**
 * Lists up to this length are parsed and left to the server, whose error states its configured
 * limit. Longer lists are rejected while parsing.
 */
const MAX_CHECKS_READ = 64;

function readChecks(
  field: MatchedField | undefined,
  pathTo: (key: string) => string,
  address: CheckedAddress,
): HealthCheck[] {
  if (field === undefined) return [];
  const { key, value } = field;
  if (Array.isArray(value) && value.length > MAX_CHECKS_READ) {
    throw new InputError(pathTo(key), `${value.length} checks, limit ${MAX_CHECKS}`);
  }
  const read: FieldReader<HealthCheck> = (path, one) => readCheck(path, one, address);
  return Array.isArray(value) ? [...listOf(read)(pathTo(key), value)] : [read(pathTo(key), value)];
}
