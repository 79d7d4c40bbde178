// Parses a service definition (routing.proto, Definition). The registry validates the values; this
// module validates the structure, so that a misspelled field is never silently dropped.
import type { Definition } from '../schema/gen/rollcall/v1/Definition.ts';
import type { PortMap } from '../schema/gen/rollcall/v1/PortMap.ts';
import type { Selector } from '../schema/gen/rollcall/v1/Selector.ts';
import type { Subset } from '../schema/gen/rollcall/v1/Subset.ts';
import { InputError } from '../model/values/input-error.ts';
import {
  type FieldReader,
  integerReader,
  listOf,
  mapOf,
  oneOf,
  quoted,
  readBoolean,
  reader,
  readName,
  readText,
} from '../model/values/fields.ts';
import { type MappingSpec, matchFields, readFields } from './named-fields.ts';
import { isRawMap, type RawValue } from './raw-value.ts';
import { parseWholeNumber } from '../model/values/whole-number.ts';
import type { CallPolicy } from '../schema/gen/rollcall/v1/CallPolicy.ts';
import { POLICY_LIMITS } from '../model/routing/call-policy.ts';
import { readMilliseconds } from '../model/values/duration.ts';

export const pathTo = (path: string, key: string): string => (path === '' ? key : `${path}.${key}`);

interface MessageSpec<Message> extends Omit<MappingSpec, 'readers'> {
  readonly readers: Readonly<Record<keyof Message, FieldReader>>;
  readonly required?: readonly (keyof Message & string)[];
  /** A valid value, for error messages. */
  readonly example: string;
}

export function messageReader<Message extends object>(
  spec: MessageSpec<Message>,
): FieldReader<Message> {
  const fields = Object.entries<FieldReader>(spec.readers);
  const properties = Object.fromEntries(fields.map(([name, { schema }]) => [name, schema ?? {}]));
  return reader({ type: 'object', properties }, (path, raw) => {
    if (!isRawMap(raw)) throw new InputError(path, `is not a mapping, as in ${spec.example}`);
    const inner = (key: string): string => pathTo(path, key);
    const message = readFields<Message>(spec, matchFields(spec, raw, inner), inner);
    const missing = spec.required?.find((name) => message[name] === undefined);
    if (missing === undefined) return message as Message;
    throw new InputError(inner(missing), `is missing: use the form ${spec.example}`);
  });
}

/** Also accepts a single name. */
const readNames = reader(listOf(readName).schema ?? {}, (path, value) =>
  typeof value === 'string' ? [readName(path, value)] : listOf(readName)(path, value),
);

/** Accepts 10 and 10%. */
export const readPercent = reader({ type: 'integer', minimum: 0, maximum: 100 }, (path, value) => {
  const text = readText(path, value);
  const percent = parseWholeNumber(text.replace(/%\s*$/, ''));
  if (percent !== undefined && percent >= 0 && percent <= 100) return percent;
  throw new InputError(path, `${quoted(text)} is not a whole percentage, 0 to 100`);
});

const readVersion = reader({ type: 'string', format: 'int64' }, (path, value) => {
  const text = readName(path, value);
  if (/^\d{1,15}$/.test(text)) return text;
  throw new InputError(
    path,
    `${quoted(text)} is not a definition version (an integer): to select a version of the instances, use selector.version`,
  );
});

const readSelector = messageReader<Selector>({
  readers: {
    namespace: readName,
    services: readNames,
    healthy_only: readBoolean,
    tags: listOf(readText),
    metadata: mapOf(readText),
    zone: readText,
    region: readText,
    version: readText,
    statuses: listOf(oneOf(['STARTING', 'HEALTHY', 'UNHEALTHY', 'DRAINING'])),
  },
  suggestions: {
    labels: 'metadata',
    match_labels: 'metadata',
    meta: 'metadata',
    from: 'services',
    tag: 'tags',
  },
  unknownHint: 'put labels in metadata, as in {metadata: {app: payment}}',
  example: '{metadata: {app: payment}}',
});

const readPortMap = messageReader<PortMap>({
  readers: {
    name: readName,
    port: integerReader(1, 65_535),
    target_port: integerReader(0, 65_535),
    target_name: readName,
  },
  required: ['port'],
  suggestions: { target: 'target_port' },
  unknownHint: 'valid fields: name, port, target_port, target_name',
  example: '{port: 80, target_port: 8080}',
});

const readSubset = messageReader<Subset>({
  readers: { selector: readSelector, percent: readPercent },
  // An omitted percentage would mean 0, which takes the subset out of rotation.
  required: ['selector', 'percent'],
  suggestions: { weight: 'percent', percentage: 'percent' },
  unknownHint: 'put conditions in selector, as in {selector: {version: v2}, percent: 10}',
  example: '{selector: {version: v2}, percent: 10}',
});

const readCallPolicy = messageReader<CallPolicy>({
  readers: {
    protocol: reader({ type: 'string' }, (path, value) => readName(path, value).toLowerCase()),
    timeout_ms: readMilliseconds,
    max_attempts: integerReader(0, POLICY_LIMITS.max_attempts),
    ejection_failures: integerReader(0, POLICY_LIMITS.ejection_failures),
    ejection_ms: readMilliseconds,
  },
  suggestions: { retries: 'max_attempts', attempts: 'max_attempts' },
  unknownHint: 'valid fields: protocol, timeout_ms, max_attempts, ejection_failures, ejection_ms',
  example: '{timeout_ms: 2s, max_attempts: 3}',
});

const PROTECT = oneOf(['ON', 'OFF', 'DEFAULT']);
const PROTECT_ALIASES: ReadonlyMap<string, NonNullable<Definition['protect']>> = new Map([
  ['true', 'ON'],
  ['yes', 'ON'],
  ['false', 'OFF'],
  ['no', 'OFF'],
  // As in exported definitions.
  ['unspecified', 'UNSPECIFIED'],
] as const);

export const readProtect = reader(
  { type: 'string', enum: ['on', 'off', 'default'] },
  (path, value) =>
    PROTECT_ALIASES.get(readText(path, value).trim().toLowerCase()) ?? PROTECT(path, value),
);

/**
 * Reads a definition. Its name is optional, because an HTTP request has it in the path. Throws
 * InputError.
 */
export const readDefinition = messageReader<Definition>({
  readers: {
    namespace: readName,
    name: readName,
    selector: readSelector,
    ports: listOf(readPortMap),
    split: listOf(readSubset),
    failover: readNames,
    min_healthy: integerReader(0, 2 ** 32 - 1),
    call_policy: readCallPolicy,
    protect: readProtect,
    last_resort_ms: readMilliseconds,
    version: readVersion,
    // Set by the registry, and so present in exported definitions.
    status: reader({ type: 'object' }, () => undefined),
  },
  suggestions: {
    service: 'name',
    service_name: 'name',
    subsets: 'split',
    select: 'selector',
    policy: 'call_policy',
    protected: 'protect',
    protection: 'protect',
  },
  unknownHint:
    'valid fields: namespace, name, selector, ports, split, failover, min_healthy, call_policy, protect, last_resort_ms, version',
  example: '{name: payment, selector: {metadata: {app: payment}}}',
});

/** The keys next to `definition` or `definitions` in API responses. */
const RESPONSE_KEYS = new Set(['revision', 'healthy', 'total', 'next_page_token']);

/** Returns the value of `key` if `document` is an API response with that key. */
export function unwrapResponse(
  document: RawValue,
  key: 'definition' | 'definitions',
): RawValue | undefined {
  if (!isRawMap(document) || document[key] === undefined) return undefined;
  const stray = Object.keys(document).find((other) => other !== key && !RESPONSE_KEYS.has(other));
  if (stray === undefined) return document[key];
  throw new InputError(stray, `is not allowed next to ${key}`);
}
