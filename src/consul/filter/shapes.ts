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
  Proxy: object('DestinationServiceName DestinationServiceID LocalServiceAddress', {
    LocalServicePort: INTEGER,
  }),
};

export const SERVICE_SHAPE = object('Service', SERVICE_FIELDS);

export const NODE_SHAPE = object('ID Node Address Datacenter', {
  TaggedAddresses: TEXT_MAP,
  Meta: TEXT_MAP,
});

export const CHECK_SHAPE = object(
  'Node CheckID Name Status Notes Output ServiceID ServiceName Type',
  { ServiceTags: TEXTS },
);

export const HEALTH_ENTRY_SHAPE = object('', {
  Node: NODE_SHAPE,
  Service: SERVICE_SHAPE,
  Checks: { kind: 'list', item: CHECK_SHAPE },
});

export const CATALOG_ENTRY_SHAPE = object('ID Node Address Datacenter ServiceName', {
  TaggedAddresses: TEXT_MAP,
  NodeMeta: TEXT_MAP,
  ...Object.fromEntries(
    Object.entries(SERVICE_FIELDS).map(([name, shape]) => [`Service${name}`, shape]),
  ),
});
