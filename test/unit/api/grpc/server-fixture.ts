// Test fixture: a real node with in-memory stores, a real gRPC listener and ordinary gRPC clients.
// None of our own code is mocked.
import { type ClientOptions, credentials, loadPackageDefinition } from '@grpc/grpc-js';
import type { Client, ServiceError, ServiceClientConstructor, status } from '@grpc/grpc-js';
import { pino } from 'pino';
import { NEWEST_LEVEL } from '../../../../src/shared/model/levels/command-levels.ts';
import { adsMethod } from '../../../../src/integrations/xds/ads-method.ts';
import { XdsCounters } from '../../../../src/integrations/xds/counters.ts';
import { sharedNamesGuard } from '../../../../src/integrations/consul/api/shared-names.ts';
import type { Secrets } from '../../../../src/api/auth/caller.ts';
import type { RequestMetrics } from '../../../../src/api/listener/request-metrics.ts';
import { UnreadResponses } from '../../../../src/api/listener/unread-responses.ts';
import { ConnectionLimit } from '../../../../src/api/listener/connection-limit.ts';
import { createGrpcServer, loadGrpcStack } from '../../../../src/api/grpc/server.ts';
import type { Listener } from '../../../../src/api/listener/listener.ts';
import { systemClock } from '../../../../src/programs/server/system-clock.ts';
import type { Limits } from '../../../../src/shared/config/limits.ts';
import type { Slicer } from '../../../../src/shared/scheduling/time-slicing.ts';
import { nodeId } from '../../../../src/shared/lib/ids.ts';
import { createNode } from '../../../../src/core/node/node.ts';
import type { Clock } from '../../../../src/core/ports/ports.ts';
import type { RegistryNode } from '../../../../src/core/ports/registry-node.ts';
import {
  decodeStatusDetails,
  STATUS_DETAILS_KEY,
} from '../../../../src/shared/schema/status-details.ts';
import { clientConstructors } from '../../../../src/shared/schema/clients.ts';
import { publicProtos } from '../../../support/public-protos.ts';
import type { ClusterClient } from '../../../../src/shared/schema/gen/rollcall/v1/Cluster.ts';
import type { RegistryClient } from '../../../../src/shared/schema/gen/rollcall/v1/Registry.ts';
import { defaultLimits } from '../../../support/default-limits.ts';
import { unary } from '../../../support/grpc-client.ts';
import { emptyMemoryLog, MemoryLogStore } from '../../../support/memory-log-store.ts';
import { emptyMemoryState, MemoryStateStore } from '../../../support/memory-state-store.ts';
import { MemoryNetwork } from '../../../support/memory-transport.ts';
import { listenAtHost } from '../../../../src/core/transport/host-listener.ts';
import type { NodeTls } from '../../../../src/shared/net/tls/acceptor.ts';
import { grpcServer } from '../../../support/grpc-server.ts';
import { pollUntil, until } from '../../../support/poll.ts';
import { secrets } from '../../../support/secrets.ts';

export interface FixtureOptions {
  readonly limits?: Partial<Limits> & { readonly reserveShares?: boolean };
  /** Cluster size; the listener belongs to n1. Default: 1. */
  readonly members?: number;
  readonly requests?: RequestMetrics;
  readonly unread?: UnreadResponses;
  readonly tls?: NodeTls;
  readonly dnsZone?: string;
  readonly secrets?: Secrets;
  /** Keeps the cluster at the first command level. */
  readonly holdCommandLevel?: boolean;
  /** Used by the listener only; the node uses the system clock. */
  readonly clock?: Clock;
  /** Used by listeners only. */
  readonly slicer?: Slicer;
}

export interface ServerFixture extends AsyncDisposable {
  readonly node: RegistryNode;
  readonly listener: Listener;
  /** Partitions and heals the links between members. */
  readonly network: MemoryNetwork;
  readonly connections: ConnectionLimit;
  readonly address: string;
  /** Parsed log lines. */
  readonly logged: readonly Record<string, unknown>[];
  /** Creates a client with its own connection. */
  registry(options?: ClientOptions): RegistryClient;
  cluster(): ClusterClient;
  /**
   * Creates a client by full service name, such as that of grpc.health.v1. Messages follow the
   * .proto file.
   */
  client(service: string): Client & Record<string, unknown>;
}

export async function startFixture(options: FixtureOptions = {}): Promise<ServerFixture> {
  const limits: Limits = { ...defaultLimits, ...options.limits };
  const logged: Record<string, unknown>[] = [];
  const log = pino({ level: 'info' }, { write: (line) => logged.push(JSON.parse(line)) });
  const network = new MemoryNetwork({ clock: systemClock });
  const { holdCommandLevel = false } = options;
  const names = Array.from({ length: options.members ?? 1 }, (_, at) => `n${at + 1}`);
  const [node, ...others] = await Promise.all(
    names.map((name) => startNode({ name, names, network, limits, log, holdCommandLevel })),
  );
  if (node === undefined) throw new Error('a fixture needs at least one member');
  if (options.slicer) Object.defineProperty(node, 'slicer', { value: options.slicer });
  await pollUntil(() => node.status().caughtUp && node.status().leaderId !== '', {
    what: 'a leader',
    explain: () => JSON.stringify(node.status()),
  });
  const connections = new ConnectionLimit(limits.connections, () => node.registry.grants.enabled);
  const listener = createGrpcServer({
    connections,
    requests: options.requests,
    unread: options.unread ?? new UnreadResponses(systemClock),
    node,
    clock: options.clock ?? systemClock,
    log,
    limits,
    version: '9.9.9',
    allowRemoteAdmin: false,
    registrationGuard: sharedNamesGuard,
    secrets: options.secrets ?? secrets,
    listen: listenAtHost,
    tls: options.tls,
    dnsZone: options.dnsZone,
    extraMethods: adsMethod(new XdsCounters()),
    stack: await loadGrpcStack(grpcServer),
  });
  const port = await listener.listen({ host: '127.0.0.1', port: 0 });
  const address = `127.0.0.1:${port}`;
  const clients: Client[] = [];
  const keep = <T extends Client>(client: T): T => {
    clients.push(client);
    return client;
  };
  const channel = { 'grpc.use_local_subchannel_pool': 1 };
  return {
    node,
    listener,
    network,
    connections,
    address,
    logged,
    registry: (extra = {}) =>
      keep(
        new (clientConstructors().Registry)(address, credentials.createInsecure(), {
          ...channel,
          ...extra,
        }),
      ),
    cluster: () =>
      keep(new (clientConstructors().Cluster)(address, credentials.createInsecure(), channel)),
    client: (service) => keep(clientOf(service, address)),
    async [Symbol.asyncDispose]() {
      for (const client of clients) client.close();
      await listener.stop({ graceMs: 200 });
      await Promise.all([node, ...others].map((member) => member.stop({ graceMs: 200 })));
    },
  };
}

/**
 * Waits for the newest command level. The range of virtual addresses follows it, and would
 * otherwise appear in the middle of a test.
 */
export const newestLevel = (node: RegistryNode): Promise<void> =>
  until(
    'the newest command level',
    () =>
      node.status().commandLevel === NEWEST_LEVEL && node.registry.virtualIps.range !== undefined,
  );

/** Runs `protect --all --off`, for tests whose commands empty a service. */
export async function unprotect(node: RegistryNode): Promise<void> {
  await newestLevel(node);
  const off = { kind: 'setProtection', isOn: false, lastResortMs: 0 } as const;
  await node.writes.execute(off, { requestId: '', actor: '', from: '' });
}

interface NodeSetup {
  readonly name: string;
  readonly names: readonly string[];
  readonly network: MemoryNetwork;
  readonly limits: Limits;
  readonly log: pino.Logger;
  readonly holdCommandLevel: boolean;
}

/** A member's address on the in-memory network. */
const addressOf = (member: string): string => `memory:${member}`;

function startNode(setup: NodeSetup): Promise<RegistryNode> {
  const { name, names, network, limits, log, holdCommandLevel } = setup;
  const self = nodeId(name);
  return createNode({
    self: {
      nodeId: self,
      incarnation: name.slice(1).padStart(32, '0'),
      peerAddress: addressOf(name),
      clientAddress: addressOf(name),
      httpAddress: `${name}.example:7402`,
    },
    clusterId: 'rollcall',
    softwareVersion: '9.9.9',
    initialMembers: names.map((member) => ({
      nodeId: nodeId(member),
      peerAddress: addressOf(member),
    })),
    logStore: new MemoryLogStore(emptyMemoryLog()),
    stateStore: new MemoryStateStore(emptyMemoryState()),
    transport: network.transport(self),
    markFormed: () => Promise.resolve(),
    clock: systemClock,
    log,
    fatal: (exitCode, reason, cause) => {
      throw new Error(`exit ${exitCode}: ${reason}`, { cause });
    },
    seed: Number(name.slice(1)),
    heartbeatMs: 20,
    electionMs: 100,
    limits,
    holdCommandLevel,
  });
}

function clientOf(service: string, address: string): Client & Record<string, unknown> {
  let found: unknown = loadPackageDefinition(publicProtos());
  for (const part of service.split('.')) found = (found as Record<string, unknown>)[part];
  const Constructor = found as ServiceClientConstructor;
  return new Constructor(address, credentials.createInsecure(), {
    'grpc.use_local_subchannel_pool': 1,
  });
}

/** A valid instance, with optional overrides. */
export const instance = (overrides: Record<string, unknown> = {}): Record<string, unknown> => ({
  service_name: 'payment',
  instance_id: 'p1',
  host: '10.0.0.1',
  port: 8080,
  ...overrides,
});

type Callback<T> = (error: ServiceError | null, value?: T) => void;

/** A unary call as a promise. */
export const call = <T>(start: (callback: Callback<T>) => unknown): Promise<T> =>
  unary((_options, callback) => start(callback), Number.POSITIVE_INFINITY);

export interface Failure {
  readonly code: status;
  readonly message: string;
  readonly reason: string | undefined;
  readonly field: string | undefined;
  readonly retryAfterMs: number | undefined;
}

export function failureOf(error: ServiceError): Failure {
  const trailer = error.metadata.get(STATUS_DETAILS_KEY)[0];
  const details = trailer instanceof Buffer ? decodeStatusDetails(trailer) : undefined;
  return {
    code: error.code,
    message: error.details,
    reason: details?.reason,
    field: details?.violations?.[0]?.field,
    retryAfterMs: details?.retryAfterMs,
  };
}

/** Returns the failure of a unary call. Throws if the call succeeds. */
export async function failure(response: Promise<unknown>): Promise<Failure> {
  try {
    await response;
  } catch (error) {
    return failureOf(error as ServiceError);
  }
  throw new Error('expected the call to fail');
}
