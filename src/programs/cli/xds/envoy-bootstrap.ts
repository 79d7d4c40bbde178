// Envoy's bootstrap configuration: the cluster as its ADS server, and optional HTTP listeners.
import { isIP } from 'node:net';
import type { Address } from '../../../shared/net/address/address.ts';
import type { XdsConnection } from './grpc-bootstrap.ts';
import { CLUSTERS_KEY, UNLIMITED } from '../../../shared/model/xds/envoy-defaults.ts';
import { UNNAMED_XDS_CLUSTER } from '../../../shared/model/callers/client-header.ts';

export interface EnvoyRoute {
  readonly listen: Address;
  /** An xDS resource name. */
  readonly service: string;
}

/** No service has this name, because labels have no underscore. */
const ADS_CLUSTER = 'rollcall_ads';
const ADS = { ads: {}, resource_api_version: 'V3' };

const typed = (type: string, fields: object = {}): object => ({
  '@type': `type.googleapis.com/envoy.extensions.${type}`,
  ...fields,
});

const addressOf = ({ host, port }: Address): object => ({
  socket_address: { address: host, port_value: port },
});

const protocolOptions = (fields: object): object => ({
  'envoy.extensions.upstreams.http.v3.HttpProtocolOptions': typed(
    'upstreams.http.v3.HttpProtocolOptions',
    fields,
  ),
});

/**
 * Without routes, Envoy receives a cluster SERVICE.NAMESPACE for every service. The routes and
 * their clusters come from the nodes, which apply the call policies.
 */
export function envoyBootstrap(
  endpoints: readonly Address[],
  routes: readonly EnvoyRoute[],
  { nodeId, zone, token, tls }: XdsConnection,
): object {
  const header = { key: 'authorization', value: `Bearer ${token}` };
  const grpcService = {
    envoy_grpc: { cluster_name: ADS_CLUSTER },
    initial_metadata: token === undefined ? undefined : [header],
  };
  const services = [...new Set(routes.map(({ service }) => service))];
  return {
    node: {
      id: nodeId,
      cluster: UNNAMED_XDS_CLUSTER,
      locality: zone && { zone },
      metadata: routes.length > 0 ? { [CLUSTERS_KEY]: services.join() } : undefined,
    },
    dynamic_resources: {
      ads_config: {
        api_type: 'GRPC',
        transport_api_version: 'V3',
        set_node_on_first_message_only: true,
        grpc_services: [grpcService],
      },
      cds_config: ADS,
    },
    static_resources: {
      clusters: [adsCluster(endpoints, tls)],
      listeners: routes.map(listenerOf),
    },
  };
}

function adsCluster(endpoints: readonly Address[], tls: XdsConnection['tls']): object {
  const lbEndpoints = endpoints.map((one) => ({ endpoint: { address: addressOf(one) } }));
  // Detects a node that is frozen or unreachable.
  const http2 = { connection_keepalive: { interval: '2s', timeout: '3s' } };
  return {
    name: ADS_CLUSTER,
    type: 'STRICT_DNS',
    dns_lookup_family: 'V4_PREFERRED',
    connect_timeout: '2s',
    load_assignment: { cluster_name: ADS_CLUSTER, endpoints: [{ lb_endpoints: lbEndpoints }] },
    typed_extension_protocol_options: protocolOptions({
      explicit_http_config: { http2_protocol_options: http2 },
    }),
    transport_socket: tls && tlsSocket(endpoints, tls),
  };
}

/** Unless it is given names, Envoy accepts any certificate of the CA, including a client's. */
function tlsSocket(
  endpoints: readonly Address[],
  { ca, keyPair }: NonNullable<XdsConnection['tls']>,
): object {
  const names = [...new Set(endpoints.map(({ host }) => host))].map((host) => ({
    san_type: isIP(host) === 0 ? 'DNS' : 'IP_ADDRESS',
    matcher: { exact: host },
  }));
  const certificates = keyPair && [
    { certificate_chain: { filename: keyPair.cert }, private_key: { filename: keyPair.key } },
  ];
  return {
    name: 'envoy.transport_sockets.tls',
    typed_config: typed('transport_sockets.tls.v3.UpstreamTlsContext', {
      common_tls_context: {
        alpn_protocols: ['h2'],
        // As a client, Envoy offers at most TLS 1.2 by default.
        tls_params: { tls_maximum_protocol_version: 'TLSv1_3' },
        tls_certificates: certificates,
        validation_context: { trusted_ca: { filename: ca }, match_typed_subject_alt_names: names },
      },
    }),
  };
}

function listenerOf({ listen, service }: EnvoyRoute): object {
  const router = typed('filters.http.router.v3.Router');
  const manager = typed('filters.network.http_connection_manager.v3.HttpConnectionManager', {
    stat_prefix: service,
    // Envoy's default idle timeout would end gRPC streams.
    stream_idle_timeout: '0s',
    http2_protocol_options: { max_concurrent_streams: UNLIMITED },
    upgrade_configs: [{ upgrade_type: 'websocket' }],
    http_protocol_options: { accept_http_10: true, default_host_for_http_10: service },
    rds: { route_config_name: service, config_source: ADS },
    http_filters: [{ name: 'envoy.filters.http.router', typed_config: router }],
  });
  const filter = { name: 'envoy.filters.network.http_connection_manager', typed_config: manager };
  return { address: addressOf(listen), filter_chains: [{ filters: [filter] }] };
}
