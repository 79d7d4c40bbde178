// Reads the services in a Consul agent's JSON configuration file, for `rollcall register --file`.
// Each becomes the instance that a client on the service's host would register through the API.
import { InputError } from '../../../shared/model/values/input-error.ts';
import type { InstanceDefinition } from '../../../shared/input/instance-definition.ts';
import { isRawMap, type RawMap, type RawValue } from '../../../shared/input/raw-value.ts';
import { plainHost } from './check-probe.ts';
import { instanceMessage } from './instance-message.ts';
import { normalize } from './json-fields.ts';
import { CONSUL_SOURCE } from '../../../shared/model/consul/names.ts';
import { type MappingLimits, registeredCheck, registrationOf } from './registration.ts';
import { readCheckRegistration } from './requests.ts';
import { lastOfEachId, readAgentService } from './service-definition.ts';

/** Ignores the agent's other settings. Throws InputError. */
export function readConsulFile(
  document: RawMap,
  limits: MappingLimits,
): readonly InstanceDefinition[] {
  const file = withPlainBlocks(document);
  const services = servicesOf(file).map(([path, value]) => {
    const service = readAgentService(path, value, 'file');
    if (service.address !== '') return service;
    const fix = 'set it, or run rollcall agent --config-dir on the host';
    throw new InputError(`${path}.address`, `is missing: ${fix}`);
  });
  const separate = checksOf(file).map(([path, value]) => {
    const { check } = readCheckRegistration(value, path);
    if (services.some(({ id }) => id === check.serviceId)) return check;
    throw new InputError(
      `${path}.service_id`,
      'is not in this file: move the check to its service',
    );
  });
  return services.map((service) => {
    const { id, namespace } = service;
    const address = plainHost(service.address);
    const placement = { source: CONSUL_SOURCE, namespace, agent: address, address };
    const registration = registrationOf(service, placement, limits);
    const own = separate.filter(({ serviceId }) => serviceId === id);
    const checks = lastOfEachId([...service.checks, ...own]).map((check) =>
      registeredCheck(check, registration, address, limits),
    );
    return instanceMessage({ ...registration, checks });
  });
}

/** The fields whose value is a list of objects. */
const BLOCK_LISTS = new Set(['services', 'checks', 'ports']);

/**
 * HCL does not distinguish an object from a list of one object, and its converters write the list.
 * Gives each value the form that its field has in a request.
 */
export function withPlainBlocks(file: RawMap): RawMap {
  const plain = (value: RawValue): RawValue => (isRawMap(value) ? withPlainBlocks(value) : value);
  const fields = Object.entries(file).map(([key, value]): [string, RawValue] => {
    if (value === null || typeof value === 'string') return [key, value];
    if (isRawMap(value) && Object.keys(value).length === 0) return [key, value];
    const items = (isRawMap(value) ? [value] : value).map(plain);
    const [first = null] = items;
    const isObject = items.length === 1 && isRawMap(first) && !BLOCK_LISTS.has(normalize(key));
    return [key, isObject || items.length === 0 ? first : items];
  });
  return Object.fromEntries(fields);
}

type Items = readonly (readonly [path: string, value: RawValue])[];

const itemsOf = (file: RawMap, key: string): Items => {
  const value = file[key] ?? [];
  if (!Array.isArray(value)) return [[key, value]];
  return value.map((item: RawValue, at) => [`${key}[${at}]`, item]);
};

export const servicesOf = (file: RawMap): Items => [
  ...itemsOf(file, 'service'),
  ...itemsOf(file, 'services'),
];

/** In Consul's order, which decides their default ids, and which of two with one id applies. */
export const checksOf = (parent: RawMap): Items => [
  ...itemsOf(parent, 'checks'),
  ...itemsOf(parent, 'check'),
];
