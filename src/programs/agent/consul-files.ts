// Reads the configuration files of a Consul agent: services, checks, and the host's name, address
// and metadata. A check may name a service of another file.
import { isIP } from 'node:net';
import {
  type CheckDefinition,
  checkFields,
  readAgentCheck,
} from '../../integrations/consul/format/check-definition.ts';
import {
  checksOf,
  servicesOf,
  withPlainBlocks,
} from '../../integrations/consul/format/definition-file.ts';
import { instanceMessage } from '../../integrations/consul/format/instance-message.ts';
import {
  Fields,
  normalize,
  objectSpec,
  readText,
} from '../../integrations/consul/format/json-fields.ts';
import { CONSUL_SOURCE } from '../../shared/model/consul/names.ts';
import {
  registeredCheck,
  type Registration,
  registrationOf,
} from '../../integrations/consul/format/registration.ts';
import {
  readAgentService,
  type ServiceDefinition,
} from '../../integrations/consul/format/service-definition.ts';
import { isRawMap, type RawMap, type RawValue } from '../../shared/input/raw-value.ts';
import { isWildcard } from '../../shared/net/address/address.ts';
import { isTypoOf } from '../../shared/text/nearest-word.ts';
import { InputError } from '../../shared/model/values/input-error.ts';
import { parseAddressTemplate } from './address-template.ts';
import { COMMAND_PORT, type DefinedService, LIMITS } from './host-service.ts';
import { readCommand } from './native-file.ts';

interface FileCheck extends CheckDefinition {
  readonly command?: readonly string[];
  readonly container?: string;
}

export interface ConsulFile {
  readonly file: string;
  readonly services: readonly ServiceDefinition[];
  /** Includes the checks inside the services. A check of the host has no `serviceId`. */
  readonly checks: readonly FileCheck[];
  /** '' if absent. */
  readonly nodeName: string;
  readonly advertiseAddress: string;
  readonly bindAddress: string;
  readonly nodeMeta: ReadonlyMap<string, string>;
}

type Warn = (problem: string) => void;

const DEFINITIONS = ['service', 'services', 'check', 'checks'];
const NODE = objectSpec(['node_name', 'node_meta', 'advertise_addr', 'bind_addr']);
const COMMAND_KEYS = ['args', 'scriptargs', 'script', 'shell', 'dockercontainerid'];
/** Consul's default for commands. */
const COMMAND_TIMEOUT_MS = 30_000;

/** Returns the fields with these names, by name, and the other fields. */
function extract(path: string, value: RawValue, names: readonly string[]): [RawMap, RawMap] {
  if (!isRawMap(value)) throw new InputError(path, 'must be an object');
  const named: [string, RawValue][] = [];
  const others = Object.entries(value).filter(([key, item]) => {
    const name = normalize(key);
    if (names.includes(name) && item !== null && item.length !== 0) named.push([name, item]);
    return !names.includes(name);
  });
  return [Object.fromEntries(named), Object.fromEntries(others)];
}

/** Throws InputError. */
export function readConsulConfig(file: string, document: RawMap, warn: Warn): ConsulFile {
  const [definitions, settings] = extract('', withPlainBlocks(document), DEFINITIONS);
  const [nodeSettings, ignored] = extract('', settings, [...NODE.names.keys()]);
  const keys = Object.keys(ignored);
  for (const key of keys.filter((one) => one !== 'server')) {
    const meant = DEFINITIONS.find((name) => isTypoOf(key, name));
    if (meant !== undefined) throw new InputError(key, `unknown field: use ${meant}`);
  }
  if (keys.length > 0) warn(`ignored settings: ${keys.join(', ')}`);
  const services = servicesOf(definitions).flatMap(([path, value]) =>
    readService(path, value, warn),
  );
  const separate = checksOf(definitions).map(([path, value]) => {
    const check = readCheck(path, value);
    const id = check.id || check.name;
    if (id === undefined) throw new InputError(`${path}.name`, 'is missing: name the check');
    return { ...check, id, name: check.name ?? id };
  });
  const node = new Fields('', nodeSettings, NODE);
  const addressIn = (name: 'advertise_addr' | 'bind_addr'): string => {
    const text = node.text(name).replaceAll(/^\[|\]$/g, '');
    if (parseAddressTemplate(text)) return text;
    if (text !== '' && isIP(text) === 0)
      warn(`${name}: ignored, not an IP address or a supported template: use --host`);
    return isIP(text) === 0 || isWildcard(text) ? '' : text;
  };
  return {
    file,
    services,
    checks: [...services.flatMap(({ checks }) => checks), ...separate],
    nodeName: node.text('node_name'),
    advertiseAddress: addressIn('advertise_addr'),
    bindAddress: addressIn('bind_addr'),
    nodeMeta: node.map('node_meta', readText),
  };
}

function readService(
  path: string,
  value: RawValue,
  warn: Warn,
): readonly (ServiceDefinition & { readonly checks: readonly FileCheck[] })[] {
  const [own, others] = extract(path, value, ['check', 'checks', 'connect', 'kind', 'token']);
  if (own['kind'] && own['kind'] !== 'typical') {
    warn(`${path}: skipped, because proxies and gateways of the service mesh are not supported`);
    return [];
  }
  if (own['connect']) warn(`${path}.connect: ignored, because the service mesh is not supported`);
  if (own['token']) warn(`${path}.token: ignored: the agent uses its own, from --token-file`);
  const service = readAgentService(path, others, 'file');
  const listed = checksOf(own)
    .filter(([, item]) => !isRawMap(item) || Object.keys(item).length > 0)
    .map(([at, item], position, all) => {
      const check = readCheck(`${path}.${at}`, item);
      const id = check.id || `service:${service.id}${all.length === 1 ? '' : `:${position + 1}`}`;
      return { ...check, id, serviceId: service.id };
    });
  return [{ ...service, checks: listed }];
}

function readCheck(path: string, value: RawValue): FileCheck {
  const [own, others] = extract(path, value, COMMAND_KEYS);
  const words = own['args'] ?? own['scriptargs'] ?? own['script'];
  const fields = checkFields(path, others);
  if (words === undefined) return readAgentCheck(fields, true);
  const other = (['HTTP', 'TCP', 'GRPC', 'TTL'] as const).find((kind) => fields.value(kind));
  if (other) throw fields.error(other, 'cannot be combined with a command: use a separate check');
  fields.requiredText('Interval', 'use a value such as 10s');
  const shell = readText(`${path}.shell`, own['shell'] ?? null) || undefined;
  const container = readText(`${path}.docker_container_id`, own['dockercontainerid'] ?? null);
  const command = readCommand(`${path}.args`, words, shell);
  const check = readAgentCheck(checkFields(path, { ...others, tcp: `:${COMMAND_PORT}` }));
  return {
    ...check,
    type: container ? 'docker' : 'script',
    timeoutMs: check.timeoutMs || COMMAND_TIMEOUT_MS,
    command: container ? ['docker', 'exec', container, ...command] : command,
    ...(container && { container }),
  };
}

/** Throws InputError, naming the file. */
export function consulServices(
  files: readonly ConsulFile[],
  address: string,
  defaultNamespace: string,
): readonly DefinedService[] {
  const ids = new Set(['', ...files.flatMap(({ services }) => services.map(({ id }) => id))]);
  for (const { file, checks } of files) {
    const stray = checks.find(({ serviceId }) => !ids.has(serviceId));
    if (stray === undefined) continue;
    const problem = `no file defines the service ${stray.serviceId}: add it, or remove the check`;
    throw new InputError(`${file}: ${stray.path}.service_id`, problem);
  }
  const allChecks = files.flatMap(({ checks }) => checks);
  const define = (file: string, service: ServiceDefinition): DefinedService => {
    const namespace = service.namespace || defaultNamespace;
    const placement = { source: CONSUL_SOURCE, namespace, agent: address, address };
    const own = allChecks.filter(({ serviceId }) => serviceId === service.id);
    return withChecks(file, registrationOf(service, placement, LIMITS), own);
  };
  return files.flatMap(({ file, services }) => services.map((service) => define(file, service)));
}

/** As in Consul, a check replaces an earlier one with its id. */
export function withChecks(
  file: string,
  registration: Registration,
  listed: readonly FileCheck[],
): DefinedService {
  const own = [...new Map(listed.map((check) => [check.id, check])).values()];
  const checks = own.map((check) => {
    const one = registeredCheck(check, registration, registration.agent, LIMITS);
    const { kind } = check.target;
    const type = check.type ?? (kind === 'reported' ? undefined : kind);
    return { ...one, details: { ...one.details, type } };
  });
  const message = instanceMessage({ ...registration, checks });
  const instance = { ...message, instance_id: registration.body.instanceId };
  const local = own.map(({ command, container }) => ({
    command,
    container,
    hasNagiosCodes: true,
    appliesFirstResult: true,
  }));
  return { file, instance, local };
}
