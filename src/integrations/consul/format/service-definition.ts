// Parses a Consul service: the body of agent/service/register, an entry of a configuration file, or
// the Service of catalog/register.
import { hostProblem } from '../../../shared/model/values/host.ts';
import { InputError } from '../../../shared/model/values/input-error.ts';
import type { RawValue } from '../../../shared/input/raw-value.ts';
import { isWildcard } from '../../../shared/net/address/address.ts';
import { type CheckDefinition, checkFields, readAgentCheck } from './check-definition.ts';
import { plainHost } from './check-probe.ts';
import type { TaggedAddresses } from '../../../shared/model/consul/details.ts';
import type { Locality, NamedPort, Weights } from './entry-types.ts';
import { Fields, objectSpec, readText, shown } from './json-fields.ts';
import { serviceLabel } from '../../../shared/model/consul/names.ts';

/** A service as the client defined it. */
export interface ServiceDefinition {
  readonly id: string;
  readonly name: string;
  /** '' if the definition names none. */
  readonly namespace: string;
  /** '' for the node's address. */
  readonly address: string;
  readonly port: number;
  readonly ports: readonly NamedPort[];
  readonly tags: readonly string[];
  readonly meta: ReadonlyMap<string, string>;
  readonly weights: Weights;
  readonly taggedAddresses: TaggedAddresses | undefined;
  readonly tagOverride: boolean;
  readonly locality: Locality | undefined;
}

const MESH = 'the service mesh is not supported: remove this field, or keep the service in Consul';
const UNSUPPORTED = {
  Kind: MESH,
  Proxy: MESH,
  Connect: MESH,
  SocketPath: 'Unix sockets are not supported: use Address and Port',
  PeerName: 'cluster peering is not supported: remove this field',
};
const COMMON = [
  'ID',
  'Address',
  'Port',
  'Ports',
  'Tags',
  'Meta',
  'Weights',
  'TaggedAddresses',
  'EnableTagOverride',
  'Locality',
  'Namespace',
  'Partition',
] as const;
const AGENT_SERVICE = objectSpec([...COMMON, 'Name', 'Check', 'Checks', 'Token'], UNSUPPORTED);
/** A client may send back what it has read, so the read-only fields are accepted. */
const CATALOG_SERVICE = objectSpec(
  [...COMMON, 'Service', 'Datacenter', 'ContentHash', 'CreateIndex', 'ModifyIndex'],
  UNSUPPORTED,
);
const WEIGHTS = objectSpec(['Passing', 'Warning']);
const LOCALITY = objectSpec(['Region', 'Zone']);
const TAGGED_ADDRESS = objectSpec(['Address', 'Port']);
const NAMED_PORT = objectSpec(['Name', 'Port', 'Default']);
const MAX_UINT16 = 65_535;
const MAX_NAME_LENGTH = 1024;
const DEFAULT_WEIGHTS: Weights = { Passing: 1, Warning: 1 };

type ServiceFields = Pick<
  Fields<(typeof COMMON)[number]>,
  'text' | 'flag' | 'integer' | 'list' | 'map' | 'object' | 'error' | 'pathTo'
>;

export interface AgentServiceDefinition extends ServiceDefinition {
  /** Each has an id, and no two have the same. */
  readonly checks: readonly CheckDefinition[];
}

/**
 * Throws InputError. `path` is '' for a request's body. Consul reads a file differently from a
 * request: each weight defaults to 1, and `checks` is numbered before `check`.
 */
export function readAgentService(
  path: string,
  value: RawValue | undefined,
  source: 'request' | 'file' = 'request',
): AgentServiceDefinition {
  const fields = new Fields(path, value, AGENT_SERVICE);
  const name = fields.requiredText('Name', 'name the service');
  const service = readService(fields, name, readWeights(fields, source === 'file' ? 1 : 0));
  if (service.weights.Passing === 0) {
    throw new InputError(fields.pathTo('Weights.Passing'), 'must be at least 1');
  }
  const checks = readChecks(fields, (at, item) => readAgentCheck(checkFields(at, item)), source);
  const named = checks.map((check, at) => {
    const suffix = checks.length === 1 ? '' : `:${at + 1}`;
    return { ...check, id: check.id || `service:${service.id}${suffix}` };
  });
  return { ...service, checks: lastOfEachId(named) };
}

/** Shorter lists are left to the registry, whose error states its configured limit. */
const MAX_CHECKS_READ = 64;

/** Reads Check and Checks as one list. */
export function readChecks(
  fields: Pick<Fields<'Check' | 'Checks'>, 'value' | 'list' | 'pathTo'>,
  read: (path: string, value: RawValue) => CheckDefinition,
  source: 'request' | 'file' = 'request',
): readonly CheckDefinition[] {
  const listed = fields.value('Checks');
  if (Array.isArray(listed) && listed.length > MAX_CHECKS_READ) {
    throw new InputError(fields.pathTo('Checks'), `${listed.length} checks are too many`);
  }
  const single = fields.value('Check');
  const one = single === undefined ? [] : [read(fields.pathTo('Check'), single)];
  const others = fields.list('Checks', read);
  return source === 'file' ? [...others, ...one] : [...one, ...others];
}

export const lastOfEachId = (checks: readonly CheckDefinition[]): readonly CheckDefinition[] =>
  checks.length < 2 ? checks : [...new Map(checks.map((check) => [check.id, check])).values()];

export function readCatalogService(path: string, value: RawValue): ServiceDefinition {
  const fields = new Fields(path, value, CATALOG_SERVICE);
  const name = fields.requiredText('Service', 'name the service');
  // Go's client sends zero weights if the application sets none.
  const weights = readWeights(fields, 0);
  return readService(fields, name, weights.Passing === 0 ? DEFAULT_WEIGHTS : weights);
}

function readWeights(fields: ServiceFields, absent: number): Weights {
  const weights = fields.object('Weights', WEIGHTS);
  if (weights === undefined) return DEFAULT_WEIGHTS;
  const read = (name: keyof Weights): number =>
    weights.text(name) === '' ? absent : weights.integer(name, MAX_UINT16);
  return { Passing: read('Passing'), Warning: read('Warning') };
}

function readService(fields: ServiceFields, name: string, weights: Weights): ServiceDefinition {
  const tagged = fields.map('TaggedAddresses', (path, value) => {
    const one = new Fields(path, value, TAGGED_ADDRESS);
    return { Address: one.text('Address'), Port: one.integer('Port', MAX_UINT16) };
  });
  const locality = fields.object('Locality', LOCALITY);
  if (Math.max(name.length, fields.text('ID').length) > MAX_NAME_LENGTH) {
    throw fields.error('ID', `the ID and the name may have at most ${MAX_NAME_LENGTH} characters`);
  }
  return {
    id: fields.text('ID') || name,
    name,
    namespace: readNamespace(fields),
    address: checkedAddress(fields.pathTo('Address'), fields.text('Address')),
    port: fields.integer('Port', MAX_UINT16),
    ports: readPorts(fields),
    tags: fields.list('Tags', readText),
    meta: readMeta(fields),
    weights,
    taggedAddresses: tagged.size === 0 ? undefined : Object.fromEntries(tagged),
    tagOverride: fields.flag('EnableTagOverride'),
    locality: locality && { Region: locality.text('Region'), Zone: locality.text('Zone') },
  };
}

function readPorts(fields: ServiceFields): readonly NamedPort[] {
  const ports = fields.list('Ports', (path, value) => {
    const one = new Fields(path, value, NAMED_PORT);
    const Name = one.requiredText('Name', 'name the port');
    return { Name, Port: one.integer('Port', MAX_UINT16), Default: one.flag('Default') };
  });
  if (new Set(ports.map(({ Name }) => serviceLabel(Name))).size < ports.length) {
    throw fields.error('Ports', 'two ports have the same name: rename one of them');
  }
  const [main, other] = ports.filter(({ Default }) => Default);
  if (ports.length > 0 && (main === undefined || other !== undefined)) {
    throw fields.error('Ports', 'set Default on exactly one port');
  }
  if (main !== undefined && ![0, main.Port].includes(fields.integer('Port', MAX_UINT16))) {
    throw fields.error('Port', 'differs from the default in Ports: remove it');
  }
  return ports;
}

/** Also rejects a partition other than the default one. */
export function readNamespace(
  fields: Pick<Fields<'Namespace' | 'Partition'>, 'text' | 'error'>,
): string {
  if (!['', 'default'].includes(fields.text('Partition'))) {
    throw fields.error('Partition', 'admin partitions are not supported: remove it');
  }
  return fields.text('Namespace');
}

/** Returns the address as it was written, which may be ''. */
export function checkedAddress(path: string, address: string): string {
  if (address === '') return address;
  const host = plainHost(address);
  const problem = isWildcard(host)
    ? 'is a wildcard address: use the address that clients connect to'
    : hostProblem(host);
  if (problem !== undefined) throw new InputError(path, problem);
  return address;
}

/** Applies Consul's rules for keys, so that the same registration also works after a rollback. */
function readMeta(fields: ServiceFields): ReadonlyMap<string, string> {
  const meta = fields.map('Meta', readText);
  for (const key of meta.keys()) {
    if (/^(?!consul-)[\w-]+$/.test(key)) continue;
    const rule = 'use only letters, digits, - and _, and do not begin with consul-';
    throw fields.error('Meta', `invalid key "${shown(key)}": ${rule}`);
  }
  return meta;
}
