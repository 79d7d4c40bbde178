// Parses the responses of Consul that the mirror reads. Go encodes an empty list or map as null, and
// each version adds fields, so an absent field has its zero value. A wrong type throws a TypeError.
import type { TaggedAddresses, TextMap } from '../../../shared/model/consul/details.ts';
import type { ConsulStatus } from '../format/entry-types.ts';
import type { ServiceDefinition } from '../format/service-definition.ts';

export interface CatalogNode {
  readonly name: string;
  readonly id: string;
  readonly address: string;
  readonly meta: TextMap;
  readonly taggedAddresses: TextMap;
}

/** Omits Output, which changes with every probe and can contain the check's URL and response. */
export interface CatalogCheck {
  readonly node: string;
  readonly id: string;
  readonly name: string;
  readonly status: ConsulStatus;
  readonly notes: string;
  readonly type: string;
  /** Both are '' for a check of the node. */
  readonly serviceId: string;
  readonly serviceName: string;
}

export interface CatalogInstance {
  readonly node: CatalogNode;
  readonly service: ServiceDefinition;
  /** '' unless the service is a proxy or a gateway of the mesh. */
  readonly kind: string;
  readonly isMeshNative: boolean;
  readonly checks: readonly CatalogCheck[];
}

type Json = Readonly<Record<string, unknown>>;

function object(value: unknown): Json {
  if (typeof (value ?? {}) !== 'object' || Array.isArray(value))
    throw new TypeError('expected an object');
  return (value ?? {}) as Json;
}

export function list(value: unknown): readonly unknown[] {
  const items = value ?? [];
  if (!Array.isArray(items)) throw new TypeError('expected a list');
  return items;
}

function text(value: unknown = ''): string {
  if (typeof value !== 'string') throw new TypeError('expected a string');
  return value;
}

function integer(value: unknown = 0): number {
  if (typeof value !== 'number' || !Number.isSafeInteger(value))
    throw new TypeError('expected an integer');
  return value;
}

const pairs = <T>(value: unknown, read: (item: unknown) => T): [string, T][] =>
  Object.entries(object(value)).map(([key, item]) => [key, read(item)]);

export const parseTexts = (json: unknown): readonly string[] => list(json).map((one) => text(one));

/** catalog/services: the tags of each service. */
export const parseServices = (json: unknown): ReadonlyMap<string, readonly string[]> =>
  new Map(pairs(json, parseTexts));

export const parseNodes = (json: unknown): readonly CatalogNode[] => list(json).map(parseNode);
export const parseChecks = (json: unknown): readonly CatalogCheck[] => list(json).map(parseCheck);
/** health/service. */
export const parseInstances = (json: unknown): readonly CatalogInstance[] =>
  list(json).map(parseInstance);

function parseNode(json: unknown): CatalogNode {
  const { Node, ID, Address, Meta, TaggedAddresses: tagged } = object(json);
  return {
    name: text(Node),
    id: text(ID),
    address: text(Address),
    meta: Object.fromEntries(pairs(Meta, text)),
    taggedAddresses: Object.fromEntries(pairs(tagged, text)),
  };
}

function parseCheck(json: unknown): CatalogCheck {
  const { Node, CheckID, Name, Status, Notes, Type, ServiceID, ServiceName } = object(json);
  return {
    node: text(Node),
    id: text(CheckID),
    name: text(Name),
    status: Status === 'passing' || Status === 'warning' ? Status : 'critical',
    notes: text(Notes),
    type: text(Type),
    serviceId: text(ServiceID),
    serviceName: text(ServiceName),
  };
}

function parseInstance(json: unknown): CatalogInstance {
  const { Node, Service, Checks } = object(json);
  const { Kind, Connect } = object(Service);
  return {
    node: parseNode(Node),
    service: parseService(Service),
    kind: text(Kind),
    isMeshNative: object(Connect)['Native'] === true,
    checks: parseChecks(Checks),
  };
}

function parseService(json: unknown): ServiceDefinition {
  const { ID, Service, Address, Port, Tags, Meta, Weights, Locality, ...rest } = object(json);
  const { Passing = 1, Warning = 1 } = object(Weights);
  const { Region, Zone } = object(Locality);
  const tagged = pairs(rest['TaggedAddresses'], (one): TaggedAddresses[string] => ({
    Address: text(object(one)['Address']),
    Port: integer(object(one)['Port']),
  }));
  return {
    id: text(ID),
    name: text(Service),
    namespace: '',
    address: text(Address),
    port: integer(Port),
    ports: list(rest['Ports'])
      .map(object)
      .map((one) => ({
        Name: text(one['Name']),
        Port: integer(one['Port']),
        Default: one['Default'] === true,
      })),
    tags: parseTexts(Tags),
    meta: new Map(pairs(Meta, text)),
    weights: { Passing: Math.max(1, integer(Passing)), Warning: integer(Warning) },
    taggedAddresses: tagged.length === 0 ? undefined : Object.fromEntries(tagged),
    tagOverride: rest['EnableTagOverride'] === true,
    locality: { Region: text(Region), Zone: text(Zone) },
  };
}
