// Reads the services in a Consul agent's JSON configuration file, for `rollcall register --file`.
// Each becomes the instance that a client on the service's host would register through the API.
import { InputError } from '../../../shared/model/values/input-error.ts';
import type { InstanceDefinition } from '../../../shared/input/instance-definition.ts';
import type { RawMap, RawValue } from '../../../shared/input/raw-value.ts';
import { plainHost } from './check-probe.ts';
import { instanceMessage } from './instance-message.ts';
import { CONSUL_SOURCE } from '../../../shared/model/consul/names.ts';
import { type MappingLimits, registeredCheck, registrationOf } from './registration.ts';
import { readCheckRegistration } from './requests.ts';
import { lastOfEachId, readAgentService } from './service-definition.ts';

/** Ignores the agent's other settings. Throws InputError. */
export function readConsulFile(file: RawMap, limits: MappingLimits): readonly InstanceDefinition[] {
  const services = itemsOf(file, 'service').map(([path, value]) => {
    const service = readAgentService(path, value);
    if (service.address !== '') return service;
    const fix = 'set it, or run rollcall agent --config-dir on the host';
    throw new InputError(`${path}.address`, `is missing: ${fix}`);
  });
  const separate = itemsOf(file, 'check').map(([path, value]) => {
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

/** The values under a key and under its plural, each with its path. */
export const itemsOf = (file: RawMap, singular: string): readonly (readonly [string, RawValue])[] =>
  [singular, `${singular}s`].flatMap((key): (readonly [string, RawValue])[] => {
    const value = file[key] ?? [];
    if (!Array.isArray(value)) return [[key, value]];
    return value.map((item: RawValue, at) => [`${key}[${at}]`, item]);
  });
