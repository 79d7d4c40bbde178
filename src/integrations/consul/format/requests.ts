// Parses the bodies of Consul's check and catalog writes. Each function throws InputError.
import { InputError } from '../../../shared/model/values/input-error.ts';
import type { RawValue } from '../../../shared/input/raw-value.ts';
import type { CheckStatus } from '../../../core/registry/index.ts';
import {
  type CheckDefinition,
  checkFields,
  readAgentCheck,
  readCatalogCheck,
  readStatus,
  unreservedId,
} from './check-definition.ts';
import type { NodeDetails, TextMap } from '../../../shared/model/consul/details.ts';
import { Fields, objectSpec, readText } from './json-fields.ts';
import {
  checkedAddress,
  lastOfEachId,
  readCatalogService,
  readChecks,
  readNamespace,
  type ServiceDefinition,
} from './service-definition.ts';

type Body = RawValue | undefined;

/** agent/check/register, or a check at `path` in a configuration file. */
export function readCheckRegistration(
  body: Body,
  path = '',
): {
  readonly check: CheckDefinition;
  readonly namespace: string;
} {
  const fields = checkFields(path, body);
  const name = fields.requiredText('Name', 'name the check');
  const check = readAgentCheck(fields);
  const id = check.id || unreservedId(fields.pathTo('Name'), name);
  return { check: { ...check, id }, namespace: readNamespace(fields) };
}

const CHECK_UPDATE = objectSpec(['Status', 'Output']);

export interface CheckUpdate {
  readonly status: CheckStatus;
  readonly output: string;
}

/** agent/check/update. */
export function readCheckUpdate(body: Body): CheckUpdate {
  const fields = new Fields('', body, CHECK_UPDATE);
  const status = readStatus('Status', fields.text('Status'));
  if (status === undefined) {
    throw fields.error('Status', 'is missing: use passing, warning or critical');
  }
  return { status, output: fields.text('Output') };
}

/** A token in the body is ignored: clients that send one there also send it in the request. */
const CATALOG = [
  'Node',
  'Address',
  'Datacenter',
  'Namespace',
  'Partition',
  'WriteRequest',
  'Token',
] as const;
const CATALOG_REGISTER = objectSpec([
  ...CATALOG,
  'ID',
  'NodeMeta',
  'TaggedAddresses',
  'Locality',
  'SkipNodeUpdate',
  'Service',
  'Check',
  'Checks',
]);
const CATALOG_DEREGISTER = objectSpec([...CATALOG, 'ServiceID', 'CheckID']);

/** A node that a request specifies. */
export interface NodeDefinition extends NodeDetails {
  readonly name: string;
  /** May be '' with SkipNodeUpdate. */
  readonly address: string;
}

/** In both catalog requests, an absent string is ''. */
export interface CatalogRegistration {
  readonly datacenter: string;
  readonly namespace: string;
  readonly node: NodeDefinition;
  readonly skipNodeUpdate: boolean;
  /** The ID of `service`, or of the registered service that `checks` belong to, or ''. */
  readonly serviceId: string;
  readonly service: ServiceDefinition | undefined;
  readonly checks: readonly CheckDefinition[];
  readonly nodeChecks: readonly CheckDefinition[];
}

const textMap = (map: ReadonlyMap<string, string>): TextMap | undefined =>
  map.size === 0 ? undefined : Object.fromEntries(map);

export function readCatalogRegistration(body: Body): CatalogRegistration {
  const fields = new Fields('', body, CATALOG_REGISTER);
  const name = fields.requiredText('Node', 'name the node');
  const skipNodeUpdate = fields.flag('SkipNodeUpdate');
  if (!skipNodeUpdate) fields.requiredText('Address', "set the node's address, or SkipNodeUpdate");
  const rawService = fields.value('Service');
  const service = rawService === undefined ? undefined : readCatalogService('Service', rawService);
  const all = lastOfEachId(readChecks(fields, readCatalogCheck));
  const checks = all.filter((check) => check.serviceId !== '');
  const nodeChecks = all.filter((check) => check.serviceId === '');
  const serviceId = service?.id ?? checks[0]?.serviceId ?? '';
  const stray = checks.find((check) => check.serviceId !== serviceId);
  if (stray !== undefined) {
    const problem = 'names a second service: send one request for each service';
    throw new InputError(`${stray.path}.ServiceID`, problem);
  }
  const node = {
    name,
    id: fields.text('ID') || undefined,
    address: checkedAddress('Address', fields.text('Address')),
    meta: textMap(fields.map('NodeMeta', readText)),
    taggedAddresses: textMap(fields.map('TaggedAddresses', readText)),
  };
  const datacenter = fields.text('Datacenter');
  const namespace = readNamespace(fields) || (service?.namespace ?? '');
  return { datacenter, namespace, node, skipNodeUpdate, serviceId, service, checks, nodeChecks };
}

export interface CatalogDeregistration {
  readonly datacenter: string;
  readonly namespace: string;
  readonly node: string;
  readonly serviceId: string;
  readonly checkId: string;
}

export function readCatalogDeregistration(body: Body): CatalogDeregistration {
  const fields = new Fields('', body, CATALOG_DEREGISTER);
  return {
    datacenter: fields.text('Datacenter'),
    namespace: readNamespace(fields),
    node: fields.requiredText('Node', 'name the node'),
    serviceId: fields.text('ServiceID'),
    checkId: fields.text('CheckID'),
  };
}
