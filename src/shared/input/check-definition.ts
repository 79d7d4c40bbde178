// Parses a health check definition: a shorthand string (check-text.ts), or a mapping with the
// fields of HealthCheck in registry.proto.
import { defined } from '../lib/assert.ts';
import { messageOf } from '../lib/errors.ts';
import type { HealthCheck } from '../schema/gen/rollcall/v1/HealthCheck.ts';
import {
  CHECK_KEYWORDS,
  type CheckedAddress,
  CHECK_EXAMPLES,
  type Target,
  parseTarget,
  parseShorthand,
} from '../model/instance/check-text.ts';
import { InputError } from '../model/values/input-error.ts';
import { readMilliseconds } from '../model/values/duration.ts';
import {
  type FieldReader,
  listOf,
  mapOf,
  readHost,
  integerReader,
  oneOf,
  readName,
  readBoolean,
  readText,
} from '../model/values/fields.ts';
import { protoName, type MappingSpec, matchFields, readFields } from './named-fields.ts';
import { isRawMap, parseRawDocuments, type RawValue } from './raw-value.ts';
import {
  CHECK_FIELDS,
  type CheckFieldType,
  type CheckKind,
  type CheckPart,
  FIELDS_OF,
} from '../model/instance/check-fields.ts';
import { CHECK_STATUS_NAMES } from '../model/instance/stored-check.ts';

const asIs = (_path: string, value: RawValue): RawValue => value;

/** The reader for each type in the field table. */
export const READERS = {
  text: readText,
  name: readName,
  pem: readText,
  // Responses contain an empty address for a check that probes the instance's host.
  address: (path, value) => (value === '' ? '' : readHost(path, value)),
  // A string such as `200-299,401`, or a list of codes and ranges.
  statusCodes: (path, value) =>
    Array.isArray(value) ? listOf(readName)(path, value).join(',') : readName(path, value),
  port: integerReader(0, 65_535),
  // The uint32 maximum; the registry's limits are lower, and some are configurable.
  count: integerReader(0, 2 ** 32 - 1),
  milliseconds: readMilliseconds,
  boolean: readBoolean,
  textMap: mapOf(readText),
  checkStatus: oneOf(CHECK_STATUS_NAMES),
} satisfies Record<CheckFieldType, FieldReader>;

const readersOf = (part: CheckPart): MappingSpec['readers'] =>
  Object.fromEntries(
    CHECK_FIELDS.filter((one) => part in one.in).map(({ name, type }) => [name, READERS[type]]),
  );
const namesOf = (kind: CheckKind): string =>
  Object.keys(readersOf(kind))
    .join(', ')
    .replace(/, (?=\w+$)/, ' and ');

/** Shows where a field of an HTTP check belongs. */
const NESTING_SUGGESTIONS = FIELDS_OF.http.map(({ name, type, needs }) => [
  name,
  `http: {path: …, ${needs === 'tls' ? 'tls: true, ' : ''}${name}: ${type === 'boolean' || '…'}}`,
]);
const TLS_SUGGESTIONS = {
  verify: 'tls_verify',
  tls_skip_verify: 'tls_verify, which is false by default',
  ca: 'tls_ca',
  ca_file: 'tls_ca, with the content of the file',
  tls_ca_file: 'tls_ca, with the content of the file',
  server_name: 'tls_server_name',
  sni: 'tls_server_name',
};

const CHECK: MappingSpec = {
  readers: {
    ...readersOf('check'),
    ...Object.fromEntries([...CHECK_KEYWORDS.keys()].map((keyword) => [keyword, asIs])),
    // The oneof discriminator, which appears in the API's own responses.
    kind: oneOf(['HTTP', 'TCP', 'GRPC', 'REPORTED']),
  },
  suggestions: {
    ...Object.fromEntries(NESTING_SUGGESTIONS),
    id: 'name',
    url: 'http',
    type: 'http, tcp, grpc or reported',
    status: 'initial_status',
    path: 'http: {path: …}',
    header: 'http: {path: …, headers: …}',
    service: 'grpc: {service: …}',
    grpc_use_tls: 'grpc: {tls: true}',
    port: 'tcp: {port: …}',
    failures: 'failures_to_unhealthy',
    failures_before_critical: 'failures_to_unhealthy',
    successes: 'successes_to_healthy',
    success_before_passing: 'successes_to_healthy',
    ttl: 'reported: {ttl: …}, or ttl_ms on the instance',
    ttl_ms: 'reported: {ttl_ms: …}, or ttl_ms on the instance',
    deregister_critical_service_after: 'deregister_after',
  },
  unknownHint: 'a check has http, tcp, grpc or reported, name, interval, timeout and thresholds',
};
const HTTP: MappingSpec = {
  readers: readersOf('http'),
  suggestions: {
    header: 'headers',
    https: 'tls',
    url: 'path',
    status: 'expected_statuses',
    statuses: 'expected_statuses',
    status_codes: 'expected_statuses',
    redirects: 'max_redirects',
    follow_redirects: 'max_redirects',
    expected_body: 'body_contains',
    ...TLS_SUGGESTIONS,
  },
  unknownHint: `an HTTP check has ${namesOf('http')}`,
};
const SPECS: Readonly<Record<CheckKind, MappingSpec>> = {
  http: HTTP,
  tcp: { readers: readersOf('tcp'), unknownHint: 'a TCP check has a port' },
  grpc: {
    readers: readersOf('grpc'),
    suggestions: { name: 'service', ...TLS_SUGGESTIONS },
    unknownHint: `a gRPC check has ${namesOf('grpc')}`,
  },
  reported: { readers: readersOf('reported'), unknownHint: 'a reported check has a ttl' },
};

/** Throws InputError. */
export function readCheck(path: string, value: RawValue, address: CheckedAddress): HealthCheck {
  if (!isRawMap(value)) return parseShorthand(path, readText(path, value), address);
  const pathTo = (key: string): string => `${path}.${key}`;
  const fields = matchFields(CHECK, value, pathTo);
  const read = readFields<HealthCheck>(CHECK, fields, pathTo);
  const common = Object.entries(read).filter(([name]) => !isKeyword(name) && name !== 'kind');
  const keyword = keywordOf(path, value, [...fields.keys()]);
  const field = fields.get(keyword);
  const probed = { ...address, host: read.address || address.host };
  const target = readTarget(pathTo(field?.key ?? keyword), keyword, field?.value ?? '', probed);
  return { ...Object.fromEntries(common), ...target };
}

/** Reads a flag or a label: the shorthand, or a mapping in braces. Throws InputError. */
export function readCheckText(path: string, text: string, address: CheckedAddress): HealthCheck {
  try {
    const [definition = null] = text.trimStart().startsWith('{') ? parseRawDocuments(text) : [text];
    return readCheck(path, definition, address);
  } catch (error) {
    if (error instanceof InputError && error.field !== '') throw error;
    throw new InputError(path, messageOf(error));
  }
}

const isKeyword = (name: string): boolean => CHECK_KEYWORDS.has(name);

/** Finds the check type. A key without a value, as in the YAML `- tcp:`, also counts. */
function keywordOf(
  path: string,
  raw: Readonly<Record<string, RawValue>>,
  fieldNames: readonly string[],
): string {
  const named = fieldNames.filter(isKeyword);
  const keywords = named.length > 0 ? named : Object.keys(raw).map(protoName).filter(isKeyword);
  const [keyword, other] = keywords;
  if (keyword === undefined || (named.length === 0 && other !== undefined)) {
    throw new InputError(path, `has no check type: use ${CHECK_EXAMPLES}`);
  }
  if (other === undefined) return keyword;
  throw new InputError(path, `has both ${keyword} and ${other}: use a separate check for each`);
}

function readTarget(
  path: string,
  keyword: string,
  value: RawValue,
  address: CheckedAddress,
): Target {
  const { kind, tls } = defined(CHECK_KEYWORDS.get(keyword), 'the keyword is a known check type');
  if (!isRawMap(value)) {
    const text = readText(path, value);
    const [scheme = ''] = /^[a-z]+(?=:)/i.exec(text.trim()) ?? [];
    const given = CHECK_KEYWORDS.get(scheme.toLowerCase());
    if (given === undefined) return parseTarget(path, keyword, text, address);
    if (given.kind === kind && (given.tls || !tls)) return parseShorthand(path, text, address);
    throw new InputError(
      path,
      `has scheme ${scheme}, which conflicts with the key ${keyword}: use only one of them`,
    );
  }
  if (tls) {
    throw new InputError(path, `has nested fields: use ${kind} with tls: true instead`);
  }
  const spec = SPECS[kind];
  const pathTo = (key: string): string => `${path}.${key}`;
  const fields = readFields(spec, matchFields(spec, value, pathTo), pathTo);
  if (fields['tls_verify'] === false && Boolean(fields['tls_ca'])) {
    throw new InputError(
      pathTo('tls_ca'),
      'turns verification on: remove either it or tls_verify: false',
    );
  }
  return { [kind]: fields };
}
