// Resolves, opens and stops the listeners in listener-table.ts.
import { createThrottledLog } from '../../shared/telemetry/throttled-log.ts';
import { RequestMetrics } from '../../api/listener/request-metrics.ts';
import { randomBytes } from 'node:crypto';
import { sharedNamesGuard } from '../../integrations/consul/api/shared-names.ts';
import { DnsCounters, dnsMetrics } from '../../integrations/dns/counters.ts';
import { UnreadResponses } from '../../api/listener/unread-responses.ts';
import { XdsCounters, xdsMetrics } from '../../integrations/xds/counters.ts';
import type { NodeConfig } from '../../shared/config/load-config.ts';
import { isLoopback } from '../../shared/net/address/address-range.ts';
import { type Address, formatAddress } from '../../shared/net/address/address.ts';
import { messageOf } from '../../shared/lib/errors.ts';
import { softwareVersion } from '../../shared/package/software-version.ts';
import { ConnectionLimit } from '../../api/listener/connection-limit.ts';
import type { Listener } from '../../api/listener/listener.ts';
import type { NodeTls } from '../../shared/net/tls/acceptor.ts';
import type { RegistryNode } from '../../core/ports/registry-node.ts';
import { readSecretFile } from '../../core/storage/data-dir/access-proof.ts';
import type { Logger } from '../../shared/telemetry/logger.ts';
import { listenAtHost } from '../../core/transport/host-listener.ts';
import { diagnosticsOf } from './diagnostics.ts';
import { bindError, checkListeners } from './listen-check.ts';
import { type ListenerContext, type ListenerRow, LISTENERS } from './listener-table.ts';
import { dnsConnections, fileBudget, openFileLimit } from './open-files.ts';
import type { ActiveSettings } from './reload.ts';
import { systemClock } from './system-clock.ts';
import { renewalInstaller } from './certificate-renewal.ts';

/** An enabled listener, with port 0 replaced by a free port. */
export interface Endpoint {
  readonly name: string;
  readonly row: ListenerRow;
  readonly listen: Address;
  readonly advertised: string;
}

/** The enabled listeners by name, in table order. */
export type Endpoints = Readonly<
  Record<'client' | 'peer', Endpoint> & Partial<Record<keyof typeof LISTENERS, Endpoint>>
>;

/** Throws ConfigError if an address cannot be bound. */
export async function resolveEndpoints(config: NodeConfig): Promise<Endpoints> {
  const rows = Object.entries<ListenerRow>(LISTENERS);
  const addresses = await checkListeners(
    rows.map(([name, row]) => {
      const address = row.listen(config);
      return address && { address, name: `--listen-${name}`, udp: row.udp };
    }),
  );
  const enabled = rows.flatMap(([name, row], index) => {
    const listen = addresses[index];
    if (listen === undefined) return [];
    const advertised = row.advertise?.(config) ?? formatAddress(listen);
    return [[name, { name, row, listen, advertised }]];
  });
  return Object.fromEntries(enabled) as Endpoints;
}

/** The listeners that accept writes and are not bound to loopback. */
export const exposedEndpoints = (endpoints: Endpoints): readonly Endpoint[] =>
  Object.values(endpoints).filter(({ row, listen }) => !row.readOnly && !isLoopback(listen.host));

export type Listeners = Pick<Listener, 'stop'>;

/**
 * Loads the listeners' code and resolves with a function that opens them. That function throws
 * ConfigError if an address has been taken since it was checked. Call `loadListeners` before the
 * node starts: loading code blocks the event loop, which on a busy host would stall peers for
 * seconds.
 */
export async function loadListeners(
  endpoints: Endpoints,
  config: NodeConfig,
  log: Logger,
  tls: NodeTls | undefined,
  settings: ActiveSettings,
): Promise<(node: RegistryNode) => Promise<Listeners>> {
  const loading = Object.values(endpoints)
    .toSorted((a, b) => Number(!a.row.opensFirst) - Number(!b.row.opensFirst))
    .map(async (endpoint) => ({ ...endpoint, create: await endpoint.row.load?.(config) }));
  const loaded = await Promise.all(loading);
  return async (node) => {
    const shared = await listenerContext(node, config, log, tls);
    const context = {
      ...shared,
      diagnostics: diagnosticsOf(shared, settings),
      installRenewal: tls && renewalInstaller(config, tls.files, endpoints.peer.listen),
    };
    const open: Listener[] = [];
    const stop: Listener['stop'] = async (options) => {
      await Promise.all(open.map((listener) => listener.stop(options)));
    };
    try {
      for (const { name, listen, create } of loaded) {
        if (create === undefined) continue;
        const listener = await create(context);
        await listener.listen(listen).catch((error: unknown) => {
          throw bindError(`--listen-${name}: ${formatAddress(listen)}: ${messageOf(error)}`, error);
        });
        open.push(listener);
      }
    } catch (error) {
      await stop({ graceMs: 0 });
      throw error;
    }
    return { stop };
  };
}

async function listenerContext(
  node: RegistryNode,
  config: NodeConfig,
  log: Logger,
  tls: NodeTls | undefined,
): Promise<ListenerContext> {
  const openFiles = await openFileLimit();
  const forDns = config.listenDns === undefined ? 0 : dnsConnections(openFiles);
  const { connections, shortage } = fileBudget(config.limits.connections, openFiles, forDns);
  if (shortage !== undefined) log.warn(shortage.fields, shortage.message);
  const [dnsCounters, xdsCounters] = [new DnsCounters(), new XdsCounters()];
  return {
    node,
    clock: systemClock,
    log,
    limits: config.limits,
    version: softwareVersion(),
    allowRemoteAdmin: config.allowRemoteAdmin,
    dnsZone: config.dnsZone,
    admitsCertifiedNodes: config.autopilot !== undefined,
    secrets: { random: randomBytes, bootstrapSecret: () => readSecretFile(config.dataDir) },
    registrationGuard: sharedNamesGuard,
    connections: new ConnectionLimit(connections, () => node.registry.grants.enabled),
    unread: new UnreadResponses(systemClock),
    requests: new RequestMetrics(createThrottledLog(log, systemClock)),
    listen: listenAtHost,
    tls,
    requiresTokens:
      config.tlsClientAuth === 'token' ? () => node.registry.grants.enabled : undefined,
    dnsConnections: forDns,
    dnsCounters,
    xdsCounters,
    integrationMetrics: [dnsMetrics(config.listenDns && dnsCounters), xdsMetrics(xdsCounters)],
  };
}
