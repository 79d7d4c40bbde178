// The fields that a filter may select in each kind of response. A field that Rollcall omits, such
// as those of the service mesh, has its zero value.

export type Shape =
  | { readonly kind: 'string' | 'integer' | 'boolean' }
  | { readonly kind: 'list' | 'map'; readonly item: Shape }
  | { readonly kind: 'object'; readonly fields: ReadonlyMap<string, Shape> };

const TEXT: Shape = { kind: 'string' };
const INTEGER: Shape = { kind: 'integer' };
const BOOLEAN: Shape = { kind: 'boolean' };
const TEXTS: Shape = { kind: 'list', item: TEXT };
const TEXT_MAP: Shape = { kind: 'map', item: TEXT };

/** `strings` lists the fields of type string, separated by spaces. */
const object = (strings: string, others: Readonly<Record<string, Shape>> = {}): Shape => ({
  kind: 'object',
  fields: new Map([
    ...strings.split(' ').flatMap((name) => (name === '' ? [] : [[name, TEXT] as const])),
    ...Object.entries(others),
  ]),
});

const TENANCY = 'PeerName Namespace Partition';
const MESH_GATEWAY = object('Mode');
const EXPOSED_PATH = object('Path Protocol', { ListenerPort: INTEGER, LocalPathPort: INTEGER });
const UPSTREAM = object(
  'Datacenter DestinationType DestinationName DestinationNamespace DestinationPartition ' +
    'DestinationPeer LocalBindAddress LocalBindSocketPath LocalBindSocketMode',
  { LocalBindPort: INTEGER, MeshGateway: MESH_GATEWAY },
);

const SERVICE_FIELDS: Readonly<Record<string, Shape>> = {
  Kind: TEXT,
  ID: TEXT,
  Tags: TEXTS,
  Address: TEXT,
  TaggedAddresses: { kind: 'map', item: object('Address', { Port: INTEGER }) },
  Meta: TEXT_MAP,
  Port: INTEGER,
  Weights: object('', { Passing: INTEGER, Warning: INTEGER }),
  EnableTagOverride: BOOLEAN,
  Locality: object('Region Zone'),
  Connect: object('', { Native: BOOLEAN }),
  SocketPath: TEXT,
  Ports: { kind: 'list', item: object('Name', { Port: INTEGER, Default: BOOLEAN }) },
  Proxy: object(
    'DestinationServiceName DestinationServiceID LocalServiceAddress LocalServiceSocketPath Mode MutualTLSMode',
    {
      LocalServicePort: INTEGER,
      MeshGateway: MESH_GATEWAY,
      TransparentProxy: object('', { OutboundListenerPort: INTEGER, DialedDirectly: BOOLEAN }),
      Expose: object('', { Checks: BOOLEAN, Paths: { kind: 'list', item: EXPOSED_PATH } }),
      Upstreams: { kind: 'list', item: UPSTREAM },
    },
  ),
};

export const SERVICE_SHAPE = object(`Service ${TENANCY}`, SERVICE_FIELDS);

export const NODE_SHAPE = object('ID Node Address Datacenter PeerName Partition', {
  Locality: object('Region Zone'),
  TaggedAddresses: TEXT_MAP,
  Meta: TEXT_MAP,
});

export const CHECK_SHAPE = object(
  `Node CheckID Name Status Notes Output ServiceID ServiceName Type Interval Timeout ${TENANCY}`,
  { ServiceTags: TEXTS, ExposedPort: INTEGER },
);

export const HEALTH_ENTRY_SHAPE = object('', {
  Node: NODE_SHAPE,
  Service: SERVICE_SHAPE,
  Checks: { kind: 'list', item: CHECK_SHAPE },
});

export const CATALOG_ENTRY_SHAPE = object(`ID Node Address Datacenter ServiceName ${TENANCY}`, {
  TaggedAddresses: TEXT_MAP,
  NodeMeta: TEXT_MAP,
  ...Object.fromEntries(
    Object.entries(SERVICE_FIELDS).map(([name, shape]) => [`Service${name}`, shape]),
  ),
});
