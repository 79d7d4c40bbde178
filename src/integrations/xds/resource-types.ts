// The xDS method and resource types that the node serves.

export const ADS_PATH =
  '/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources';

export const TYPE_PREFIX = 'type.googleapis.com/envoy.';

/** In the order in which responses are sent: a cluster must precede its endpoints. */
export const TYPE_URLS = {
  cds: `${TYPE_PREFIX}config.cluster.v3.Cluster`,
  eds: `${TYPE_PREFIX}config.endpoint.v3.ClusterLoadAssignment`,
  lds: `${TYPE_PREFIX}config.listener.v3.Listener`,
  rds: `${TYPE_PREFIX}config.route.v3.RouteConfiguration`,
} as const;

export type ResourceType = keyof typeof TYPE_URLS;

export const RESOURCE_TYPES = Object.keys(TYPE_URLS) as readonly ResourceType[];

/** The most names of one type that a stream may subscribe to. */
export const MAX_NAMES = 10_000;
/** The names, instances or services that one step of a time slice handles. */
export const ITEMS_PER_STEP = 128;

/** The names of all streams of a node. */
export const MAX_NAMES_PER_NODE = 1_000_000;
