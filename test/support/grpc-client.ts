// A plain grpc-js client built from the .proto files with proto-loader, without any server code.
// Each node address gets its own client and connection.
import { join } from 'node:path';
import {
  type ChannelCredentials,
  type CallOptions,
  type Client,
  type ClientOptions,
  credentials,
  loadPackageDefinition,
  type requestCallback,
  type ServiceError,
  type ClientUnaryCall,
} from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';
import { anchorsOf } from '../../src/shared/net/tls/trust.ts';
import type { ProtoGrpcType as ClusterTypes } from '../../src/shared/schema/gen/cluster.ts';
import type { ProtoGrpcType as RegistryTypes } from '../../src/shared/schema/gen/registry.ts';
import type { ClusterClient } from '../../src/shared/schema/gen/rollcall/v1/Cluster.ts';
import type { DefinitionsClient } from '../../src/shared/schema/gen/rollcall/v1/Definitions.ts';
import type { RegistryClient } from '../../src/shared/schema/gen/rollcall/v1/Registry.ts';
import type { StatusResponse__Output } from '../../src/shared/schema/gen/rollcall/v1/StatusResponse.ts';
import type { ProtoGrpcType as RoutingTypes } from '../../src/shared/schema/gen/routing.ts';
import { clientTlsFiles, clientToken } from './client-credentials.ts';
import { closing } from './disposable.ts';
import { repositoryRoot } from './repository-root.ts';

const definition = loadSync(
  ['registry', 'cluster', 'access', 'routing'].map((name) => `rollcall/v1/${name}.proto`),
  {
    includeDirs: [join(repositoryRoot(), 'proto')],
    keepCase: true,
    longs: String,
    enums: String,
    defaults: true,
    oneofs: true,
  },
);
const loaded = loadPackageDefinition(definition) as unknown as RegistryTypes &
  ClusterTypes &
  RoutingTypes;
const { v1 } = loaded.rollcall;

const channelOptions = {
  'grpc.use_local_subchannel_pool': 1,
  'grpc.initial_reconnect_backoff_ms': 50,
  'grpc.min_reconnect_backoff_ms': 50,
  'grpc.max_reconnect_backoff_ms': 500,
  // A TLS server name cannot be an IP address; every node's certificate also covers this name.
  'grpc.ssl_target_name_override': 'localhost',
};

/** Sends the token with every call, unless it is empty. */
export const withToken = (token: string): ClientOptions => ({
  callInvocationTransformer(properties) {
    if (token !== '') properties.metadata.set('authorization', `Bearer ${token}`);
    return properties;
  },
});

function optionsOf(address: string): ClientOptions {
  const token = clientToken(address);
  return token === '' ? channelOptions : { ...channelOptions, ...withToken(token) };
}

function credentialsFor(address: string): ChannelCredentials {
  const files = clientTlsFiles(address);
  if (files === undefined) return credentials.createInsecure();
  return credentials.createSsl(Buffer.from(anchorsOf(String(files.ca))), files.key, files.cert);
}

export function registryClient(address: string): RegistryClient & Disposable {
  return closing(new v1.Registry(address, credentialsFor(address), optionsOf(address)));
}

export function clusterClient(address: string): ClusterClient & Disposable {
  return closing(new v1.Cluster(address, credentialsFor(address), optionsOf(address)));
}

export function definitionsClient(address: string): DefinitionsClient & Disposable {
  return closing(new v1.Definitions(address, credentialsFor(address), optionsOf(address)));
}

/** One unary call as a promise; `start` passes the callback on to the generated method. */
export function unary<T>(
  start: (
    options: CallOptions,
    callback: (error: ServiceError | null, value?: T) => void,
  ) => unknown,
  timeoutMs: number,
): Promise<T> {
  return new Promise((resolve, reject) => {
    start({ deadline: Date.now() + timeoutMs }, (error, value) => {
      if (error !== null) reject(error);
      else if (value === undefined) reject(new Error('a response without a message'));
      else resolve(value);
    });
  });
}

/** Infers the message types from a generated method's last overload. */
type Messages<Method> = Method extends (
  request: infer Request,
  callback: requestCallback<infer Response>,
) => ClientUnaryCall
  ? { readonly request: Request; readonly response: Response }
  : never;

/** Calls a unary method of a generated client by name. */
export function rpc<C extends Client, M extends keyof C>(
  client: C,
  method: M,
  request: Messages<C[M]>['request'],
  timeoutMs = Number.POSITIVE_INFINITY,
): Promise<Messages<C[M]>['response']> {
  const start = client[method] as (...parameters: readonly unknown[]) => ClientUnaryCall;
  return unary((options, callback) => start.call(client, request, options, callback), timeoutMs);
}

/** Makes one Registry call to a node on a new connection. */
export async function callNode<M extends keyof RegistryClient>(
  address: string,
  timeoutMs: number,
  method: M,
  request: Messages<RegistryClient[M]>['request'],
): Promise<Messages<RegistryClient[M]>['response']> {
  using client = registryClient(address);
  return await rpc(client, method, request, timeoutMs);
}

/** Cluster.Status of one node. */
export async function fetchStatus(
  address: string,
  timeoutMs: number,
): Promise<StatusResponse__Output> {
  using client = clusterClient(address);
  return await rpc(client, 'status', {}, timeoutMs);
}
