// The table of a node's listeners. A new listener needs its folder in integrations/, a
// `listen_NAME` setting and one row here.
import type { DnsCounters } from '../../integrations/dns/counters.ts';
import { createGrpcServer, loadGrpcStack } from '../../api/grpc/server.ts';
import type { HandlerContext } from '../../api/http/call.ts';
import { adsMethod } from '../../integrations/xds/ads-method.ts';
import type { XdsCounters } from '../../integrations/xds/counters.ts';
import type { NodeConfig } from '../../shared/config/load-config.ts';
import type { Address } from '../../shared/net/address/address.ts';
import type { Listener, ListenerOptions } from '../../api/listener/listener.ts';
import { componentLogger } from '../../shared/telemetry/logger.ts';
import { startThread } from './start-thread.ts';

/** What a running node provides to its listeners. */
export interface ListenerContext extends HandlerContext, Omit<ListenerOptions, 'clock' | 'log'> {
  /** The part of the open file limit that is reserved for DNS over TCP. */
  readonly dnsConnections: number;
  readonly dnsCounters: DnsCounters;
  readonly xdsCounters: XdsCounters;
}

export interface ListenerRow {
  /** The listen address. Undefined disables the listener. */
  listen(config: NodeConfig): Address | undefined;
  /** The address that other nodes and clients are given. Default: the listen address. */
  advertise?(config: NodeConfig): string | undefined;
  /** The port is also needed for UDP. */
  readonly udp?: true;
  /** The listener accepts no writes and serves only data that any client may read. */
  readonly readOnly?: true;
  /**
   * The listener opens before the others, so that it is already serving when their health endpoints
   * report the node as ready.
   */
  readonly opensFirst?: true;
  /** Imports the listener's code and resolves with its factory. */
  load?(config: NodeConfig): Promise<ListenerFactory>;
}

type ListenerFactory = (context: ListenerContext) => Listener | Promise<Listener>;

/**
 * A busy node accepts this many connections within a connect timeout of 1 s. In a longer queue, most
 * would time out and connect again (docs/design/overload.md).
 */
const GRPC_QUEUE = { backlog: 256 };

/** Each key is the NAME in `--listen-NAME` and a field of the `ready` log event. */
export const LISTENERS = {
  client: {
    listen: (config) => config.listenClient,
    advertise: (config) => config.advertiseClient,
    async load(config) {
      const stack = await loadGrpcStack(config.grpcServer);
      return (context) =>
        createGrpcServer({
          ...context,
          log: componentLogger(context.log, 'grpc'),
          stack,
          listen: (address, create) => context.listen({ ...address, ...GRPC_QUEUE }, create),
          extraMethods: adsMethod(context.xdsCounters),
        });
    },
  },
  // Opened by the peer transport.
  peer: {
    listen: (config) => config.listenPeer,
    advertise: (config) => config.advertisePeer,
  },
  http: {
    listen: (config) => config.listenHttp,
    advertise: (config) => config.advertiseHttp,
    async load(config) {
      const { createHttpServer } = await import('../../api/http/server.ts');
      return (context) =>
        createHttpServer({
          ...context,
          log: componentLogger(context.log, 'http'),
          dnsZone: config.listenDns && config.dnsZone,
          origins: config.httpOrigins,
          hosts: config.httpHosts,
        });
    },
  },
  consul: {
    listen: (config) => config.listenConsul,
    async load(config) {
      const { createConsulServer } = await import('../../integrations/consul/api/server.ts');
      return (context) =>
        createConsulServer({
          ...context,
          log: componentLogger(context.log, 'consul'),
          settings: config.consul,
          origins: config.httpOrigins,
          hosts: config.httpHosts,
        });
    },
  },
  dns: {
    listen: (config) => config.listenDns,
    udp: true,
    readOnly: true,
    opensFirst: true,
    async load(config) {
      const { createDnsServer } = await import('../../integrations/dns/server.ts');
      return (context) =>
        createDnsServer({
          node: context.node,
          clock: context.clock,
          log: componentLogger(context.log, 'dns'),
          zone: config.dnsZone,
          requiresGrant: config.dnsRequireGrant,
          consulDatacenter: config.listenConsul && config.consul.datacenter,
          consulDns: config.consulDns,
          connections: context.dnsConnections,
          counters: context.dnsCounters,
          startThread: (data) => startThread('dns-thread.js', data),
        });
    },
  },
  // Last, so that the other listeners are open when it reports the node as ready.
  probes: {
    listen: (config) => config.listenProbes,
    readOnly: true,
    async load() {
      const { createProbeServer } = await import('../../api/http/probe-server.ts');
      return (context) =>
        createProbeServer({ ...context, log: componentLogger(context.log, 'http') });
    },
  },
} satisfies Record<string, ListenerRow>;
