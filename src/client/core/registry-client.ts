// A typed gRPC client of the cluster, with failover between endpoints.
import {
  type CallOptions,
  type Client,
  type ClientOptions,
  credentials,
  type ServiceError,
} from '@grpc/grpc-js';
import { clientConstructors } from '../../schema/clients.ts';
import { connectUntil, unrefConnections } from '../../schema/grpc-internals.ts';
import type { AccessDefinition } from '../../schema/gen/rollcall/v1/Access.ts';
import type { ClusterClient, ClusterDefinition } from '../../schema/gen/rollcall/v1/Cluster.ts';
import type { DefinitionsDefinition } from '../../schema/gen/rollcall/v1/Definitions.ts';
import type { DiagnosticsResponse__Output } from '../../schema/gen/rollcall/v1/DiagnosticsResponse.ts';
import type { Member } from '../../schema/gen/rollcall/v1/Member.ts';
import type { MembersResponse__Output } from '../../schema/gen/rollcall/v1/MembersResponse.ts';
import type {
  RegistryDefinition,
  RegistryClient as RegistryStub,
} from '../../schema/gen/rollcall/v1/Registry.ts';
import type { StatusResponse__Output } from '../../schema/gen/rollcall/v1/StatusResponse.ts';
import type { ExpectedSubject } from '../../net/tls/dial.ts';
import { type SecureChannel, secureChannel } from '../../net/tls/grpc-credentials.ts';
import type { TlsFiles } from '../../net/tls/tls-files.ts';
import { ClientError, clientErrorFrom } from './client-error.ts';
import type { TokenSource } from './token-source.ts';
import { type Attempt, changeCluster } from './cluster-change.ts';
import { withFailover } from './retry.ts';
import type { ClientRuntime } from './runtime.ts';

export interface RegistryClientOptions {
  /** At least one `host:port`. The first that responds is used until it fails. */
  readonly endpoints: readonly string[];
  /** The timeout of a call including retries, in milliseconds. Default: 10000. */
  readonly timeoutMs?: number;
  readonly runtime: ClientRuntime;
  /** Honours grpc_proxy, https_proxy, http_proxy and no_proxy. Default: false. */
  readonly useProxy?: boolean;
  /** Enables TLS with these files. */
  readonly tls?: TlsFiles | undefined;
  /** The required subject of node certificates. Default: any that the CA issued for the host. */
  readonly subject?: ExpectedSubject;
  /** The access token, if any. */
  readonly token?: TokenSource | undefined;
  /** If true, connections do not keep the process alive. Default: false. */
  readonly background?: boolean;
  /** The HTTP/2 flow control window in bytes. Default: 64 KiB, which is enough within a site. */
  readonly windowBytes?: number;
}

export interface CallContext {
  /** Cancels the call at once, leaving its outcome unknown. */
  readonly signal?: AbortSignal;
  /** Stops retries but lets the current attempt finish, so that its outcome is known. */
  readonly stopRetries?: AbortSignal;
  /** The timeout including retries, in milliseconds. Default: the client's. */
  readonly timeoutMs?: number;
  /** The timeout of one attempt, in milliseconds. Default: 3000. */
  readonly attemptMs?: number;
}

/** An RPC method definition from proto-loader. */
interface Method<Request, Response> {
  readonly path: string;
  readonly requestSerialize: (request: Request) => Buffer;
  readonly responseDeserialize: (bytes: Buffer) => Response;
}
type Call<Request, Response> = (request: Request, context?: CallContext) => Promise<Response>;

const DEFAULT_TIMEOUT_MS = 10_000;

/**
 * Detects dead peers and reconnects quickly, since an election takes well under a second. Ignores
 * service configs in DNS.
 */
const CHANNEL_OPTIONS = {
  'grpc.service_config_disable_resolution': 1,
  'grpc.initial_reconnect_backoff_ms': 100,
  'grpc.max_reconnect_backoff_ms': 1000,
  'grpc.keepalive_time_ms': 10_000,
  'grpc.keepalive_timeout_ms': 5000,
  'grpc.enable_retries': 0,
};

/**
 * Open until close(). Calls reject with ClientError. Writes must carry a request_id, or a retry may
 * apply them twice.
 */
export class RegistryClient {
  readonly register = this.#withFailover((service) => service.Register);
  readonly registerBatch = this.#withFailover((service) => service.RegisterBatch);
  /** RegisterBatch with a request that is already encoded. */
  readonly registerEncoded = this.#withFailover((service) => ({
    ...service.RegisterBatch,
    requestSerialize: (request: Buffer) => request,
  }));
  readonly deregister = this.#withFailover((service) => service.Deregister);
  readonly heartbeat = this.#withFailover((service) => service.Heartbeat);
  readonly setStatus = this.#withFailover((service) => service.SetStatus);
  readonly reportCheck = this.#withFailover((service) => service.ReportCheck);
  readonly getInstance = this.#withFailover((service) => service.GetInstance);
  readonly explain = this.#withFailover((service) => service.Explain);
  readonly history = this.#withFailover((service) => service.History);
  readonly listInstances = this.#withFailover((service) => service.ListInstances);
  readonly listServices = this.#withFailover((service) => service.ListServices);

  readonly endpoints: readonly string[];
  readonly timeoutMs: number;
  readonly runtime: ClientRuntime;
  readonly #channelOptions: ClientOptions;
  readonly #tls: TlsFiles | undefined;
  readonly #subject: ExpectedSubject | undefined;
  readonly #token: TokenSource | undefined;
  readonly #background: boolean;
  readonly #channels = new Map<string, SecureChannel>();
  readonly #stubs = new Map<string, RegistryStub>();
  readonly #clusterStubs = new Map<string, ClusterClient>();
  readonly #closed = new AbortController();
  #preferred = 0;

  constructor(options: RegistryClientOptions) {
    this.endpoints = options.endpoints;
    this.timeoutMs = options.timeoutMs ?? DEFAULT_TIMEOUT_MS;
    this.runtime = options.runtime;
    this.#tls = options.tls;
    this.#subject = options.subject;
    this.#token = options.token;
    this.#background = options.background === true;
    // Off by default: grpc-js would use an HTTP proxy even for loopback addresses.
    const proxy = { 'grpc.enable_http_proxy': options.useProxy === true ? 1 : 0 };
    const { token, windowBytes } = options;
    const window =
      windowBytes === undefined ? {} : { 'grpc-node.flow_control_window': windowBytes };
    this.#channelOptions = { ...CHANNEL_OPTIONS, ...proxy, ...window, ...tokenOptions(token) };
  }

  /**
   * The index of the endpoint that responded last. Calls and watches start there, and so share a
   * connection.
   */
  get preferred(): number {
    return this.#preferred;
  }

  prefer(position: number): void {
    this.#preferred = position;
  }

  /** Fetches the status of one node, without failover. */
  status(endpoint: string, timeoutMs: number): Promise<StatusResponse__Output> {
    const { Status } = clusterMethods();
    return this.#callOnce(this.clusterStub(endpoint), endpoint, Status, {}, timeoutMs, undefined);
  }

  /** Fetches the settings and metrics of one node, without failover. */
  diagnostics(endpoint: string): Promise<DiagnosticsResponse__Output> {
    const stub = this.clusterStub(endpoint);
    const { Diagnostics } = clusterMethods();
    return this.#callOnce(stub, endpoint, Diagnostics, {}, this.timeoutMs, undefined);
  }

  /**
   * Adds a node to the membership. Without an incarnation, `member` announces a node that will join
   * later. With one, this is the join request of that node.
   */
  addMember(member: Member, context?: CallContext): Promise<MembersResponse__Output> {
    return this.#adminCall(clusterMethods().AddMember, { member }, context);
  }

  promoteMember(nodeId: string, context?: CallContext): Promise<MembersResponse__Output> {
    return this.#adminCall(clusterMethods().PromoteMember, { node_id: nodeId }, context);
  }

  removeMember(nodeId: string, context?: CallContext): Promise<MembersResponse__Output> {
    return this.#adminCall(clusterMethods().RemoveMember, { node_id: nodeId }, context);
  }

  /**
   * Transfers leadership to `nodeId`, or to the most up-to-date follower if it is ''. Returns the
   * status of the contacted node after the transfer.
   */
  transferLeadership(nodeId: string, context?: CallContext): Promise<StatusResponse__Output> {
    return this.#adminCall(clusterMethods().TransferLeadership, { node_id: nodeId }, context);
  }

  /** Access control calls. Writes carry a request_id, so retries are safe. */
  readonly access = {
    bootstrap: this.#grantCall((service) => service.Bootstrap),
    create: this.#grantCall((service) => service.CreateGrant),
    change: this.#grantCall((service) => service.ChangeGrant),
    list: this.#withFailover(() => clientConstructors().Access.service.ListGrants),
    history: this.#withFailover(() => clientConstructors().Access.service.GrantHistory),
    revoke: this.#grantCall((service) => service.RevokeGrant),
  };

  /** Service definition calls. */
  readonly definitions = {
    put: this.#withFailover(() => definitionMethods().PutDefinition),
    delete: this.#withFailover(() => definitionMethods().DeleteDefinition),
    get: this.#withFailover(() => definitionMethods().GetDefinition),
    list: this.#withFailover(() => definitionMethods().ListDefinitions),
  };

  /** The Registry stub of an endpoint, for streaming calls. */
  stub(endpoint: string): RegistryStub {
    const { Registry } = clientConstructors();
    return getOrCreate(this.#stubs, endpoint, () => {
      const channel = this.#channel(endpoint);
      return new Registry(targetOf(endpoint), channel.credentials, channel.options);
    });
  }

  /** The Cluster stub of an endpoint. */
  clusterStub(endpoint: string): ClusterClient {
    const { Cluster } = clientConstructors();
    return getOrCreate(this.#clusterStubs, endpoint, () => {
      const channel = this.#channel(endpoint);
      return new Cluster(targetOf(endpoint), channel.credentials, channel.options);
    });
  }

  /**
   * Converts a gRPC error. An authentication failure is retryable if the token has been rotated
   * since `sentToken` was sent; otherwise the message explains how to replace it.
   */
  toClientError(error: ServiceError, endpoint: string, sentToken: string | undefined): ClientError {
    const failure = clientErrorFrom(error, endpoint, this.#tls);
    if (failure.status !== 'UNAUTHENTICATED' || this.#token === undefined) return failure;
    const isRotated = this.#token.reread() !== sentToken;
    const { message, status } = failure;
    return new ClientError(isRotated ? message : `${message}: ${this.#token.remedy}`, {
      fate: isRotated ? 'retry' : 'final',
      status,
      cause: error,
    });
  }

  /** True if rejected credentials can be replaced without a restart. */
  get canRotateCredentials(): boolean {
    return this.#token?.isFile ?? true;
  }

  /** Aborted by close(). */
  get closed(): AbortSignal {
    return this.#closed.signal;
  }

  /** True if the client has credentials: a token or a client certificate. */
  get hasCredentials(): boolean {
    return this.#token !== undefined || this.#tls?.content.keyPair !== undefined;
  }

  /** The token that a call would send now. Read it before a call, for `toClientError`. */
  get currentToken(): string | undefined {
    return this.#token?.current;
  }

  /** Reads the token and TLS files now, instead of at the next periodic check. */
  async reloadCredentials(): Promise<void> {
    this.#token?.reread();
    await this.#tls?.reload();
  }

  close(): void {
    this.#closed.abort();
    for (const stub of this.#stubs.values()) stub.close();
    for (const stub of this.#clusterStubs.values()) stub.close();
  }

  /** An endpoint's stubs share a connection, which requires the same credentials object. */
  #channel(endpoint: string): SecureChannel {
    return getOrCreate(this.#channels, endpoint, () => {
      const channel =
        this.#tls === undefined
          ? { credentials: credentials.createInsecure(), options: {} }
          : secureChannel(this.#tls, endpoint, this.#subject);
      connectUntil(this.#closed.signal, channel.credentials);
      if (this.#background) unrefConnections(channel.credentials);
      return { ...channel, options: { ...this.#channelOptions, ...channel.options } };
    });
  }

  #grantCall<Request, Response>(
    pick: (service: AccessDefinition) => Method<Request, Response>,
  ): Call<Request, Response> {
    return (request, context) =>
      this.#adminCall(pick(clientConstructors().Access.service), request, context, true);
  }

  #adminCall<Request, Response>(
    method: Method<Request, Response>,
    request: Request,
    context: CallContext | undefined,
    isIdempotent = false,
  ): Promise<Response> {
    const { endpoints, timeoutMs, runtime } = this;
    const signal = context?.signal;
    const attempt: Attempt<Response> = (endpoint, limitMs) =>
      this.#callOnce(this.clusterStub(endpoint), endpoint, method, request, limitMs, signal);
    const status = (endpoint: string, limitMs: number): Promise<StatusResponse__Output> =>
      this.status(endpoint, limitMs);
    const options = { endpoints, timeoutMs, runtime, signal, status, isIdempotent };
    return changeCluster(options, attempt);
  }

  /** Wraps an RPC method with failover. The schema is loaded on the first call. */
  #withFailover<Request, Response>(
    pick: (service: RegistryDefinition) => Method<Request, Response>,
  ): Call<Request, Response> {
    return async (request, context = {}) => {
      const method = pick(clientConstructors().Registry.service);
      const { value, endpointIndex } = await withFailover<Response>(
        {
          endpoints: this.endpoints,
          first: this.#preferred,
          timeoutMs: context.timeoutMs ?? this.timeoutMs,
          runtime: this.runtime,
          signal: context.stopRetries ?? context.signal,
          ...(context.attemptMs === undefined ? {} : { attemptMs: context.attemptMs }),
        },
        (endpoint, limitMs) =>
          this.#callOnce(this.stub(endpoint), endpoint, method, request, limitMs, context.signal),
      );
      this.#preferred = endpointIndex;
      return value;
    };
  }

  #callOnce<Request, Response>(
    stub: Client,
    endpoint: string,
    { path, requestSerialize, responseDeserialize }: Method<Request, Response>,
    request: Request,
    timeoutMs: number,
    signal: AbortSignal | undefined,
  ): Promise<Response> {
    const sentToken = this.currentToken;
    return new Promise((resolve, reject) => {
      const options: CallOptions = { deadline: this.runtime.unixNow() + timeoutMs };
      const cancel = (): void => call.cancel();
      const call = stub.makeUnaryRequest(
        path,
        requestSerialize,
        responseDeserialize,
        request,
        options,
        (error, value) => {
          signal?.removeEventListener('abort', cancel);
          if (error !== null) reject(this.toClientError(error, endpoint, sentToken));
          else if (value !== undefined) resolve(value);
          else reject(new ClientError('empty response', { fate: 'unknown', status: 'OK' }));
        },
      );
      if (signal?.aborted === true) cancel();
      else signal?.addEventListener('abort', cancel, { once: true });
    });
  }
}

/** Adds the token to every call, streams included. */
const tokenOptions = (token: TokenSource | undefined): ClientOptions =>
  token === undefined
    ? {}
    : {
        callInvocationTransformer(properties) {
          const metadata = properties.metadata.clone();
          metadata.set('authorization', `Bearer ${token.current}`);
          return { ...properties, metadata };
        },
      };

const clusterMethods = (): ClusterDefinition => clientConstructors().Cluster.service;
const definitionMethods = (): DefinitionsDefinition => clientConstructors().Definitions.service;

/** The explicit scheme keeps grpc-js from mistaking a host named `dns` or `unix` for a scheme. */
const targetOf = (endpoint: string): string => `dns:${endpoint}`;

function getOrCreate<T>(stubs: Map<string, T>, endpoint: string, create: () => T): T {
  const known = stubs.get(endpoint);
  if (known !== undefined) return known;
  const created = create();
  stubs.set(endpoint, created);
  return created;
}
